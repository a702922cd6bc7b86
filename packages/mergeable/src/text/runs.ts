// The three-way merge of a shared text. A character survives unless a side has deleted it. Everything
// that one side has inserted at one position stays together, so concurrent insertions never interleave.
import { firstAbove } from '../delta.ts'
import { spend } from '../effort.ts'
import { longestIncreasing } from '../elements/increasing.ts'
import { compareTexts } from '../elements/order.ts'
import { invalid } from '../errors.ts'

/**
 * A run: consecutive characters from one writer. Each character is identified by the writer and by its offset among
 * that writer's characters; `offset` is that of the first character.
 */
export type TextRun = readonly [writer: string, offset: number, text: string]

type Runs = readonly TextRun[]

/** The cost of merging one segment, in the steps that `spend` counts. */
export const STEPS_PER_SEGMENT = 100

/**
 * Appends a run of characters, and joins it with the previous run if it continues that run's writer and offsets. Equal
 * texts therefore consist of equal runs.
 */
export function appendRun(runs: TextRun[], run: TextRun): void {
  const last = runs.at(-1)
  if (last !== undefined && last[1] + last[2].length === run[1] && last[0] === run[0])
    runs[runs.length - 1] = [last[0], last[1], last[2] + run[2]]
  else runs.push(run)
}

export function mergeRuns(lca: Runs, current: Runs, incoming: Runs): Runs {
  const { merged } = mergeSegments(lca, current, incoming)
  // Valid edits cut at grapheme boundaries, so only forged offsets can separate a surrogate pair.
  if (!isWellFormedText(merged)) throw invalid('the two sides disagree about the ids of characters')
  return merged
}

function isWellFormedText(runs: Runs): boolean {
  return runs.every((run) => run[2].isWellFormed())
}

/** The result of a merge that has not been validated. */
interface SegmentMerge {
  readonly merged: Runs
  /** The number of segments in the three texts. */
  readonly segments: number
  /**
   * Whether no surrogate pair was cut, no side has moved a segment, and no id stands for two different characters. The result
   * then does not depend on where the segments were cut.
   */
  readonly isRegular: boolean
}

export function mergeSegments(lca: Runs, current: Runs, incoming: Runs): SegmentMerge {
  const reused = new Map<string, TextRun>()
  const [base, left, right] = segmentsOf([lca, current, incoming], reused) as [Runs, Runs, Runs]
  const positions = new Map(base.map((segment, i) => [segment, i]))
  const [a, b] = [changesOf(left, positions), changesOf(right, positions)]
  const merged: TextRun[] = []
  // Both sides may have inserted the same segment, if it was recovered twice after a restore.
  const written = new Set<TextRun>()
  const write = (segment: TextRun): void => {
    if (!written.has(segment)) appendRun(merged, segment)
    written.add(segment)
  }
  const survives = (segment: TextRun): boolean =>
    !positions.has(segment) || (a.present.has(segment) && b.present.has(segment))
  for (let gap = 0; gap <= base.length; gap++) {
    const [x, y] = [a.inserted.get(gap), b.inserted.get(gap)]
    const blocks = x !== undefined && y !== undefined && compareRuns(x[0]!, y[0]!) > 0 ? [y, x] : [x, y]
    for (const block of blocks) block?.filter(survives).forEach(write)
    const segment = base[gap]
    if (segment !== undefined && a.inPlace.has(segment) && b.inPlace.has(segment)) write(segment)
  }
  const isInOrder = [a, b].every(({ present, inPlace }) => present.size === inPlace.size)
  const isRegular = isInOrder && reused.size === 0 && isWellFormedText([...base, ...left, ...right])
  return { merged, segments: base.length + left.length + right.length, isRegular }
}

/** Returns the characters that both texts have, in the order of the first. */
export function intersectRuns(a: Runs, b: Runs): Runs {
  return filteredRuns(a, b, true)
}

/** Returns the characters of the first text that the second lacks. */
export function subtractRuns(a: Runs, b: Runs): Runs {
  return filteredRuns(a, b, false)
}

function filteredRuns(a: Runs, b: Runs, isInBoth: boolean): Runs {
  const [left, right] = segmentsOf([a, b]) as [Runs, Runs]
  const inRight = new Set(right)
  const kept: TextRun[] = []
  for (const segment of left) if (inRight.has(segment) === isInBoth) appendRun(kept, segment)
  return kept
}

/**
 * Compares one side of a merge with the ancestor. `inserted` maps each gap between the ancestor's segments to the
 * segments that this side has inserted there. Edits never move a segment, but a segment that is out of order is treated
 * as an insertion.
 */
function changesOf(side: Runs, positions: ReadonlyMap<TextRun, number>) {
  const old = side.filter((segment) => positions.has(segment))
  const inPlace = new Set(longestIncreasing(old, (segment) => positions.get(segment)!))
  const inserted = new Map<number, TextRun[]>()
  let gap = 0
  for (const segment of side) {
    if (inPlace.has(segment)) gap = positions.get(segment)! + 1
    else if (inserted.has(gap)) inserted.get(gap)!.push(segment)
    else inserted.set(gap, [segment])
  }
  return { present: new Set(old), inPlace, inserted }
}

/**
 * Cuts several texts into segments, at every character id at which a run of any of the texts begins or ends. Equal
 * segments are the same object, so that they can be compared by identity. `reused` receives the segments that have
 * the same id as another segment but different characters, which can happen only if a writer's id was reused.
 */
export function segmentsOf(texts: readonly Runs[], reused = new Map<string, TextRun>()): readonly Runs[] {
  const boundaries = new Map<string, Set<number>>()
  for (const [writer, offset, text] of texts.flat()) {
    const offsets = boundaries.get(writer) ?? new Set()
    boundaries.set(writer, offsets.add(offset).add(offset + text.length))
  }
  const byWriter = new Map(
    [...boundaries].map(([writer, offsets]) => [
      writer,
      { cuts: [...offsets].sort((x, y) => x - y), segments: [] as (TextRun | undefined)[] },
    ]),
  )
  return texts.map((runs) =>
    runs.flatMap(([writer, offset, text]) => {
      const { cuts, segments } = byWriter.get(writer)!
      const found: TextRun[] = []
      for (let i = firstAbove(cuts, offset) - 1; cuts[i]! < offset + text.length; i++) {
        spend(STEPS_PER_SEGMENT)
        const segment: TextRun = [writer, cuts[i]!, text.slice(cuts[i]! - offset, cuts[i + 1]! - offset)]
        const known = (segments[i] ??= segment)
        if (known[2] === segment[2]) found.push(known)
        else {
          const key = JSON.stringify(segment)
          if (!reused.has(key)) reused.set(key, segment)
          found.push(reused.get(key)!)
        }
      }
      return found
    }),
  )
}

function compareRuns(a: TextRun, b: TextRun): number {
  return compareTexts(a[0], b[0]) || a[1] - b[1] || compareTexts(a[2], b[2])
}
