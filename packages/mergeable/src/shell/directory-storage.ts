// Stores records as files in a directory. Each file is replaced atomically and has a checksum. A write
// of several records goes through a batch file, so that after a crash either all of them exist or none
// does.
import { createHash } from 'node:crypto'
import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFileInBatch, syncDirectory } from '@coppice/runtime/internal/files'
import { lockDataDir } from '@coppice/runtime/lock'
import { CopiesError } from '../client/copies-error.js'
import type { CopyStorage } from '../client/ports.js'

type Records = ReadonlyMap<string, string | undefined>

const BATCH = 'journal'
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
  try {
    const batch = await readRecord(dir, BATCH)
    if (batch !== undefined) {
      // The previous process crashed while it was writing these records, so complete that write.
      const records = JSON.parse(batch) as [string, string | null][]
      await apply(dir, new Map(records.map(([name, text]) => [name, text ?? undefined])))
    }
  } catch (error) {
    lock.release()
    throw error
  }
  let lost: string | undefined
  lock.onLost = (reason) => (lost = reason)
  return {
    read: (name) => readRecord(dir, name),
    async write(records) {
      // The lock has been lost, so another process may be using the directory.
      if (lost !== undefined) throw new CopiesError('STORAGE', lost)
      await writeAll(dir, records)
    },
    scan: (prefix) => scan(dir, prefix),
    close: () => Promise.resolve(lock.release()),
  }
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

async function writeAll(dir: string, records: Records): Promise<void> {
  if (records.size > 1) {
    await replace(dir, BATCH, JSON.stringify([...records]))
    await syncDirectory(dir)
  }
  await apply(dir, records)
}

async function apply(dir: string, records: Records): Promise<void> {
  for (const [name, text] of records) {
    if (text === undefined) await rm(pathOf(dir, name), { force: true })
    else await replace(dir, name, text)
  }
  await syncDirectory(dir)
  await rm(pathOf(dir, BATCH), { force: true })
}

async function readRecord(dir: string, name: string): Promise<string | undefined> {
  const path = pathOf(dir, name)
  let content: string
  try {
    content = await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new CopiesError('STORAGE', `${path} cannot be read: ${(error as Error).message}`, error)
  }
  const end = content.indexOf('\n')
  const text = content.slice(end + 1)
  if (content.slice(0, end) === headOf(name, text)) return text
  throw new CopiesError(
    'DAMAGED',
    `${path} is damaged: its checksum does not match. No edits from this file were sent. Restore the file from a backup, or remove it to discard its unsent edits`,
  )
}

/** Replaces a record's file atomically. The replacement is durable only after the caller has flushed the directory. */
function replace(dir: string, name: string, text: string): Promise<void> {
  return replaceFileInBatch(pathOf(dir, name), `${headOf(name, text)}\n${text}`)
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

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
