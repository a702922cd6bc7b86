// Finds the runs that a string or a byte array shares with older ones, in linear time.
import type { Sequence } from '../state/reads.ts'
import { BLOCK, type BlockIndex } from './block-index.ts'
import { unitAt } from './sketch.ts'

/** A shorter run takes more space than its content. */
const MIN_RUN = 16
/** Candidates are compared up to this length. A run that reaches it is accepted without a search. */
const GOOD_RUN = 256
/** Searches become rarer while they find no good run, down to this distance. The odd factor meets sparse blocks too. */
const MAX_SEARCH_GAP = 31 * BLOCK
/** The engine compares slices of this length much faster than a loop does. */
const CHUNK = 512

/** The `length` units of the value from `at` on equal those of `source` from `start` on. */
export interface Run<Source> {
  readonly source: Source
  readonly at: number
  readonly start: number
  readonly length: number
}

/** Counts the equal units from `a[i]` and `b[j]` on, up to `limit`. */
export function sharedAfter(a: Sequence, i: number, b: Sequence, j: number, limit: number): number {
  const most = Math.min(limit, a.length - i, b.length - j)
  let n = 0
  if (typeof a === 'string' && typeof b === 'string') {
    while (n + CHUNK <= most && a.slice(i + n, i + n + CHUNK) === b.slice(j + n, j + n + CHUNK)) n += CHUNK
    while (n < most && a.charCodeAt(i + n) === b.charCodeAt(j + n)) n++
  } else while (n < most && a[i + n] === b[j + n]) n++
  return n
}

/** Counts the equal units before `a[i]` and `b[j]`, up to `limit`. */
export function sharedBefore(a: Sequence, i: number, b: Sequence, j: number, limit: number): number {
  const most = Math.min(limit, i, j)
  let n = 0
  while (n < most && unitAt(a, i - 1 - n) === unitAt(b, j - 1 - n)) n++
  return n
}

/** A string must not be cut inside a surrogate pair, because UTF-8 cannot represent half of one. */
export const splitsPair = (value: Sequence, at: number): boolean =>
  typeof value === 'string' && (value.charCodeAt(at) & 0xfc00) === 0xdc00

/**
 * Returns runs in ascending order, without overlaps. `likely` is the source from which the value probably comes.
 * `indexesFor` is called at most once, if comparing with that source leaves a number of units that is worth a search.
 */
export function runsOf<Source extends { readonly base: Sequence }>(
  value: Sequence,
  likely: Source | undefined,
  indexesFor: (units: number) => readonly BlockIndex<Source>[],
): Run<Source>[] {
  const runs: Run<Source>[] = []
  const add = ({ source, at, start, length }: Run<Source>): void => {
    const skipped = Number(splitsPair(value, at))
    const rest = length - skipped - Number(splitsPair(value, at + length))
    if (length >= MIN_RUN) runs.push({ source, at: at + skipped, start: start + skipped, length: rest })
  }
  const head = likely ? sharedAfter(value, 0, likely.base, 0, Infinity) : 0
  const tail = likely ? sharedBefore(value, value.length, likely.base, likely.base.length, value.length - head) : 0
  const end = value.length - tail
  let last = likely && { source: likely, at: 0, start: 0, length: head }
  let indexes: readonly BlockIndex<Source>[] | undefined
  if (last !== undefined) add(last)
  for (let at = head, covered = head, goodUntil = head, searchAt = head; at + MIN_RUN <= end;) {
    let best = last && continuationOf(last, value, at, end)
    if ((best?.length ?? 0) < GOOD_RUN && at >= searchAt && at + 2 * BLOCK <= end) {
      searchAt = at + Math.min(MAX_SEARCH_GAP, (at - goodUntil) >> 2)
      indexes ??= indexesFor(end - at)
      for (const index of indexes)
        index.find(value, at, (found, source, start) => {
          if (typeof source.base !== typeof value) return
          const length = sharedAfter(value, found, source.base, start, Math.min(GOOD_RUN, end - found))
          if (length >= BLOCK && length > (best?.length ?? 0)) best = { source, at: found, start, length }
        })
    }
    if (best === undefined) {
      at = Math.max(at + BLOCK, Math.min(searchAt, at + ((at - covered) >> 2)))
      continue
    }
    const { source, start } = best
    const before = sharedBefore(value, best.at, source.base, start, best.at - covered)
    const length = before + sharedAfter(value, best.at, source.base, start, end - best.at)
    last = { source, at: best.at - before, start: start - before, length }
    add(last)
    at = covered = last.at + length
    if (length >= GOOD_RUN) goodUntil = searchAt = at
  }
  if (likely !== undefined) add({ source: likely, at: end, start: likely.base.length - tail, length: tail })
  return runs
}

/** Looks for a run that starts within a block from `from`, and that resumes `last` after some overwritten units. */
function continuationOf<Source extends { readonly base: Sequence }>(
  last: Run<Source>,
  value: Sequence,
  from: number,
  end: number,
): Run<Source> | undefined {
  // The caller extends a run backwards, so not every position has to be tried.
  for (let at = from + MIN_RUN / 2; at <= from + BLOCK; at += MIN_RUN / 2) {
    const start = at + last.start - last.at
    if (at + MIN_RUN > end || start + MIN_RUN > last.source.base.length) break
    if (unitAt(value, at) !== unitAt(last.source.base, start)) continue
    const length = sharedAfter(value, at, last.source.base, start, Math.min(GOOD_RUN, end - at))
    if (length >= MIN_RUN) return { source: last.source, at, start, length }
  }
  return undefined
}
