// The places where backup files are kept: a local path, stdin or stdout, or an S3 bucket. A file appears under its name
// only when it is complete. A local file is readable by its owner alone.
import { createReadStream, statSync } from 'node:fs'
import { open, readdir, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { whenAborted } from '@coppice/protocol'
import { explainNoSpace, syncDirectory } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../../base/exit.ts'
import { inParts } from './parts.ts'
import type { S3Location } from './s3.ts'

/** Receives the bytes of a backup file. The file is complete when `write` has resolved. */
export interface BackupTarget {
  write(parts: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>
  /** Whether `write` may be called again after a failure. */
  readonly canRepeat: boolean
}

/** The file name that stands for stdin or stdout. */
export const PIPE = '-'
/** The suffix that a local file has while it is still being written. */
export const UNFINISHED = '.unfinished'
/** A file is flushed in steps, because one large flush would delay the write-ahead log of a server on the same disk. */
const FLUSH_BYTES = 4 * 1024 * 1024

export const isS3 = (path: string): boolean => path.startsWith('s3://')

/** Joins a directory or an S3 prefix with a name below it. */
export const pathBelow = (dir: string, name: string): string =>
  isS3(dir) ? `${dir.replace(/\/+$/, '')}/${name}` : join(dir, name)

async function s3At(url: string): Promise<S3Location> {
  return (await import('./s3.ts')).S3Location.open(url)
}

/** Throws a usage error if `path` is an S3 location that the environment does not fully describe. */
export async function checkLocation(path: string): Promise<void> {
  if (isS3(path)) await s3At(path)
}

/** With `mustBeNew`, S3 is asked to refuse the upload if the object exists. */
export function targetAt(path: string, { mustBeNew = false } = {}): BackupTarget {
  if (path === PIPE) return STDOUT
  if (!isS3(path)) return { canRepeat: true, write: (parts) => writeFile(path, parts) }
  return { canRepeat: true, write: async (parts, signal) => (await s3At(path)).put(parts, signal, mustBeNew) }
}

/** An S3 location counts as a directory if it is a bucket or ends with a slash. */
export function isDirectory(path: string): boolean {
  if (isS3(path)) return /^s3:\/\/[^/]*$|\/$/.test(path)
  return path !== PIPE && statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}

/** The bytes of a file, as they are stored. Throws an error that names the file if it cannot be read. */
export async function* backupAt(path: string): AsyncIterable<Uint8Array> {
  if (path === PIPE) return yield* process.stdin as AsyncIterable<Uint8Array>
  if (isS3(path)) return yield* (await s3At(path)).get()
  try {
    yield* createReadStream(path, { highWaterMark: 1024 * 1024 }) as AsyncIterable<Uint8Array>
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code === 'ENOENT' ? EXIT.notFound : EXIT.error
    throw new ExitError(code, `${path} cannot be read: ${(error as Error).message}`)
  }
}

/** The files in a directory or below a prefix, and in its direct subdirectories, as relative paths with slashes. */
export async function filesBelow(dir: string, depth = 1): Promise<string[]> {
  if (isS3(dir)) {
    const prefix = await s3At(pathBelow(dir, ''))
    const names = (await prefix.list()).map((key) => key.slice(prefix.key.length))
    return names.filter((name) => name.split('/').length <= depth + 1)
  }
  const entries = await readdir(dir, { withFileTypes: true }).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? [] : Promise.reject(error),
  )
  const names: string[] = []
  for (const entry of entries) {
    const path = join(dir, entry.name)
    // A host's folder may be a link to another disk.
    if (!(entry.isSymbolicLink() ? isDirectory(path) : entry.isDirectory())) names.push(entry.name)
    else if (depth > 0 && entry.name !== 'lost+found')
      names.push(...(await filesBelow(path, depth - 1)).map((inner) => `${entry.name}/${inner}`))
  }
  return names
}

export async function removeFile(path: string): Promise<void> {
  await (isS3(path) ? (await s3At(path)).delete() : rm(path, { force: true }))
}

/**
 * Removes the remains of interrupted writes in `dir`, but only those for which `isStale` returns true. `isStale`
 * receives the name that the complete file would have had.
 */
export async function removeUnfinished(dir: string, isStale: (name: string) => boolean): Promise<void> {
  if (isS3(dir)) {
    const prefix = await s3At(pathBelow(dir, ''))
    for (const { key, uploadId } of await prefix.uploads())
      if (isStale(key.slice(prefix.key.length))) await prefix.abort(key, uploadId)
    return
  }
  for (const name of await filesBelow(dir, 0))
    if (name.endsWith(UNFINISHED) && isStale(name.slice(0, -UNFINISHED.length))) await removeFile(join(dir, name))
}

const notWritten = (where: string, cause: unknown): ExitError =>
  new ExitError(EXIT.error, `${where} cannot be written: ${(cause as Error).message}`)

const STDOUT: BackupTarget = {
  canRepeat: false,
  async write(parts, signal) {
    for await (const part of parts) await toStdout(part, signal)
  },
}

/** Writes to stdout. The signal can abort the wait, because the process at the other end of the pipe may never read. */
function toStdout(part: Uint8Array, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  return new Promise((resolve, reject) => {
    const stopListening = whenAborted(signal, () => reject(signal.reason as Error))
    process.stdout.write(part, (error) => {
      stopListening()
      if (error) reject(notWritten('stdout', error))
      else resolve()
    })
  })
}

async function writeFile(path: string, parts: AsyncIterable<Uint8Array>): Promise<void> {
  const unfinished = `${path}${UNFINISHED}`
  const fail = (error: unknown): never => {
    throw notWritten(path, explainNoSpace(path, error))
  }
  let file: FileHandle
  try {
    if (isDirectory(path)) throw new Error('the path is a directory')
    await rm(unfinished, { force: true })
    file = await open(unfinished, 'wx', 0o600)
  } catch (error) {
    return fail(error)
  }
  try {
    // The next step is gathered while one is written.
    let flushed = Promise.resolve()
    for await (const part of inParts(parts, FLUSH_BYTES)) {
      await flushed
      flushed = file
        .appendFile(part)
        .then(() => file.datasync())
        .catch(fail)
      // The failure is thrown at the next step.
      flushed.catch(() => undefined)
    }
    await flushed
    await file.sync().catch(fail)
    await file.close()
    await rename(unfinished, path).catch(fail)
    await syncDirectory(dirname(path))
  } catch (error) {
    await file.close().catch(() => undefined)
    await rm(unfinished, { force: true })
    throw error
  }
}
