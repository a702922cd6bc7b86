// Merges shared texts in time that follows the changes, by leaving out the chunks that all three versions share. The
// result and the counted effort are exactly those of `mergeRuns` on the whole texts. They must be, because the chunks
// that versions share differ between the replicas of a store.
import { spend, withEffort } from '../effort.ts'
import { IdSet } from './id-set.ts'
import { beginsRun, type Chunk, ChunkWriter, RunList, runOf, runsOf, type Stretch, stretchesOf } from './run-list.ts'
import { appendRun, mergeSegments, STEPS_PER_SEGMENT, type TextRun } from './runs.ts'

type Runs = readonly TextRun[]

/** The writer of the runs that stand for shared chunks. A lone surrogate is not a valid writer. */
const PLACEHOLDER = '\ud800'

/** Returns undefined if the texts have to be merged as a whole. */
export function mergeLists(lca: RunList, current: RunList, incoming: RunList): RunList | undefined {
  const lists = [lca, current, incoming]
  const stretches = stretchesOf(lists)
  if (stretches.length === 1) return undefined
  if (!hasUniqueIds(lca) || !hasUniqueIds(current, lca) || !hasUniqueIds(incoming, lca)) return undefined
  const short = lists.map((_, n) => shortened(stretches, n)) as [Runs, Runs, Runs]
  const { merged, segments, isRegular } = withEffort(Infinity, () => mergeSegments(...short))
  if (!isRegular) return undefined
  // Each run that was left out is one segment.
  spend(STEPS_PER_SEGMENT * lists.reduce((sum, list, n) => sum + runCountOf(list) - short[n]!.length, segments))
  const list = expanded(merged, stretches)
  list.hasUniqueIds = true
  return list
}

/**
 * Whether no two characters of a text have the same id, and all offsets are far below their limit. That holds unless a
 * writer's id was reused or forged. If it is known of a related text, only the differences are checked.
 */
export function hasUniqueIds(list: RunList, related?: RunList): boolean {
  if (list.hasUniqueIds !== undefined) return list.hasUniqueIds
  const stretches = stretchesOf([related?.hasUniqueIds === true ? related : RunList.EMPTY, list])
  const removed = runsOf(stretches.flatMap(({ own }) => own[0]!))
  const added = runsOf(stretches.flatMap(({ own }) => own[1]!))
  const fresh = IdSet.of(IdSet.of(removed).without(added))
  const { starts } = fresh
  const hasFreshId = ({ ends, pieces }: Chunk): boolean =>
    (starts.length > ends.size || starts.some(([writer, offset]) => (ends.get(writer) ?? 0) > offset)) &&
    pieces.some(({ writer, offset, text }) => fresh.overlaps(writer, offset, text.length))
  return (list.hasUniqueIds =
    added.every(([, offset]) => offset < 2 ** 51) &&
    IdSet.of(added).size === added.reduce((sum, run) => sum + run[2].length, 0) &&
    !stretches.some(({ shared }) => shared.some(hasFreshId)))
}

function runCountOf({ chunks }: RunList): number {
  return chunks.reduce((sum, { pieces }, i) => sum + pieces.length - (beginsRun(chunks, i) ? 0 : 1), 0)
}

/** Whether shared chunks are left out. Their first and last pieces stay, as the neighbours of the changes. */
function isLeftOut(shared: readonly Chunk[]): boolean {
  return shared.length > 1 || (shared.length === 1 && shared[0]!.pieces.length > 1)
}

/** Returns the runs of version `n`, with a placeholder for the inner pieces of each sequence of shared chunks. */
function shortened(stretches: readonly Stretch[], n: number): Runs {
  const runs: TextRun[] = []
  for (const [i, { own, shared }] of stretches.entries()) {
    for (const run of runsOf(isLeftOut(shared) ? own[n]! : [...own[n]!, ...shared])) appendRun(runs, run)
    if (!isLeftOut(shared)) continue
    const [first, last] = [shared[0]!.pieces[0]!, shared.at(-1)!.pieces.at(-1)!]
    appendRun(runs, runOf(first))
    runs.push([PLACEHOLDER, 2 * i, ' '], runOf(last))
  }
  return runs
}

/** Replaces each placeholder, and the two pieces around it, with the shared chunks. */
function expanded(merged: Runs, stretches: readonly Stretch[]): RunList {
  const writer = new ChunkWriter()
  let skipped = 0
  for (const [i, [id, offset, text]] of merged.entries()) {
    if (id === PLACEHOLDER) {
      const { shared } = stretches[offset / 2]!
      for (const chunk of shared) writer.chunk(chunk)
      skipped = shared.at(-1)!.pieces.at(-1)!.text.length
      continue
    }
    const next = merged[i + 1]
    const cut = next?.[0] === PLACEHOLDER ? stretches[next[1] / 2]!.shared[0]!.pieces[0]!.text.length : 0
    writer.runs([[id, offset + skipped, text.slice(skipped, text.length - cut)]])
    skipped = 0
  }
  return RunList.of(writer.finish())
}
