// Applies the filters, the sort order and the limit of a range request to the keys of a span, and writes the result.
import { writeU32, type Writer } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import { COPIED_BYTES_SHIFT, countWork } from '../table/work.js'
import { comparatorOf, SortTarget, type KeyValue, type RangeRequest } from '../wire/etcd/model.js'
import { KEY_VALUE_OVERHEAD, writeKeyValue, writeKeyValues } from '../wire/etcd/replies.js'
import { sortSlowly } from './sort-by-value.js'
import type { SpanScan } from './views.js'

export interface Selection {
  /** The limit left out at least one key. */
  readonly more: boolean
  /**
   * Whether the selected keys exceed `maxBytes`. If so, and the range is sorted by key, as many keys as fit have been
   * written, but always at least one.
   */
  readonly overflows: boolean
}

/** Writes the selected keys as `writeKeyValues` does. `parts` are views of consecutive parts of the span. */
export function* select(parts: Iterable<SpanScan>, range: RangeRequest, maxBytes: number, out: Writer): Job<Selection> {
  const comparator = comparatorOf(range)
  const limit = range.limit > 0 ? range.limit : Infinity
  writeKeyValues(out, [])
  const countAt = out.length - 4
  let count = 0
  let bytes = 0
  let more = false
  const sizeOf = (kv: KeyValue): number =>
    KEY_VALUE_OVERHEAD + kv.key.length + (range.keysOnly ? 0 : (kv.stored ?? kv.value).length)
  const write = (kv: KeyValue): boolean => {
    more = count === limit
    if (more) return false
    const size = sizeOf(kv)
    bytes += size
    if (bytes > maxBytes && count > 0) return false
    countWork(size >> COPIED_BYTES_SHIFT)
    writeKeyValue(out, kv, range.keysOnly)
    writeU32(out.buffer, countAt, ++count)
    return bytes <= maxBytes
  }
  if (comparator === undefined) {
    for (const part of parts) {
      part.scan((kv) => !passesFilters(kv, range) || write(kv))
      if (more || bytes > maxBytes) break
      yield
    }
    return { more, overflows: bytes > maxBytes }
  }
  // Any key may sort first, so all are visited. One key beyond the limit shows that there are more.
  const kvs: KeyValue[] = []
  let readsDisk = false
  let allBytes = 0
  const add = (kv: KeyValue): boolean => {
    readsDisk ||= kv.stored !== undefined && range.sortTarget === SortTarget.VALUE
    allBytes += sizeOf(kv)
    return kvs.push(kv) > 0
  }
  const sort = (): Iterable<void> => (readsDisk ? sortSlowly(kvs, comparator) : (kvs.sort(comparator), []))
  for (const part of parts) {
    part.scan((kv) => !passesFilters(kv, range) || add(kv))
    if (kvs.length > 2 * limit) {
      yield* sort()
      kvs.length = limit + 1
    }
    if (limit === Infinity && allBytes > Math.max(maxBytes, 0)) return { more, overflows: true }
    if (Math.min(kvs.length, limit) * KEY_VALUE_OVERHEAD > Math.max(maxBytes, 0)) return { more, overflows: true }
    yield
  }
  yield* sort()
  for (const kv of kvs) {
    if (!write(kv)) break
    yield
  }
  return { more, overflows: bytes > maxBytes }
}

export function passesFilters({ modRevision, createRevision }: KeyValue, range: RangeRequest): boolean {
  return (
    modRevision >= range.minModRevision &&
    createRevision >= range.minCreateRevision &&
    (range.maxModRevision === 0 || modRevision <= range.maxModRevision) &&
    (range.maxCreateRevision === 0 || createRevision <= range.maxCreateRevision)
  )
}
