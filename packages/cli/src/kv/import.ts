// coppice kv import: stores every file of a directory under its relative path, or the keys of an exported file.
import { closeSync, constants, createReadStream, fstatSync, openSync, readFileSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import type { KeyRecord } from '@coppice/vkv/internal'
import { Progress, bytesText, note } from '../base/output.ts'
import { fileName } from '../base/text-file.ts'
import { recordsIn, type ImportedRecord } from './key-lines.ts'
import { shownName } from './show.ts'
import { refuseUnknownKind, storeRecords } from './store-records.ts'
import { Transfer } from './transfer.ts'
import { TreeDigest } from './tree-digest.ts'
import { UNFINISHED_MARK, walk, type Found } from './walk.ts'

/** The records of a larger file are parsed again for writing. Each takes about RECORD_BYTES besides its key and value. */
const MAX_KEPT_BYTES = 64 * 1024 * 1024
const RECORD_BYTES = 300

export interface ImportOptions {
  /** A directory, a file, or - for stdin. */
  readonly path: string
  readonly prefix: string
  readonly concurrency: number
  readonly resume: boolean
  readonly ifAbsent: boolean
  readonly keepExpired: boolean
  readonly json: boolean
}

/** Checks the source, and changes nothing. Returns the function that imports it and resolves with the exit code. */
export async function prepareImport(options: ImportOptions): Promise<(db: Db) => Promise<number>> {
  const { path } = options
  const found = path === '-' ? undefined : statSync(path, { throwIfNoEntry: false })
  if (found === undefined && path !== '-') throw new ExitError(EXIT.notFound, `${path} does not exist`)
  if (found?.isDirectory() === true) {
    const entries = [...walk(path)]
    refuseUnfinished(path, entries)
    return (db) => importTree(db, entries, options)
  }
  // A pipe can be read only once, so its content is kept.
  const kept: Buffer[] | undefined = found?.isFile() === true ? undefined : []
  const { total, records, samples } = await check(bytesOf(path, kept), options)
  return async (db) => {
    for (const sample of samples) await refuseUnknownKind(db, sample)
    return importRecords(db, records ?? readAgain(kept ?? bytesOf(path), options), total, options)
  }
}

function refuseUnfinished(dir: string, entries: readonly Found[]): void {
  const mark = entries.find(({ path }) => basename(path.toString('latin1')) === UNFINISHED_MARK)
  if (mark === undefined) return
  throw new ExitError(
    EXIT.usage,
    `${dir} is incomplete: an export into it has not finished, as its file ${shownName(mark.path)} shows. Export the keys again`,
  )
}

async function* bytesOf(path: string, kept?: Buffer[]): AsyncGenerator<Buffer> {
  try {
    for await (const part of (path === '-' ? process.stdin : createReadStream(path)) as AsyncIterable<Buffer>) {
      kept?.push(part)
      yield part
    }
  } catch (error) {
    throw new ExitError(EXIT.usage, `${fileName(path)} cannot be read: ${messageOf(error)}`)
  }
}

function hasPrefix(key: Uint8Array, prefix: Buffer): boolean {
  return prefix.length === 0 || prefix.equals(key.subarray(0, prefix.length))
}

/** The keys of a file that have the prefix. */
interface Checked {
  readonly total: number
  /** Undefined if they take much memory. */
  readonly records: readonly ImportedRecord[] | undefined
  /** One record for each combination of a mergeable type and a rule. */
  readonly samples: readonly KeyRecord[]
}

async function check(parts: AsyncIterable<Uint8Array>, { path, prefix, keepExpired }: ImportOptions): Promise<Checked> {
  const [seen, wanted, name] = [new Set<string>(), Buffer.from(prefix), fileName(path)]
  const samples = new Map<string, KeyRecord>()
  let records: ImportedRecord[] | undefined = []
  let [total, undated, bytes, isExport] = [0, 0, 0, false]
  for await (const record of recordsIn(parts, name, () => (isExport = true))) {
    const { key, value, ttlMs, expiresAt } = record
    const id = nodeBytes.latin1(key, 0, key.length)
    if (seen.has(id)) throw new ExitError(EXIT.usage, `${name} has the key ${shownName(key)} twice`)
    seen.add(id)
    if (!hasPrefix(key, wanted)) continue
    total++
    if (record.mergeable !== undefined) samples.set(JSON.stringify(record.mergeable), record)
    if (ttlMs !== undefined && expiresAt === undefined) undated++
    bytes += RECORD_BYTES + key.length + value.length
    if (bytes > MAX_KEPT_BYTES) records = undefined
    records?.push(record)
  }
  // An empty pipe is also what a failed export leaves.
  if (total === 0 && !(isExport && seen.size === 0)) {
    const which = prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`
    throw new ExitError(EXIT.notFound, `${name} has no key${which}`)
  }
  if (total < seen.size) note(`${seen.size - total} keys do not begin with the prefix, and are not imported`)
  if (undated > 0 && !keepExpired) note(`${undated} keys have a ttl without "expiresAt", which starts now`)
  return { total, records, samples: [...samples.values()] }
}

async function* readAgain(
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { path, prefix }: ImportOptions,
): AsyncGenerator<ImportedRecord> {
  const wanted = Buffer.from(prefix)
  for await (const record of recordsIn(parts, fileName(path))) if (hasPrefix(record.key, wanted)) yield record
}

async function importRecords(
  db: Db,
  records: AsyncIterable<ImportedRecord> | Iterable<ImportedRecord>,
  total: number,
  options: ImportOptions,
): Promise<number> {
  const transfer = new Transfer('keys')
  await store(db, records, total, options, transfer, ({ key, loss }) => loss && transfer.leave(key, loss))
  return transfer.report(options.json, 'imported')
}

async function importTree(db: Db, entries: readonly Found[], options: ImportOptions): Promise<number> {
  const transfer = new Transfer('files')
  const digest = new TreeDigest()
  const prefix = Buffer.from(options.prefix)
  const files: Found[] = []
  for (const found of entries) {
    if (found.kind === 'file') files.push(found)
    else if (found.kind === 'link') transfer.leave(found.path, 'symbolic link')
    else transfer.leave(found.path, 'not a regular file', true)
  }
  function* records(): Generator<KeyRecord> {
    for (const { path, file } of files) {
      const key = Buffer.concat([prefix, path])
      const value =
        key.length > MAX_KEY_BYTES
          ? `its path is a key of ${key.length} bytes, above the limit of ${MAX_KEY_BYTES}`
          : readRegular(file)
      if (typeof value === 'string') transfer.leave(path, value)
      else yield { key, value }
    }
  }
  await store(db, records(), files.length, options, transfer, ({ key, value }) =>
    digest.add(key.subarray(prefix.length), value),
  )
  return transfer.report(options.json, 'imported', { digest: digest.hex() })
}

async function store<R extends KeyRecord>(
  db: Db,
  records: AsyncIterable<R> | Iterable<R>,
  total: number,
  options: ImportOptions,
  transfer: Transfer,
  onStored: (record: R) => void,
): Promise<void> {
  const progress = new Progress('import')
  await storeRecords(db, records, {
    ...options,
    onResult: (record, result) => {
      if (typeof result === 'object') return transfer.leave(record.key, result.leftOut)
      if (result === 'expired') return void transfer.expired++
      transfer.count++
      if (result === 'written') transfer.bytes += record.value.length
      else transfer.unchanged++
      onStored(record)
      transfer.show(progress, total)
    },
  }).finally(() => progress.clear())
}

/**
 * Returns the content, or the reason why the file is left out. The calls are synchronous, because a round trip to the
 * thread pool takes longer than reading a small file.
 */
function readRegular(path: Buffer): Buffer | string {
  try {
    const file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW)
    try {
      const { size } = fstatSync(file)
      if (size > MAX_VALUE_BYTES) return `${bytesText(size)}, above the limit of ${bytesText(MAX_VALUE_BYTES)}`
      const content = readFileSync(file)
      return content.length > MAX_VALUE_BYTES ? 'it grew above the limit while it was read' : content
    } finally {
      closeSync(file)
    }
  } catch (error) {
    return `cannot be read: ${(error as Error).message}`
  }
}
