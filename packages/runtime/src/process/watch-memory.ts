// Bounds the heap that the etcd API's watches and long-lived calls take in this process. Their number has no limit. The
// sizes are estimates, because the heap's real usage includes garbage.
import { getHeapStatistics } from 'node:v8'

const MiB = 1024 * 1024
/** By default, V8 keeps up to this part of its heap limit for the young generation. */
const YOUNG_PART = 1 / 40
const MAX_YOUNG_BYTES = 48 * MiB
const HEAP_PART = 3 / 4

/** The size to which the long-lived objects of this process may grow. */
export function heapLimitBytes(): number {
  const total = getHeapStatistics().heap_size_limit
  const flags = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`
  const megabytes = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1] ?? 0)
  if (megabytes > 0) return Math.min(total, megabytes * MiB)
  return total - Math.min(MAX_YOUNG_BYTES, Math.ceil(total * YOUNG_PART))
}

export const watchMemory = { usedBytes: 0, limitBytes: Math.floor(heapLimitBytes() * HEAP_PART) }
