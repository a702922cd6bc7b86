// Where a backup goes: into a file that appears when it is whole, readable for its owner alone, or to
// stdout.
import { createReadStream, statSync } from 'node:fs'
import { open, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { CliError, EXIT } from '../base/exit.js'

/** Takes the bytes of a backup; whether they are whole is known when it has returned. */
export interface BackupTarget {
  /** Begins anew: what was written before was of a replica that went away. */
  write(parts: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>
  /** Whether it can begin anew. */
  readonly canRepeat: boolean
}

/** The name that means stdin or stdout. */
export const PIPE = '-'
/** Of the name that a file has until it is whole. */
export const UNFINISHED_ENDING = '.unfinished'

export function targetAt(path: string): BackupTarget {
  return path === PIPE ? STDOUT : { canRepeat: true, write: (parts) => writeFile(path, parts) }
}

/** The fault is not that of whoever gives the backup. */
export class NotWritten extends CliError {
  constructor(where: string, why: unknown) {
    super(EXIT.error, `${where} cannot be written: ${(why as Error).message}`)
  }
}

/** The bytes of a backup. Throws what names the file when there is none. */
export function backupAt(path: string): AsyncIterable<Uint8Array> {
  if (path === PIPE) return process.stdin
  let isFile: boolean
  try {
    isFile = !statSync(path).isDirectory()
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code === 'ENOENT' ? EXIT.notFound : EXIT.error
    throw new CliError(code, `${path} cannot be read: ${(error as Error).message}`)
  }
  if (!isFile) throw new CliError(EXIT.usage, `${path} is a directory; name the file of a backup in it`)
  return createReadStream(path, { highWaterMark: 1024 * 1024 })
}

const STDOUT: BackupTarget = {
  canRepeat: false,
  async write(parts, signal) {
    for await (const part of parts) await toStdout(part, signal)
  },
}

/** Whoever should read it may never do so. */
function toStdout(part: Uint8Array, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error)
    signal.addEventListener('abort', onAbort)
    process.stdout.write(part, (error) => {
      signal.removeEventListener('abort', onAbort)
      if (error) reject(new NotWritten('stdout', error))
      else resolve()
    })
  })
}

async function writeFile(path: string, parts: AsyncIterable<Uint8Array>): Promise<void> {
  const unfinished = `${path}${UNFINISHED_ENDING}`
  let file: FileHandle
  try {
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) throw new Error('it is a directory')
    await rm(unfinished, { force: true })
    file = await open(unfinished, 'wx', 0o600)
  } catch (error) {
    throw new NotWritten(path, error)
  }
  const refuse = (error: unknown): never => {
    throw new NotWritten(path, error)
  }
  try {
    for await (const part of parts) await file.appendFile(part).catch(refuse)
    await file.sync().catch(refuse)
    await file.close()
    await rename(unfinished, path).catch(refuse)
    await syncDirectory(dirname(path))
  } catch (error) {
    await file.close().catch(() => undefined)
    await rm(unfinished, { force: true })
    throw error
  }
}

/** The name is on the disk, too. */
async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}
