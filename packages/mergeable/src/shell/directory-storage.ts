// Stores records as files in a directory. Each file is replaced atomically and has a checksum. A write only appends to a
// log (save-log.ts), whose records move to their files when it is long, and when the directory is closed or opened.
import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFileInBatch, syncDirectory } from '@coppice/runtime/internal/files'
import { lockDataDir } from '@coppice/runtime/lock'
import { CopiesError } from '../client/copies-error.ts'
import type { CopyStorage } from '../client/ports.ts'
import { hashOf, parseRecords, recordsIn, SaveLog, type Records } from './save-log.ts'

/**
 * The log's name. Up to 0.10.0, a record of this name held the one write in progress, so those releases refuse a directory
 * with a log, instead of overlooking its saves.
 */
const LOG = 'journal'
const MAX_LOG_BYTES = 4 * 1024 * 1024
/** The first line of a file has this marker, the hash of the record's name and the hash of its content. */
const FORMAT = 'coppice-copies-1'

/**
 * Creates the directory if needed, and locks it. If another process holds the lock, throws IN_USE with a message that
 * identifies that process.
 */
export async function directoryStorage(dir: string): Promise<CopyStorage> {
  const lock = await lockDataDir(dir, 'an application with a workspace').catch((error: unknown) => {
    const { code, message } = error as { code?: string; message: string }
    throw new CopiesError(code === 'DIRECTORY_IN_USE' ? 'IN_USE' : 'STORAGE', message, error)
  })
  const log = new SaveLog(pathOf(dir, LOG))
  /** The records that are in the log, and not yet in their files. */
  let logged = new Map<string, string | undefined>()
  const moveToFiles = async (): Promise<void> => {
    if (logged.size > 0) await writeFiles(dir, logged)
    await log.remove()
    logged = new Map()
  }
  try {
    logged = new Map(await readLog(dir))
    await moveToFiles()
  } catch (error) {
    lock.release()
    throw error
  }
  let lost: string | undefined
  lock.onLost = (reason) => (lost = reason)
  return {
    read: async (name) => (logged.has(name) ? logged.get(name) : readRecord(dir, name)),
    async write(records) {
      // The lock has been lost, so another process may be using the directory.
      if (lost !== undefined) throw new CopiesError('STORAGE', lost)
      if (log.bytes > MAX_LOG_BYTES) await moveToFiles()
      await log.append(records)
      for (const [name, text] of records) logged.set(name, text)
    },
    async *scan(prefix) {
      await moveToFiles()
      yield* scan(dir, prefix)
    },
    async close() {
      try {
        if (lost === undefined) await moveToFiles()
      } catch (error) {
        throw new CopiesError(
          'STORAGE',
          `the workspace is saved, but cannot be closed: ${(error as Error).message}`,
          error,
        )
      } finally {
        await log.close().finally(() => lock.release())
      }
    },
  }
}

/** Returns the records that a process has saved before it crashed. */
async function readLog(dir: string): Promise<Records> {
  const path = pathOf(dir, LOG)
  const content = (await readIfPresent(path)) ?? ''
  const records = content.startsWith(`${FORMAT} `) ? parseRecords(checked(path, LOG, content)) : recordsIn(content)
  if (records === undefined) throw damaged(path)
  return records
}

/**
 * Yields the content of every intact record whose name begins with `prefix`. A corrupt file is skipped, because the
 * name of its record cannot be recovered; the corruption is reported when its copy is opened.
 */
async function* scan(dir: string, prefix: string): AsyncIterable<string> {
  for (const file of await readdir(dir)) {
    if (!file.startsWith(readable(prefix)) || !file.endsWith('.json')) continue
    const content = await readFile(join(dir, file), 'utf8')
    const end = content.indexOf('\n')
    const text = content.slice(end + 1)
    if (content.slice(0, end).endsWith(` ${hashOf(text)}`)) yield text
  }
}

async function writeFiles(dir: string, records: Records): Promise<void> {
  for (const [name, text] of records) {
    if (text === undefined) await rm(pathOf(dir, name), { force: true })
    else await replaceFileInBatch(pathOf(dir, name), `${headOf(name, text)}\n${text}`)
  }
  await syncDirectory(dir)
}

async function readRecord(dir: string, name: string): Promise<string | undefined> {
  const path = pathOf(dir, name)
  const content = await readIfPresent(path)
  return content === undefined ? undefined : checked(path, name, content)
}

async function readIfPresent(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new CopiesError('STORAGE', `${path} cannot be read: ${(error as Error).message}`, error)
  }
}

/** Returns the record in the content of its file. */
function checked(path: string, name: string, content: string): string {
  const end = content.indexOf('\n')
  const text = content.slice(end + 1)
  if (content.slice(0, end) !== headOf(name, text)) throw damaged(path)
  return text
}

function damaged(path: string): CopiesError {
  return new CopiesError(
    'DAMAGED',
    `${path} is damaged: its checksum does not match. No edits from this file were sent. Remove the file to discard its unsent edits`,
  )
}

function headOf(name: string, text: string): string {
  return `${FORMAT} ${hashOf(name)} ${hashOf(text)}`
}

/** Returns a file name that a person can recognise, and that is unique on every file system. */
function pathOf(dir: string, name: string): string {
  return join(dir, `${readable(name)}-${hashOf(name).slice(0, 16)}.json`)
}

function readable(name: string): string {
  return name.replace(/[^A-Za-z0-9.-]+/g, '_').slice(0, 60)
}
