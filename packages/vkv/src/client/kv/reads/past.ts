// Point-in-time reads: one key or a range at an index, the changes since an index, and the versions of one key.
import { CoppiceError, type Index, type Millis } from '@coppice/protocol'
import { observed, type ClerkLike } from '@coppice/clerk/core'
import {
  encodeIndexAgo,
  encodePastOfKey,
  encodePastRange,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
  type PastRangeQuery,
} from '../../../core/wire/queries/past-queries.ts'
import {
  mergeableKind,
  readKey,
  readPage,
  readState,
  type PastPage,
  type PastState,
} from '../../../core/wire/replies/past-replies.ts'
import { ttlLeft, type Found } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { invalid } from '../../values/codecs.ts'
import type { View } from '../../values/view.ts'
import { askPast, type PastAnswer } from './ask-past.ts'
import type { KvEntry, ReadOptions } from '../kv-types.ts'
import { unlessInvalid, type InvalidValueOptions } from '../../values/invalid-value.ts'
import { isIntegerFrom } from '../../values/integers.ts'

/** The state of a key at some index, with everything that a write needs to restore it. */
export interface PastEntry<V> {
  readonly value: V
  readonly version: Index
  /** The remaining ttl at the time of the reply, in ms, or 0 if it has expired. */
  readonly endsInMs?: Millis | undefined
  /** The session that the key is bound to. */
  readonly session?: { readonly id: Index; readonly lives: boolean } | undefined
  /** The type of the value if it is mergeable, and the name of its rule if it has one. */
  readonly mergeable?:
    { readonly type: string; readonly typeVersion: number; readonly accept?: string | undefined } | undefined
}
/** A key that has changed. */
export interface KeyChange<K, V> {
  readonly key: K
  /** Undefined if the key was missing. */
  readonly before: PastEntry<V> | undefined
  /** Undefined if the key is missing now. */
  readonly now: PastEntry<V> | undefined
}
/** One version of a key. */
export interface KeyVersion<V> {
  readonly version: Index
  /** Undefined if the key was deleted or expired at this version. */
  readonly value: V | undefined
  /** The age of this version in ms, or undefined if it is no longer known. */
  readonly agoMs: Millis | undefined
}

export async function getAt<K, V>(
  clerk: ClerkLike,
  view: View<K, V>,
  key: Uint8Array,
  at: Index,
  budget: Budget,
  options: ReadOptions,
): Promise<KvEntry<K, V> | undefined> {
  checkIndex(at, 'at')
  const found = await foundAt(clerk, key, at, budget, options)
  return found && view.entry(key, found)
}

export async function foundAt(
  clerk: ClerkLike,
  key: Uint8Array,
  at: Index,
  budget: Budget,
  options: ReadOptions,
): Promise<Found | undefined> {
  const { r } = await askPast(clerk, encodePastOfKey(QUERY_GET_AT, key, at), budget, options, atIndex(at))
  const state = readState(r)
  return state && { ...state, ttlMs: leftMs(state, r.u53()) }
}

/** An entry of a page, before decoding. */
export interface PastRangeEntry extends PastState {
  readonly key: Uint8Array
  readonly ttlMs: Millis | undefined
}

export async function pageAt(
  clerk: ClerkLike,
  query: PastRangeQuery,
  budget: Budget,
  options: ReadOptions,
): Promise<PastPage<PastRangeEntry>> {
  const { r, lacksRules } = await askRange(clerk, QUERY_RANGE_AT, query, budget, options)
  return readPage(r, (now) => {
    const key = readKey(r)
    const state = readState(r)!
    if (lacksRules && state.merged !== undefined)
      throw invalid('servers of 0.11.0 do not tell the rule of a mergeable key; upgrade them first')
    return { key, ...state, ttlMs: leftMs(state, now) }
  })
}

export async function changedPage<K, V>(
  clerk: ClerkLike,
  view: View<K, V>,
  query: PastRangeQuery,
  budget: Budget,
  options: ReadOptions & InvalidValueOptions,
): Promise<PastPage<KeyChange<K, V>> & { readonly index: Index }> {
  const { r, index } = await askRange(clerk, QUERY_CHANGED, { ...query, rules: true }, budget, options)
  const page = readPage(r, (now) => {
    const [key, old, present] = [readKey(r), readState(r), readState(r)]
    const decode = (): KeyChange<K, V> => ({
      key: view.userKey(key),
      before: pastEntry(view, key, old, now),
      now: pastEntry(view, key, present, now),
    })
    return unlessInvalid(decode, options)
  })
  return { ...page, entries: page.entries.filter((entry) => entry !== undefined), index }
}

