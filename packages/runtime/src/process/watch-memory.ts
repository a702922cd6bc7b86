// Bounds the heap that the etcd API's watches and long-lived calls take in this process. Their number has no limit. The
// sizes are estimates, because the heap's real usage includes garbage.
import { getHeapStatistics } from 'node:v8'

/** The part of V8's heap limit that only the young generation may use, in bytes. */
const YOUNG_BYTES = 48 * 1024 * 1024
const HEAP_PART = 3 / 4

/** @internal The size to which the long-lived objects of this process may grow. */
export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit - YOUNG_BYTES
}

/** @internal */
export const watchMemory = { usedBytes: 0, limitBytes: Math.floor(heapLimitBytes() * HEAP_PART) }
