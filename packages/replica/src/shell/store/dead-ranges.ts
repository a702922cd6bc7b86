// Finds snapshot chunks that the manifest no longer references, so that they can be removed a few keys per transaction.
// Dropping a large snapshot then neither blocks the event loop nor makes one commit slow.
import type { LmdbTable } from '@coppice/runtime/server'
import type { Manifest } from './manifest.js'
import type { ChunkKey, StoreTables } from './store-tables.js'

/** Bounds above and below every key. */
const LAST: ChunkKey = [Number.MAX_SAFE_INTEGER, 0]
const FIRST: ChunkKey = [0, 0]

/**
 * Removes up to `limit` snapshot chunks that the manifest no longer references. Must be called inside a commit. Returns
 * the number removed; a result below `limit` means that no such chunks remain.
 */
export function removeDead(t: StoreTables, m: Manifest, limit: number): number {
  let left = limit
  for (const [start, end] of deadChunks(m)) {
    left -= removeRange(t.chunks, start, end, left)
    if (left === 0) return limit
  }
  return limit - left
}

function removeRange(table: LmdbTable, start: ChunkKey, end: ChunkKey, limit: number): number {
  // A chunk that begins with a bad sector stays, which also keeps that sector out of use.
  let removed = 0
  for (const key of table.keys({ start, end, limit: 2 * limit })) {
    if (!table.isRemovable(key)) continue
    table.remove(key)
    if (++removed === limit) break
  }
  return removed
}

function deadChunks(m: Manifest): [ChunkKey, ChunkKey][] {
  const slots = m.unfinished.map((u) => u.slot)
  if (m.snapshot !== null) slots.push(m.snapshot.slot)
  const ranges: [ChunkKey, ChunkKey][] = []
  let at = FIRST
  for (const slot of slots.sort((a, b) => a - b)) {
    ranges.push([at, [slot, 0]])
    at = [slot + 1, 0]
  }
  return [...ranges, [at, LAST]]
}
