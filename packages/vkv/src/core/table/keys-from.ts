// Iterates over keys while the table changes. A scan cannot, because it holds a position in a leaf.
import type { Table } from './table.ts'

/** The number of keys that one scan collects. */
const BATCH_KEYS = 64

/** Yields copies of the keys from `start` on, in order, for as long as `isWithin` holds for their records. */
export function* keysFrom(
  table: Table,
  start: Uint8Array,
  isWithin: (handle: number) => boolean,
): Generator<Uint8Array> {
  for (let from = start; ;) {
    const keys: Uint8Array[] = []
    const collect = (handle: number): boolean => isWithin(handle) && keys.push(table.keyOf(handle)) < BATCH_KEYS
    table.scan(from, 0, from.length, from !== start, collect)
    yield* keys
    if (keys.length < BATCH_KEYS) return
    from = keys.at(-1)!
  }
}
