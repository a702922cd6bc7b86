// Looks up keys and ranges in the intervals that a user's roles allow (PROTOCOL 10).
import type { KeyInterval } from '@coppice/replica'
import { compareKeys, type Span } from '../wire/etcd/model.ts'

/** Returns the interval that contains the key. `intervals` must be sorted and disjoint. */
export function intervalWith(intervals: readonly KeyInterval[], key: Uint8Array): KeyInterval | undefined {
  let low = 0
  for (let high = intervals.length; low < high;) {
    const middle = (low + high) >> 1
    if (compareKeys(intervals[middle]!.start, key) <= 0) low = middle + 1
    else high = middle
  }
  const found = intervals[low - 1]
  return found !== undefined && (found.end.length === 0 || compareKeys(key, found.end) < 0) ? found : undefined
}

/** Whether the intervals cover the whole span. One must do so alone, because adjacent intervals have been merged. */
export function covers(intervals: readonly KeyInterval[], { start, end, single }: Span): boolean {
  const found = intervalWith(intervals, start)
  if (found === undefined) return false
  return single || found.end.length === 0 || (end.length > 0 && compareKeys(end, found.end) <= 0)
}
