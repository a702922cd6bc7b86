// Writes the records of an import, with many small keys in each request.
import { CoppiceError, MAX_TTL_MS } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { ruleOf, type KeyRecord } from '@coppice/vkv/internal'
import { refusalMessage } from './merge-answers.ts'
import { Pool } from './pool.ts'
import { shownName } from './show.ts'

const BATCH_KEYS = 250
const BATCH_BYTES = 256 * 1024
const MAX_BYTES_AT_ONCE = 32 * 1024 * 1024

export interface StoreOptions<R> {
  /** The number of batches in flight. */
  readonly concurrency: number
  /** Skips a key that has the same value already. */
  readonly resume: boolean
  /** Skips every key that exists. */
  readonly ifAbsent: boolean
  /** Gives each key the ttl that it had left at the export. */
  readonly keepExpired: boolean
  onResult(record: R, result: Result): void
}

export type Result = 'written' | 'unchanged' | 'expired' | { readonly leftOut: string }

export async function storeRecords<R extends KeyRecord>(
  db: Db,
  records: AsyncIterable<R> | Iterable<R>,
  options: StoreOptions<R>,
): Promise<void> {
  const pool = new Pool(options.concurrency, MAX_BYTES_AT_ONCE)
  let [batch, bytes] = [[] as R[], 0]
  const flush = async (): Promise<void> => {
    const [full, size] = [batch, bytes]
    ;[batch, bytes] = [[], 0]
    if (full.length > 0) await pool.run(size, () => putBatch(db, full, options))
  }
  for await (const record of records) {
    const size = record.key.length + record.value.length
    // The id of a session means nothing in another cluster, and without its session the key would never end.
    if (record.session !== undefined) options.onResult(record, { leftOut: 'the key belonged to a session' })
    else if (record.mergeable !== undefined)
      await pool.run(size, async () => options.onResult(record, await merge(db, record, options.ifAbsent)))
    else {
      if (batch.length === BATCH_KEYS || bytes + size > BATCH_BYTES) await flush()
      batch.push(record)
      bytes += size
    }
  }
  await flush()
  await pool.end()
}

/** Throws if the servers lack the record's mergeable type or rule. It asks with a merge that no version satisfies. */
export async function refuseUnknownKind(db: Db, { key, mergeable }: KeyRecord): Promise<void> {
  const never = { ifVersion: Number.MAX_SAFE_INTEGER, lca: { version: 0 }, incoming: { value: 'null' } }
  try {
    await db.kv.bytes.merge([{ key, ...mergeable!, ...never }])
  } catch (error) {
    if (!(error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT')) throw error
    throw new ExitError(
      EXIT.usage,
      `nothing was imported, because ${shownName(key)} cannot be stored: ${error.message}`,
    )
  }
}

async function putBatch<R extends KeyRecord>(db: Db, records: readonly R[], options: StoreOptions<R>): Promise<void> {
  const kv = db.kv.bytes
  const { onResult } = options
  const batch: R[] = []
  for (const record of records) {
    const ttlMs = ttlLeft(record, options.keepExpired)
    if (ttlMs === undefined) batch.push(record)
    else if (ttlMs > 0) batch.push({ ...record, ttlMs })
    else onResult(record, 'expired')
  }
  if (options.ifAbsent) {
    const results = await Promise.all(
      batch.map(({ key, value, ttlMs }) => kv.put(key, value, { ttl: ttlMs, ifAbsent: true })),
    )
    return batch.forEach((record, i) => onResult(record, results[i]!.ok ? 'written' : 'unchanged'))
  }
  // One read for each key, because the stored values may be far larger than the batch.
  const stored = options.resume ? await Promise.all(batch.map(({ key }) => kv.getEntry(key))) : []
  const isSame = batch.map(({ value, ttlMs }, i) => {
    const entry = stored[i]
    if (entry === undefined || (entry.ttlMs === undefined) !== (ttlMs === undefined)) return false
    return Buffer.compare(entry.value, value) === 0
  })
  const changed = batch.filter((_, i) => !isSame[i])
  if (changed.length > 0) await kv.putMany(changed.map(({ key, value, ttlMs }) => ({ key, value, ttl: ttlMs })))
  batch.forEach((record, i) => onResult(record, isSame[i] ? 'unchanged' : 'written'))
}

/** A clock that is behind never gives a key more time than it had at the export. */
function ttlLeft({ ttlMs, expiresAt = Infinity }: KeyRecord, keepExpired: boolean): number | undefined {
  return ttlMs && Math.min(ttlMs, MAX_TTL_MS, keepExpired ? Infinity : expiresAt - Date.now())
}

/** With the key's current version as the common ancestor, a merge yields the incoming value. */
async function merge(db: Db, { key, value, mergeable }: KeyRecord, ifAbsent: boolean): Promise<Result> {
  const edit = { key, ...mergeable!, incoming: { value: nodeText.decode(value) } }
  for (let version = 0; ;) {
    let [answer] = await db.kv.bytes.merge([{ ...edit, ifVersion: version, lca: { version } }])
    // A conditional merge of the type's empty value only checks that the key is missing.
    if (answer !== undefined && 'ok' in answer && answer.version === 0)
      [answer] = await db.kv.bytes.merge([{ ...edit, lca: { version } }])
    if (answer !== undefined && 'changed' in answer) {
      if (ifAbsent) return 'unchanged'
      version = answer.changed
    } else if (answer === undefined || !('ok' in answer)) return { leftOut: refusalMessage(answer) }
    // A merge that leaves the value as it is stores no rule.
    else if (answer.version === version && edit.accept !== undefined && (await ruleOf(db, key)) !== edit.accept)
      return { leftOut: `the key has this value, but not the rule ${edit.accept}; delete the key, and import it again` }
    else if (version === 0 || answer.value === undefined || answer.value === edit.incoming.value) return 'written'
    else return { leftOut: 'it was merged with the value that the key had; delete the key, and import it again' }
  }
}
