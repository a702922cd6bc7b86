// Makes the entries of a directory durable.
import { open } from 'node:fs/promises'

/** @internal Does nothing on Windows, which cannot flush a directory. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}
