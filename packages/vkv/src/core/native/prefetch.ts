// Loads the keys of a batch into the CPU cache before the batch runs. In a large table, each lookup misses the cache
// twice, and the CPU waits for one miss at a time. It overlaps the misses of a short loop whose reads are independent.
import { readU32 } from '@coppice/protocol'
import { hashKey } from '../table/hash-index.ts'
import type { Table } from '../table/table.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { OP_COND_PUT, OP_PUT } from '../wire/operations/operations.ts'
import { QUERY_GET } from '../wire/queries/queries.ts'

/** A table with fewer keys stays in the cache anyway. */
export const MIN_PREFETCH_KEYS = 32_768
/** A smaller batch has too few cache misses to overlap. */
const MIN_BATCH = 8
/** Only this many keys of a batch are loaded, because more would evict the first ones again. */
const hashes = new Uint32Array(1_024)

/** Prefetches the keys of gets, and of puts and deletes without fencing tokens. Each has a u32 length before it. */
export function prefetchKeys(
  keys: Table,
  what: 'operation' | 'query',
  b: Uint8Array,
  start: number,
  count: number,
): void {
  if (count < MIN_BATCH || keys.count < MIN_PREFETCH_KEYS) return
  const isQuery = what === 'query'
  let found = 0
  for (let i = 0, end = start; i < count && found < hashes.length; i++) {
    const at = end + 4
    end = at + readU32(b, end)
    const keyStart = at + (isQuery ? 3 : 5)
    if (keyStart > end) continue
    const kind = b[at]!
    if (isQuery ? kind !== QUERY_GET : kind < OP_PUT || kind > OP_COND_PUT || b[at + 2] !== 0) continue
    hashes[found++] = hashKey(b, keyStart, Math.min(end, keyStart + readU16(b, keyStart - 2)))
  }
  keys.prefetch(hashes, found)
}
