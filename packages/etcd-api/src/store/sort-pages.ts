// Sorts the keys of a range that arrives in pages. It is a stable merge sort that lets other requests run in between.
import { nextTurn } from '@coppice/runtime'
import type { KeyValue } from '@coppice/vkv/etcd'

type Comparator = (a: KeyValue, b: KeyValue) => number

/** The memory that a key takes beyond its bytes. */
const KEY_VALUE_OVERHEAD_BYTES = 300
const KEYS_PER_RUN = 2_048
const COMPARISONS_PER_TURN = 16_384

/** Returns the first `maxKeys` keys. `hold` gets each change of the memory in use, and may throw to end the sort. */
export async function sortPages(
  pages: AsyncIterable<{ readonly kvs: KeyValue[] }>,
  comparator: Comparator,
  maxKeys: number,
  hold: (bytes: number) => void,
): Promise<KeyValue[]> {
  /** Sorted runs in the order of their pages. Each is less than half as long as the one before it. */
  const runs: KeyValue[][] = []
  const mergeLastTwo = async (): Promise<void> => {
    const [earlier, later] = runs.splice(-2)
    const merged = await merge(earlier!, later!, comparator)
    hold(-sizeOf(merged.splice(maxKeys)))
    runs.push(merged)
  }
  for await (const { kvs } of pages) {
    const last = runs[0]?.[maxKeys - 1]
    const page = last === undefined ? kvs : kvs.filter((kv) => comparator(kv, last) < 0)
    for (let at = 0; at < page.length; at += KEYS_PER_RUN) {
      const kept = page
        .slice(at, at + KEYS_PER_RUN)
        .sort(comparator)
        .slice(0, maxKeys)
      hold(sizeOf(kept))
      // A view would keep its whole page in memory.
      runs.push(kept.map((kv) => ({ ...kv, key: Buffer.from(kv.key), value: Buffer.from(kv.value) })))
      while (runs.length > 1 && runs.at(-2)!.length <= 2 * runs.at(-1)!.length) await mergeLastTwo()
      await nextTurn()
    }
  }
  while (runs.length > 1) await mergeLastTwo()
  return runs[0] ?? []
}

async function merge(a: KeyValue[], b: KeyValue[], comparator: Comparator): Promise<KeyValue[]> {
  const merged: KeyValue[] = []
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    merged.push(j === b.length || (i < a.length && comparator(a[i]!, b[j]!) <= 0) ? a[i++]! : b[j++]!)
    if (merged.length % COMPARISONS_PER_TURN === 0) await nextTurn()
  }
  return merged
}

/** Returns the memory that `sortPages` counts for these keys. */
export function sizeOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length + KEY_VALUE_OVERHEAD_BYTES, 0)
}
