// Several keys are written or deleted, all at one index: a transaction without conditions.
import type { Index } from '@coppice/protocol'
import type { Options } from '../calls/budget.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import { byteName } from '../values/byte-name.js'
import { invalid, kindOf } from '../values/codecs.js'
import type { View } from '../values/view.js'
import type { KeyLike, OnceOptions, PutEntry } from './kv-types.js'
import type { Txn } from './txn.js'

/** Where several keys were written at once. */
export interface WrittenMany {
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` tells every change behind these writes. */
  readonly next: Index
}
/** What the deletion of several keys came to. */
export interface DeletedMany extends WrittenMany {
  /** Number of those that were there. */
  readonly deleted: number
}

/** Errors: those of a transaction. */
export async function putMany<K, V>(
  txn: Txn<K, V>,
  entries: Iterable<PutEntry<K, V>>,
  options: Options & OnceOptions,
): Promise<WrittenMany> {
  for (const entry of listOf(entries, 'putMany: a list of { key, value }')) {
    if (!(entry instanceof Object) || !('key' in entry && 'value' in entry))
      throw invalid(`putMany: an entry is { key, value }, not ${kindOf(entry)}`)
    // A misspelt ttl would make a key that stays.
    checkOptions(entry, KNOWN.entry, 'putMany')
    const { key, value, ttl, session } = entry
    txn.put(key, value, { ttl, session })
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
    // One that is named twice is there once.
    if (!named.has(name)) steps.delete(key)
    named.add(name)
  }
  const { version, next, results } = await steps.commit(options)
  const deleted = results.filter((result) => result !== undefined && 'existed' in result && result.existed).length
  return { deleted, version, next }
}

/** A text alone would be taken for the list of its characters. */
function listOf<T>(items: Iterable<T>, wanted: string): Iterable<T> {
  const isList = items instanceof Object && typeof items[Symbol.iterator] === 'function'
  if (isList && !(items instanceof Uint8Array)) return items
  throw invalid(`${wanted} is required, not ${kindOf(items)}`)
}
