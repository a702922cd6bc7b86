// Applies the filters, the sort order and the limit of a range request to the keys of a span, and writes the result.
import type { Writer } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import {
  comparatorOf,
  limitOf,
  metaComparatorOf,
  SortTarget,
  type KeyMeta,
  type KeyValue,
  type RangeRequest,
} from '../wire/etcd/model.ts'
import { KEY_VALUE_OVERHEAD } from '../wire/etcd/replies.ts'
import { KeyList, passesFilters } from './key-list.ts'
import { sortSlowly } from './sort-by-value.ts'
import { keyValueOf, type SpanScan, type VisitKey, type VisitRecord } from './views.ts'

export type Selection = Pick<KeyList, 'more' | 'next' | 'overflows'>

/** The caller must discard what has been written. */
const TOO_LARGE_TO_SORT: Selection = { more: false, next: undefined, overflows: true }

/** Fewer keys are not worth a sort of their own. */
const MIN_SORTED_KEYS = 8

/** `parts` are views of consecutive parts of the span. */
export function* select(
  store: KeyStore,
  parts: Iterable<SpanScan>,
  range: RangeRequest,
  maxBytes: number,
  out: Writer,
): Job<Selection> {
  const list = new KeyList(store, range, maxBytes, out)
  if (comparatorOf(range) === undefined) {
    for (const part of parts) {
      part.scan(list.add, list.addRecord)
      if (list.more || list.overflows) break
      yield
    }
    return list.finish()
  }
  const sorted = yield* sort(store, parts, range, Math.max(maxBytes, 0))
  if (sorted === undefined) return TOO_LARGE_TO_SORT
  for (const kv of sorted) {
    if (!list.add(kv)) break
    yield
  }
  return list.finish()
}

/**
 * Any key may sort first, so all are visited. One key beyond the limit shows that there are more. Returns undefined if the
 * result cannot fit.
 */
function* sort(
  store: KeyStore,
  parts: Iterable<SpanScan>,
  range: RangeRequest,
  maxBytes: number,
): Job<KeyValue[] | undefined> {
  const comparator = comparatorOf(range)!
  const compareMeta = metaComparatorOf(range)
  const limit = limitOf(range)
  const kvs: KeyValue[] = []
  /** No key that sorts after this one is needed. */
  let last: KeyValue | undefined
  let readsDisk = false
  let allBytes = 0
  const add: VisitKey = (kv) => {
    if (!passesFilters(kv, range)) return true
    readsDisk ||= kv.stored !== undefined && range.sortTarget === SortTarget.VALUE
    allBytes += KEY_VALUE_OVERHEAD + kv.key.length + (range.keysOnly ? 0 : (kv.stored ?? kv.value).length)
    kvs.push(kv)
    if (compareMeta !== undefined && kvs.length > 2 * limit + MIN_SORTED_KEYS) {
      kvs.sort(comparator)
      keepFirst()
    }
    return true
  }
  const meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }
  const addRecord: VisitRecord = (handle, b, start, end) => {
    // Most keys of a lock's queue are ruled out by their revisions alone.
    if (compareMeta !== undefined) {
      store.etcd.describeRevisions(handle, b, start, end, meta)
      if (!passesFilters(meta, range) || (last !== undefined && compareMeta(meta, last) >= 0)) return true
    }
    return add(keyValueOf(store, handle, b.subarray(start, end)))
  }
  const keepFirst = (): void => {
    kvs.length = limit + 1
    last = kvs[limit]
  }
  function* sortSoFar(): Job {
    if (readsDisk) yield* sortSlowly(kvs, comparator)
    else kvs.sort(comparator)
  }
  for (const part of parts) {
    part.scan(add, addRecord)
    if (kvs.length > 2 * limit) {
      yield* sortSoFar()
      keepFirst()
    }
    if (limit === Infinity && allBytes > maxBytes) return undefined
    if (Math.min(kvs.length, limit) * KEY_VALUE_OVERHEAD > maxBytes) return undefined
    yield
  }
  yield* sortSoFar()
  return kvs
}
