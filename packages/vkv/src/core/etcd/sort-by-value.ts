// Sorts keys whose comparison may read their values from the disk (PROTOCOL 7 V3).
import { MAX_ETCD_READ_BYTES } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { countWork, FIND_WORK } from '../table/work.ts'
import { limitOf, spanOf, type KeyValue, type RangeRequest } from '../wire/etcd/model.ts'
import { MAX_QUERY_READS } from './comparisons.ts'
import { currentParts } from './parts.ts'
import { loadValue } from '../store/stored-value.ts'

/**
 * The gateway sorts many values from the disk, because its reads delay no entry. A gateway that names no form may
 * have to hold whole values, so it gets a request for keys alone only if their values would fit into a reply.
 */
export function* isSortedByGateway(store: KeyStore, range: RangeRequest): Job<boolean> {
  if (store.keys.values?.isInUse !== true || range.countOnly) return false
  const takesAnySize = !range.keysOnly || (range.form !== undefined && store.history.keptBytes > 0)
  let [count, stored, largest] = [0, 0, 0]
  for (const part of currentParts(store, spanOf(range))) {
    part.scan((kv) => {
      count++
      if (kv.stored !== undefined) stored++
      largest = Math.max(largest, (kv.stored ?? kv.value).length)
      return true
    })
    if (stored > MAX_QUERY_READS && takesAnySize) return true
    yield
  }
  return stored > MAX_QUERY_READS && Math.min(count, limitOf(range)) * largest <= MAX_ETCD_READ_BYTES
}

/** A stable merge sort that can be paused after each comparison, and holds two values. */
export function* sortSlowly(kvs: KeyValue[], comparator: (a: KeyValue, b: KeyValue) => number): Job {
  if (kvs.length < 2) return
  const halves = [kvs.splice(0, kvs.length >> 1), kvs.splice(0)] as const
  for (const half of halves) {
    yield* sortSlowly(half, comparator)
    half.reverse()
  }
  /** The next key of each half, with its value in memory. */
  const heads: (KeyValue | undefined)[] = []
  while (halves.every((half) => half.length > 0)) {
    for (const [i, half] of halves.entries()) heads[i] ??= { ...half.at(-1)!, value: yield* loadValue(half.at(-1)!) }
    const first = comparator(heads[0]!, heads[1]!) <= 0 ? 0 : 1
    kvs.push(halves[first].pop()!)
    heads[first] = undefined
    countWork(FIND_WORK)
    yield
  }
  for (const half of halves) while (half.length > 0) kvs.push(half.pop()!)
}
