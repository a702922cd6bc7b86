// Writes or deletes several keys at one index, as a transaction without conditions.
import type { Index } from '@coppice/protocol'
import type { Options } from '../../calls/budget.ts'
import { checkOptions, KNOWN } from '../../calls/known-options.ts'
import { byteName } from '../../../core/wire/byte-name.ts'
import { invalid, kindOf } from '../../values/codecs.ts'
import type { View } from '../../values/view.ts'
import type { KeyLike, OnceOptions, PutEntry } from '../kv-types.ts'
import type { Txn } from '../transactions/txn.ts'

/** The result of writing several keys at once. */
export interface WrittenMany {
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` reports every change after these writes. */
  readonly next: Index
}
/** The result of deleting several keys. */
export interface DeletedMany extends WrittenMany {
  /** The number of keys that existed. */
  readonly deleted: number
}

/** Errors: those of a transaction. */
export async function putMany<K, V>(
  txn: Txn<K, V>,
  entries: Iterable<PutEntry<K, V>>,
  options: Options & OnceOptions,
): Promise<WrittenMany> {
  for (const entry of listOf(entries, 'putMany: a list of { key, value }')) {
    if (typeof entry !== 'object' || entry === null || !('key' in entry && 'value' in entry))
      throw invalid(`putMany: each entry must be { key, value }, not ${kindOf(entry)}`)
    // Reject unknown options, because ignoring a misspelt `ttl` would create a permanent key.
    checkOptions(entry, KNOWN.entry, 'putMany')
    txn.putEntry(entry)
  }
  const { version, next } = await txn.commit(options)
  return { version, next }
}

/** Errors: those of a transaction. */
export async function deleteMany<K, V>(
  txn: Txn<K, V>,
  view: View<K, V>,
  keys: Iterable<K | KeyLike>,
  options: Options & OnceOptions,
): Promise<DeletedMany> {
  const steps = txn.dynamic()
  const named = new Set<string>()
  for (const key of listOf(keys, 'deleteMany: a list of keys')) {
    const name = byteName(view.key(key))
    // A key that is given twice counts once.
    if (!named.has(name)) steps.delete(key)
    named.add(name)
  }
  const { version, next, results } = await steps.commit(options)
  const deleted = results.filter((result) => result !== undefined && 'existed' in result && result.existed).length
  return { deleted, version, next }
}

/** Rejects a single string, which would be iterated as its characters. */
function listOf<T>(items: Iterable<T>, wanted: string): Iterable<T> {
  const isList = typeof items === 'object' && typeof items?.[Symbol.iterator] === 'function'
  if (isList && !(items instanceof Uint8Array)) return items
  throw invalid(`${wanted} is required, not ${kindOf(items)}`)
}
