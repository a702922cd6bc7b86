// Finds snapshot chunks that the manifest no longer references, so that they can be removed a few keys per transaction.
// Dropping a large snapshot then neither blocks the event loop nor makes one commit slow.
import type { LmdbKey } from '@coppice/runtime/server'
import type { Manifest } from './manifest.ts'
import type { ChunkKey, StoreTables } from './store-tables.ts'

/** Bounds above and below every key. */
const LAST: ChunkKey = [Number.MAX_SAFE_INTEGER, 0]
const FIRST: ChunkKey = [0, 0]

/**
 * Finds up to `limit` chunks in each range that the manifest does not reference. The manifest must be the newest one, and
 * durable. Those chunks then stay dead, because slots are never reused. A chunk that begins with a bad sector is left out,
 * which also keeps that sector out of use.
 */
export async function findDead(t: StoreTables, m: Manifest, limit: number): Promise<LmdbKey[]> {
  const found = deadChunks(m).map(([start, end]) => t.chunks.removableKeys({ start, end, limit }))
  return (await Promise.all(found)).flat()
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
