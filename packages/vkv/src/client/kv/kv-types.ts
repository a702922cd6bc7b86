// The types that users of the store give and get.
import type { Index, Duration } from '@coppice/protocol'
import type { ReadOptions as ClerkReadOptions } from '@coppice/clerk/core'
import type { Budget, Options } from '../calls/budget.js'
import { invalid } from '../values/codecs.js'

/** Keys that every view of the store takes. */
export type KeyLike = string | Uint8Array

/** A key with its value and the value's version. */
export interface KvEntry<K, V> {
  readonly key: K
  readonly value: V
  /** Index of the operation that wrote it. */
  readonly version: Index
  /**
   * The key ends by its ttl in so many ms, unless it is written; left out: it has none. `getEntry`,
   * `getEntries` and `range` say it. 0, in a read of the past: its time is over.
   */
  readonly ttlMs?: number
  /** Of stale reads: how long ago the replica last knew itself current, ms. */
  readonly ageMs?: number
}
/** What was written, and from where on a watch tells what comes behind it. */
export interface WrittenEntry<K, V> extends KvEntry<K, V> {
  /** `kv.watch(prefix, { from: next })` tells every change behind this write. */
  readonly next: Index
}
/** Of one read. */
export interface ReadOptions extends Options {
  readonly consistency?: 'linearizable' | 'stale' | undefined
  readonly from?: 'any' | 'primary' | undefined
}
/** Of a read that may be of the past. */
export interface GetOptions extends ReadOptions {
  /**
   * As the store was right after this entry of the log: a version, for instance. COMPACTED if that is
   * kept no more.
   */
  readonly at?: Index | undefined
}
/** When a written key ends by itself. A write that names neither makes a key that stays. */
export interface LifetimeOptions {
  /**
   * The key is gone so long after the call at the earliest, and one tick (10 ms) later at the
   * latest while its group has a primary. null: no ttl, as when it is left out. 'keep': a key that is there ends when
   * it would have ended, by its ttl and with its session, unless another session is named.
   */
  readonly ttl?: Duration | 'keep' | null | undefined
  /** The key is gone when this session ends. SESSION_ENDED if it has. */
  readonly session?: { readonly id: Index } | Index | undefined
}
/** Whether a write takes part in the order of its connection's writes. */
export interface OrderOptions {
  /**
   * False: the write may overtake earlier writes and be overtaken by later ones. It then waits for no large
   * value and delays no other write. Default: the connection's setting, which is true by default.
   */
  readonly ordered?: boolean | undefined
}
/** Makes a write happen once, whoever asks for it how often, also from another process. */
export interface OnceOptions extends OrderOptions {
  /**
   * The caller's own name for this write, up to 128 bytes: who repeats the write with it gets the
   * first one's answer, and nothing is written twice. IDEMPOTENCY_CONFLICT if it was used for
   * another write; one under another lock or session is another. What was not written (a failed
   * comparison, an error) is not remembered.
   */
  readonly idempotencyKey?: string | Uint8Array | undefined
  /** For how long it is remembered. Default 24 h. */
  readonly idempotencyTtl?: Duration | undefined
}
/** Of writes whose key gets a value. */
export interface PutOptions extends Options, LifetimeOptions, OnceOptions {}
/** Of adding to a number. */
export interface IncrementOptions extends Options, OnceOptions {
  /** Of a key that is made by this call; one that is there keeps its own. */
  readonly ttl?: Duration | null | undefined
}
/** One of several keys that are written together. */
export interface PutEntry<K, V> extends LifetimeOptions {
  readonly key: K | KeyLike
  readonly value: V | Uint8Array
}
/** Of one delete. */
export interface DeleteOptions extends Options, OnceOptions {
  /** Only if the key has this version. Then the answer says whether it had. */
  readonly ifVersion?: Index | undefined
}
/** Of one write. */
export interface WriteOptions extends PutOptions {
  /**
   * Only if the key has this version; 0: only if it is missing. Then the answer says whether it
   * had.
   */
  readonly ifVersion?: Index | undefined
  /** Only if the key is missing: the same as `ifVersion: 0`. */
  readonly ifAbsent?: boolean | undefined
}
/** Options with a condition: the answer says whether it held. */
export type IfOptions<O> = O & ({ readonly ifVersion: Index } | { readonly ifAbsent: true })
/** The same options without one, though a variable that stands for it may be there. */
export type PlainOptions<O> = O & { readonly ifVersion?: undefined; readonly ifAbsent?: false | undefined }
/** Which keys: all bounds that are given hold together. */
export interface SpanOptions<K> {
  readonly prefix?: KeyLike | undefined
  /** From this key on. */
  readonly start?: K | KeyLike | undefined
  /** Behind this key. */
  readonly after?: K | KeyLike | undefined
  /** Before this key. */
  readonly end?: K | KeyLike | undefined
  /** Up to this key, which is one of them. */
  readonly through?: K | KeyLike | undefined
}
/** Of a scan in the order of the keys' bytes. */
export interface RangeOptions<K> extends SpanOptions<K>, ReadOptions {
  /** End after so many entries. */
  readonly limit?: number | undefined
  /** The last keys first. */
  readonly reverse?: boolean | undefined
  /**
   * Entries asked for at once, at most 16,384; default 1,000. Each page is read at one index, the
   * whole range only with `at`.
   */
  readonly pageSize?: number | undefined
  /**
   * All pages show the store as it was right after this entry of the log; 'now': as the first page
   * finds it. COMPACTED if that is kept no more.
   */
  readonly at?: Index | 'now' | undefined
}
/** Of a question for what has changed. */
export interface ChangedOptions<K> extends SpanOptions<K>, ReadOptions {
  /** The store right after this entry is compared with the present one. */
  readonly since: Index
}
/** Outcome of a conditional write; `current` is what was there instead (undefined: nothing). */
export type Conditional<K, V> =
  | {
      readonly ok: true
      readonly key: K
      readonly value: V | undefined
      readonly version: Index
      /** `kv.watch(prefix, { from: next })` tells every change behind this write. */
      readonly next: Index
    }
  | { readonly ok: false; readonly current: KvEntry<K, V> | undefined }

/** What a delete came to. */
export interface Deleted {
  /** Whether there was anything to delete. */
  readonly existed: boolean
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` tells every change behind this delete. */
  readonly next: Index
}
/** What a conditional delete came to; `current` is what was found instead. */
export type ConditionalDelete<K, V> =
  ({ readonly ok: true } & Deleted) | { readonly ok: false; readonly current: KvEntry<K, V> | undefined }

/** What a clerk must know of a read; throws TIMEOUT when the time is up, and INVALID_ARGUMENT. */
export function readOptions(budget: Budget, options: ReadOptions | undefined): ClerkReadOptions {
  const { consistency, from } = options ?? {}
  if (consistency !== undefined && consistency !== 'stale' && consistency !== 'linearizable')
    throw invalid(`consistency is ${JSON.stringify(consistency)}, not 'linearizable' or 'stale'`)
  if (from !== undefined && from !== 'any' && from !== 'primary')
    throw invalid(`from is ${JSON.stringify(from)}, not 'any' or 'primary'`)
  const { signal, timeoutMs } = budget.next('read')
  return { signal, timeoutMs, from, stale: consistency === 'stale' }
}