/** Repeats the query without `rules` if the server refuses it. */
async function askRange(
  clerk: ClerkLike,
  kind: typeof QUERY_RANGE_AT | typeof QUERY_CHANGED,
  query: PastRangeQuery,
  budget: Budget,
  options: ReadOptions,
): Promise<PastAnswer & { readonly lacksRules?: true }> {
  try {
    return await askPast(clerk, encodePastRange(kind, query), budget, options, atIndex(query.at))
  } catch (error) {
    if (query.rules !== true || !(error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT')) throw error
    return { ...(await askRange(clerk, kind, { ...query, rules: false }, budget, options)), lacksRules: true }
  }
}

/** The versions of a key, newest first. */
export async function* versionsOf<K, V>(
  clerk: ClerkLike,
  view: Pick<View<K, V>, 'text' | 'decode'>,
  key: Uint8Array,
  budget: () => Budget,
  options: ReadOptions & InvalidValueOptions,
): AsyncGenerator<KeyVersion<V>, void, undefined> {
  for (let before = 0; ;) {
    const query = encodePastOfKey(QUERY_VERSIONS, key, before)
    const { r } = await observed(
      clerk,
      'history',
      () => view.text.decode(key),
      () => askPast(clerk, query, budget(), options, ''),
    )
    const { now, entries, next } = readPage(r, () => ({ version: r.u53(), time: r.u53(), state: readState(r) }))
    for (const { version, time, state } of entries) {
      const valid = unlessInvalid(() => ({ version, value: state && view.decode(key, state.value) }), options)
      if (valid !== undefined) yield { ...valid, agoMs: time === 0 ? undefined : Math.max(0, now - time) }
      before = version
    }
    if (next === undefined) return
  }
}

/** Bounds on the entry that was the newest at some time. They differ if log time has paused for an unknown time. */
export interface IndexBounds {
  readonly earliest: Index
  readonly latest: Index
}

export async function boundsAgo(
  clerk: ClerkLike,
  ms: Millis,
  budget: Budget,
  options: ReadOptions,
): Promise<IndexBounds> {
  const { r } = await askPast(clerk, encodeIndexAgo(ms), budget, options, `${ms / 1_000} s ago`)
  return { earliest: r.u53(), latest: r.u53() }
}

/** Returns the index of the newest entry as of `ms` ago. Throws if several entries could be that one. */
export async function indexAgo(clerk: ClerkLike, ms: Millis, budget: Budget, options: ReadOptions): Promise<Index> {
  const { earliest, latest } = await boundsAgo(clerk, ms, budget, options)
  if (earliest === latest) return earliest
  throw new CoppiceError(
    `that time lies between versions ${earliest} and ${latest}, which the cluster cannot date exactly; choose a version from kv.history instead`,
    { code: 'CONFLICT', outcome: 'not-applied' },
  )
}

function atIndex(at: Index): string {
  return `at index ${at}`
}

/** Throws INVALID_ARGUMENT. */
export function checkIndex(at: unknown, what: string): asserts at is Index {
  if (!isIntegerFrom(0, at)) throw invalid(`${what}: ${JSON.stringify(at)} is not a valid index`)
}

/** Returns the ttl that remains at `now`: 0 if it has expired, and undefined if the key has none. */
function leftMs({ expiry }: PastState, now: Millis): Millis | undefined {
  if (expiry === undefined) return undefined
  return expiry <= now ? 0 : ttlLeft(expiry - now)
}

function pastEntry<K, V>(
  view: View<K, V>,
  key: Uint8Array,
  state: PastState | undefined,
  now: Millis,
): PastEntry<V> | undefined {
  if (state === undefined) return undefined
  const { version, session, merged } = state
  const endsInMs = leftMs(state, now)
  return {
    value: view.decode(key, state.value),
    version,
    ...(endsInMs === undefined ? {} : { endsInMs }),
    ...(session === undefined ? {} : { session }),
    ...(merged === undefined ? {} : { mergeable: mergeableKind(merged, (name) => view.text.decode(name)) }),
  }
}
