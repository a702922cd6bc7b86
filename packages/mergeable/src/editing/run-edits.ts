// Compares two versions of a shared text by the ids of their characters.
import { longestIncreasing } from '../elements/increasing.ts'
import { type Chunk, type Piece, type RunList, runOf, stretchesOf } from '../text/run-list.ts'
import { appendRun, segmentsOf, type TextRun } from '../text/runs.ts'

/** Replaces the characters `removed`, which begin at index `at` of the earlier version, with `inserted`. */
export interface RunEdit {
  readonly at: number
  readonly removed: readonly TextRun[]
  readonly inserted: readonly TextRun[]
}

export function lengthOf(runs: readonly TextRun[]): number {
  return runs.reduce((sum, run) => sum + run[2].length, 0)
}

/** Returns the edits from one version to another, the last one first. No two of them touch. */
export function editsBetween(before: RunList, after: RunList): readonly RunEdit[] {
  const edits: RunEdit[] = []
  let at = 0
  for (const { own, shared } of stretchesOf([before, after])) {
    const [a, b] = [piecesOf(own[0]!), piecesOf(own[1]!)]
    // Most pieces of a changed chunk are the same objects as before.
    let [head, tail] = [0, 0]
    for (; head < a.length && a[head] === b[head]; head++) at += a[head]!.text.length
    while (head + tail < Math.min(a.length, b.length) && a.at(-1 - tail) === b.at(-1 - tail)) tail++
    const differing = [a, b].map((pieces) => pieces.slice(head, pieces.length - tail).map(runOf))
    const [old, next] = segmentsOf(differing) as [readonly TextRun[], readonly TextRun[]]
    const indexes = new Map(old.map((segment, i) => [segment, i]))
    const common = [...next.keys()].filter((j) => indexes.has(next[j]!))
    let [i, j] = [0, 0]
    const replaceUntil = (oldEnd: number, nextEnd: number): void => {
      const removed: TextRun[] = []
      const inserted: TextRun[] = []
      while (i < oldEnd) appendRun(removed, old[i++]!)
      while (j < nextEnd) appendRun(inserted, next[j++]!)
      if (removed.length + inserted.length > 0) edits.push({ at, removed, inserted })
      at += lengthOf(removed)
    }
    for (const kept of longestIncreasing(common, (n) => indexes.get(next[n]!)!)) {
      replaceUntil(indexes.get(next[kept]!)!, kept)
      at += old[i++]![2].length
      j++
    }
    replaceUntil(old.length, next.length)
    for (const { text } of a.slice(a.length - tail)) at += text.length
    for (const { length } of shared) at += length
  }
  return edits.reverse()
}

function piecesOf(chunks: readonly Chunk[]): readonly Piece[] {
  const all: Piece[] = []
  for (const { pieces } of chunks) all.push(...pieces)
  return all
}
