// Makes the entries of a directory durable.
import { closeSync, fsyncSync, openSync } from 'node:fs'
import { open } from 'node:fs/promises'

/** Does nothing on Windows, which cannot flush a directory. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}

/** The errors of a directory that can be written but not read, and of file systems that cannot flush a directory. */
const CANNOT_FLUSH = ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP']

/** Flushes a directory synchronously, if that is possible. It may be any directory that a user has named. */
export function syncDirectoryNow(path: string): void {
  if (process.platform === 'win32') return
  let directory: number | undefined
  try {
    directory = openSync(path, 'r')
    fsyncSync(directory)
  } catch (error) {
    if (!CANNOT_FLUSH.includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  } finally {
    if (directory !== undefined) closeSync(directory)
  }
}
