// Sorts keys whose comparison may read their values from the disk (PROTOCOL 7 V3). It is a stable merge sort that can be
// paused after each comparison, and holds no values.
import type { Job } from '@coppice/replica'
import { countWork, FIND_WORK } from '../table/work.js'
import type { KeyValue } from '../wire/etcd/model.js'

export function* sortSlowly(kvs: KeyValue[], comparator: (a: KeyValue, b: KeyValue) => number): Job {
  if (kvs.length < 2) return
  const right = kvs.splice(kvs.length >> 1)
  const left = kvs.splice(0)
  yield* sortSlowly(left, comparator)
  yield* sortSlowly(right, comparator)
  for (let l = 0, r = 0; l < left.length || r < right.length;) {
    const takesLeft = r === right.length || (l < left.length && comparator(left[l]!, right[r]!) <= 0)
    kvs.push(takesLeft ? left[l++]! : right[r++]!)
    countWork(FIND_WORK)
    yield
  }
}
