// coppice kv import: stores every file of a directory under its relative path, or the keys of an exported file.
import { closeSync, constants, createReadStream, fstatSync, openSync, readFileSync, statSync } from 'node:fs'
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '@coppice/protocol'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import type { KeyRecord } from '@coppice/vkv/internal'
import { Progress, bytesText, note } from '../base/output.ts'
import { fileName, linesOf } from '../base/text-file.ts'
import { recordsIn, type ImportedRecord } from './key-lines.ts'
import { shownName } from './show.ts'
import { storeRecords } from './store-records.ts'
import { Transfer } from './transfer.ts'
import { TreeDigest } from './tree-digest.ts'
import { walk, type Found } from './walk.ts'

export interface ImportOptions {
  /** A directory, a file, or - for stdin. */
  readonly path: string
  readonly prefix: string
  readonly concurrency: number
  readonly resume: boolean
  readonly ifAbsent: boolean
  readonly json: boolean
}

/** Checks the source, and changes nothing. Returns the function that imports it and resolves with the exit code. */
export async function prepareImport(options: ImportOptions): Promise<(db: Db) => Promise<number>> {
  const { path } = options
  const found = path === '-' ? undefined : statSync(path, { throwIfNoEntry: false })
  if (found === undefined && path !== '-') throw new ExitError(EXIT.notFound, `${path} does not exist`)
  if (found?.isDirectory() === true) return (db) => importTree(db, options)
  // A pipe can be read only once, so its content is kept.
  const kept: Buffer[] = []
  if (found?.isFile() !== true) for await (const part of bytesOf(path)) kept.push(part)
  const read = (): AsyncIterable<ImportedRecord> =>
    recordsIn(linesOf(found?.isFile() === true ? bytesOf(path) : kept, fileName(path)), fileName(path))
  const total = await countSelected(read(), options)
  return (db) => importRecords(db, read(), total, options)
}

async function* bytesOf(path: string): AsyncGenerator<Buffer> {
  try {
    yield* (path === '-' ? process.stdin : createReadStream(path)) as AsyncIterable<Buffer>
  } catch (error) {
    throw new ExitError(EXIT.usage, `${fileName(path)} cannot be read: ${messageOf(error)}`)
  }
}

function hasPrefix(key: Uint8Array, prefix: Buffer): boolean {
  return prefix.equals(key.subarray(0, prefix.length))
}

async function countSelected(records: AsyncIterable<KeyRecord>, { path, prefix }: ImportOptions): Promise<number> {
  const [seen, wanted] = [new Set<string>(), Buffer.from(prefix)]
  let selected = 0
  for await (const { key } of records) {
    const name = Buffer.from(key).toString('latin1')
    if (seen.has(name)) throw new ExitError(EXIT.usage, `${fileName(path)} has the key ${shownName(key)} twice`)
    seen.add(name)
    if (hasPrefix(key, wanted)) selected++
  }
  // An empty pipe is also what a failed export leaves.
  if (selected === 0) {
    const which = prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`
    throw new ExitError(EXIT.notFound, `${fileName(path)} has no key${which}`)
  }
  if (selected < seen.size) note(`${seen.size - selected} keys do not begin with the prefix, and are not imported`)
  return selected
}

async function importRecords(
  db: Db,
  records: AsyncIterable<ImportedRecord>,
  total: number,
  options: ImportOptions,
): Promise<number> {
  const transfer = new Transfer('keys')
  const prefix = Buffer.from(options.prefix)
  async function* selected(): AsyncGenerator<ImportedRecord> {
    for await (const record of records) if (hasPrefix(record.key, prefix)) yield record
  }
  await store(db, selected(), total, options, transfer, ({ key, loss }) => loss && transfer.leave(key, loss))
  return transfer.report(options.json, 'imported')
}

async function importTree(db: Db, options: ImportOptions): Promise<number> {
  const transfer = new Transfer('files')
  const digest = new TreeDigest()
  const prefix = Buffer.from(options.prefix)
  const files: Found[] = []
  for (const found of walk(options.path)) {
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
