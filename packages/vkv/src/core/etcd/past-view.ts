// The keys as the etcd API showed them at an earlier revision: the current keys that have not changed since, overlaid
// with the states that a search of the journal has found.
import { firstWhere, type Index } from '@coppice/protocol'
import { readMeta } from '../store/etcd-state.ts'
import { KeyState } from '../store/history/key-state.ts'
import type { RangeSearch } from '../store/history/range-search.ts'
import type { Searches } from '../store/history/searches.ts'
import type { KeyStore } from '../store/key-store.ts'
import { StoredKeyValue } from '../store/stored-value.ts'
import type { Table } from '../table/table.ts'
import { compareKeys, type KeyValue, type Span } from '../wire/etcd/model.ts'
import { isReserved } from '../wire/etcd/reserved-keys.ts'
import { KEY_MISSING } from '../wire/replies/past-replies.ts'
import { currentParts, partsOf, type Part } from './parts.ts'
import {
  asKeyValues,
  countKeys,
  currentView,
  keyValueOf,
  scanOverlaid,
  scanTable,
  type Override,
  type SpanScan,
} from './views.ts'

/** A search that began this many keys before a page is not worth reusing, because they would have to be counted. */
const MAX_KEYS_BEFORE_PAGE = 16_384
/** A count is kept about this often, for the readers that follow the first one through a range. */
const KEYS_BETWEEN_COUNTS = 1_024

/** The keys of a span at an earlier revision. It is valid until the next change or search. */
export interface PastView {
  /** Consecutive parts of the span, each of which is quick to visit. They can be iterated once. */
  readonly parts: Iterable<Part>
  /** The key at which the parts end, if the search could not hold the whole span in memory. */
  readonly cutAt: Uint8Array | undefined
  /** Counts the keys of the whole span. */
  count(): number
  /** Says that the reader needs no further page. */
  end?(): void
}

const state = new KeyState()

/**
 * Returns the keys as they were right after entry `index`, which the history must reach. Returns undefined if the query
 * must be repeated. Only what `needs` names may be used: the parts, the count, or both.
 */
export function pastView(
  store: KeyStore,
  searches: Searches,
  span: Span,
  index: Index,
  needs: 'keys' | 'count' | 'both',
): PastView | undefined {
  const { start } = span
  if (span.single) {
    const found = isReserved(start, 0, start.length) ? null : searches.stateAt(start, index, state)
    if (found === undefined) return undefined
    const kv = found === null ? undefined : keyValueAt(store, found, start, index)
    const parts: Part[] = kv === undefined ? [] : [{ start, scan: (visit) => void visit(kv) }]
    return { parts, cutAt: undefined, count: () => parts.length }
  }
  const suits = (kept: RangeSearch): boolean =>
    needs === 'keys' || kept.isUnchanged || keysBefore(store, kept, start) <= MAX_KEYS_BEFORE_PAGE
  const search = searches.rangeAt(index, span, false, suits, needs === 'count')
  // The range may have changed since the previous page. The repeated query then begins a search of its own.
  if (search === undefined || !suits(search)) return undefined
  const end = (): void => searches.end(search)
  if (search.isUnchanged)
    return { parts: currentParts(store, span), cutAt: undefined, count: () => currentView(store, span).count(), end }
  const count = (): number => countFrom(store, search, start)
  if (needs === 'count') return { parts: [], cutAt: undefined, count, end }
  const cutAt = search.window === search.bounds ? undefined : search.window.end
  const parts = pastParts(store, search, { ...span, end: cutAt ?? span.end })
  return { parts, cutAt, count, end }
}

/** Returns a previous state of a key as the etcd API shows it. */
export function pastKeyValue(previous: KeyState, key: Uint8Array): KeyValue | undefined {
  const { kind, version: index, bytes, metaStart, stored } = previous
  if (kind === KEY_MISSING) return undefined
  const kv =
    stored !== undefined
      ? Object.assign(new StoredKeyValue(key, stored), { createRevision: index, modRevision: index, version: 1 })
      : { key, value: previous.value, createRevision: index, modRevision: index, version: 1, lease: 0n }
  if (metaStart >= 0) readMeta(bytes, metaStart, kv)
  return kv
}

/** Like `pastKeyValue`, for a state as of entry `index` that may be the current one. */
function keyValueAt(store: KeyStore, found: KeyState, key: Uint8Array, index: Index): KeyValue | undefined {
  const handle = store.keys.find(key, 0, key.length)
  const isCurrent = handle !== 0 && store.keys.versionOf(handle) <= index
  return isCurrent ? keyValueOf(store, handle, key) : pastKeyValue(found, key)
}

function* pastParts(store: KeyStore, search: RangeSearch, span: Span): Generator<Part> {
  for (const part of partsOf(span, store.keys))
    for (const smaller of partsOf(part, search.keys))
      yield { start: smaller.start, scan: scanOf(store, search, smaller) }
}

function scanOf(store: KeyStore, search: RangeSearch, span: Span): SpanScan['scan'] {
  const { keys } = store
  const unchanged: SpanScan = {
    scan: (visit, visitRecord = asKeyValues(store, visit)) =>
      scanTable(
        keys,
        span,
        (handle, b, start, end) => keys.versionOf(handle) > search.at || visitRecord(handle, b, start, end),
      ),
  }
  return (visit, visitRecord) => {
    const overrides: Override[] = []
    scanTable(search.keys, span, (handle, b, start, end) => {
      const key = b.subarray(start, end)
      return overrides.push({ key, read: () => pastKeyValue(search.read(handle, state), key) }) > 0
    })
    scanOverlaid(unchanged, overrides, visit, visitRecord)
  }
}

/** Returns the position in `counts` of the last count that does not begin after `start`, or -1. */
function countBefore({ counts }: RangeSearch, start: Uint8Array): number {
  return firstWhere(counts, (count) => compareKeys(count.start, start) > 0) - 1
}

/** Returns the number of keys that `countFrom` would visit. */
function keysBefore({ keys }: KeyStore, search: RangeSearch, start: Uint8Array): number {
  const from = (search.counts[countBefore(search, start)] ?? search.bounds).start
  return compareKeys(from, start) === 0 ? 0 : countKeys(keys, from, start) + countKeys(search.keys, from, start)
}

/** The number of keys at an earlier revision never changes, so each page subtracts the keys of the one before it. */
function countFrom(store: KeyStore, search: RangeSearch, start: Uint8Array): number {
  const { counts, bounds } = search
  if (counts.length === 0)
    counts.push({
      start: bounds.start,
      keys: currentView(store, { ...bounds, single: false }).count() + search.surplus,
    })
  const place = countBefore(search, start)
  const { start: from, keys: keysFrom } = counts[place]!
  if (compareKeys(from, start) === 0) return keysFrom
  const keys = keysFrom - countUpTo(store.keys, from, start, search.at) - countUpTo(search.keys, from, start, Infinity)
  const isClose = place > 0 && counts[place - 1]!.keys - keys <= KEYS_BETWEEN_COUNTS
  counts.splice(isClose ? place : place + 1, isClose ? 1 : 0, { start: start.slice(), keys })
  return keys
}

/** Counts the keys in [start, end) that are not reserved and whose version is at most `version`. */
function countUpTo(table: Table, start: Uint8Array, end: Uint8Array, version: Index): number {
  let count = 0
  table.scan(start, 0, start.length, false, (handle) => {
    if (table.compareKey(handle, end) >= 0) return false
    const isHidden = isReserved(table.pageOf(handle), table.keyOffset(handle), table.valueOffset(handle))
    if (!isHidden && table.versionOf(handle) <= version) count++
    return true
  })
  return count
}
