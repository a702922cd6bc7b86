// Remembers the characters that were deleted from a shared text while it was open, and where they were. Undo puts them
// back there, and positions on them resolve to that place. Tombstones exist only in memory, never in a value.
import { IdSet } from '../text/id-set.ts'
import type { TextRun } from '../text/runs.ts'
import { lengthOf, type RunEdit } from './run-edits.ts'

interface Tombstone {
  /** The number of present characters that precede it. */
  at: number
  readonly run: TextRun
  /** Whether this copy has deleted the characters. */
  readonly isOwn: boolean
}

/** The weight of a tombstone apart from its characters. */
const TOMBSTONE_WEIGHT = 200
/** Above this weight, the tombstones that undo does not need are dropped. */
const MAX_WEIGHT = 4_000_000

export class Tombstones {
  /** In the order of the text. No id occurs twice, or also in the text. */
  #all: Tombstone[] = []
  #weight = 0
  #maxWeight = MAX_WEIGHT

  get isFull(): boolean {
    return this.#weight > this.#maxWeight
  }

  /** Follows a change of the text. `mayRestore` is false if all inserted characters are known to be new. */
  record(edits: readonly RunEdit[], isOwn: boolean, mayRestore: boolean): void {
    for (const edit of edits) this.#follow(edit, isOwn)
    if (!mayRestore) return
    // Another copy may have restored a character at a different place.
    const present = IdSet.of(edits.flatMap(({ inserted }) => inserted))
    if (this.#all.some(({ run }) => present.overlaps(run[0], run[1], run[2].length)))
      this.#set(this.#all.flatMap((each) => present.without([each.run]).map((run) => ({ ...each, run }))))
  }

  /** Returns the index in the text at which a deleted character was, or undefined if it is not remembered. */
  indexOf(writer: string, offset: number): number | undefined {
    return this.#all.find(({ run }) => run[1] <= offset && offset < run[1] + run[2].length && run[0] === writer)?.at
  }

  /** Returns the characters among `ids` that this copy has deleted, in order, with the index at which they belong. */
  ownAmong(ids: IdSet): readonly { readonly at: number; readonly run: TextRun }[] {
    return this.#all
      .filter(({ run, isOwn }) => isOwn && ids.overlaps(run[0], run[1], run[2].length))
      .flatMap(({ at, run }) => ids.within([run]).map((part) => ({ at, run: part })))
  }

  /** Drops all tombstones but the own ones that have characters in one of these sets. */
  keepOnly(needed: readonly IdSet[]): void {
    const ids = IdSet.union(needed)
    this.#set(this.#all.filter(({ run, isOwn }) => isOwn && ids.overlaps(run[0], run[1], run[2].length)))
    this.#maxWeight = Math.max(MAX_WEIGHT, 2 * this.#weight)
  }

  #follow({ at, removed, inserted }: RunEdit, isOwn: boolean): void {
    const all = this.#all
    const end = at + lengthOf(removed)
    const shift = lengthOf(inserted) - (end - at)
    let to = all.length
    for (; to > 0 && all[to - 1]!.at > end; to--) all[to - 1]!.at += shift
    let from = to
    while (from > 0 && all[from - 1]!.at >= at) from--
    const old = all.slice(from, to)
    const next = placed(interleaved(old, removed, at, isOwn), inserted, at)
    this.#weight += weightOf(next) - weightOf(old)
    if (next.length === old.length) for (const [i, each] of next.entries()) all[from + i] = each
    else this.#all = all.slice(0, from).concat(next, all.slice(to))
  }

  #set(all: Tombstone[]): void {
    this.#all = all
    this.#weight = weightOf(all)
  }
}

function weightOf(tombstones: readonly Tombstone[]): number {
  return tombstones.reduce((sum, { run }) => sum + TOMBSTONE_WEIGHT + run[2].length, 0)
}

/** Returns the tombstones in a deleted range, which begins at `at`, together with those for its characters. */
function interleaved(old: readonly Tombstone[], removed: readonly TextRun[], at: number, isOwn: boolean): Tombstone[] {
  const all: Tombstone[] = []
  let [start, next] = [at, 0]
  for (const [writer, offset, text] of removed) {
    for (let from = 0; from < text.length;) {
      while (old[next]?.at === start + from) all.push(old[next++]!)
      const to = Math.min(text.length, (old[next]?.at ?? Infinity) - start)
      all.push({ at, run: [writer, offset + from, text.slice(from, to)], isOwn })
      from = to
    }
    start += text.length
  }
  return all.concat(old.slice(next))
}

/**
 * Places tombstones among the characters that are inserted at `at`. Restored characters keep their order with the
 * tombstones, and new characters follow them.
 */
function placed(tombstones: readonly Tombstone[], inserted: readonly TextRun[], at: number): Tombstone[] {
  const ids = IdSet.of(inserted)
  const all: Tombstone[] = []
  let index = at
  for (const { run, isOwn } of tombstones) {
    const [writer, offset, text] = run
    for (const { from, to, isIn } of ids.parts(writer, offset, text.length)) {
      const last = all.at(-1)
      if (isIn) index = Math.max(index, at + indexIn(inserted, writer, offset + to - 1) + 1)
      else if (last?.at === index && last.isOwn === isOwn && isFollowedBy(last.run, writer, offset + from))
        all[all.length - 1] = { ...last, run: [writer, last.run[1], last.run[2] + text.slice(from, to)] }
      else all.push({ at: index, run: [writer, offset + from, text.slice(from, to)], isOwn })
    }
  }
  return all
}

function isFollowedBy(run: TextRun, writer: string, offset: number): boolean {
  return run[0] === writer && run[1] + run[2].length === offset
}

function indexIn(runs: readonly TextRun[], writer: string, offset: number): number {
  const i = runs.findIndex((run) => run[1] <= offset && offset < run[1] + run[2].length && run[0] === writer)
  return lengthOf(runs.slice(0, i)) + offset - runs[i]![1]
}
