// A text for collaborative editing. As in a sequence CRDT, every character has a unique id, so a
// merge knows exactly what each side inserted and deleted. Unlike a CRDT it needs no tombstones,
// because a three-way merge has the common ancestor.
import { invalid, within } from '../errors.js'
import { arrayOf, type Editing, mergeType, type MergeType, type Stamps } from '../merge-type.js'
import { appendRun, intersectRuns, mergeRuns, subtractRuns, type TextRun } from './runs.js'
import { snapped, type Splice, splicesBetween, widened } from './splices.js'
import { checkedText, type TextDraft } from './text.js'

type Runs = readonly TextRun[]

/**
 * A text that several people type into at the same time. It never has a conflict: concurrent insertions
 * are all kept and are never interleaved, and edits replace whole graphemes.
 */
export function sharedText(): MergeType<readonly TextRun[], string, TextDraft> {
  return mergeType<Runs, string, TextDraft>(
    {
      name: 'sharedText',
      empty: [],
      merge: mergeRuns,
      equals: (a, b) =>
        a === b ||
        (a.length === b.length && a.every((run, i) => run === b[i] || run.every((part, n) => part === b[i]![n]))),
      view: stringOf,
      toJson: (runs) => runs,
      fromJson(json) {
        const runs: TextRun[] = []
        for (const [i, each] of arrayOf(json, 'a sharedText').entries())
          appendRun(
            runs,
            within(i, () => runFrom(each)),
          )
        return runs
      },
      edit: (runs, stamps) => new RunEditor(runs, stamps),
    },
    {
      text: (runs) => JSON.stringify(runs),
      intersect: intersectRuns,
      subtract: subtractRuns,
      realign(runs, wanted, stamps) {
        const editor = new RunEditor(runs, stamps)
        editor.draft.set(stringOf(wanted))
        return editor.result()
      },
    },
  )
}

function stringOf(runs: Runs): string {
  return runs.map((run) => run[2]).join('')
}

function runFrom(json: unknown): TextRun {
  const [writer, offset, text, ...rest] = arrayOf(json, 'a run')
  const isOffset = Number.isSafeInteger(offset) && (offset as number) >= 0 && (offset as number) < 2 ** 52
  if (typeof writer !== 'string' || !isOffset || text === '' || rest.length > 0)
    throw invalid('a run must be [writer, offset, text] with a text that is not empty')
  return [checkedText(writer), offset as number, checkedText(text)]
}

/**
 * The writer id and the next character offset for each `Stamps` object. A writer numbers its characters consecutively,
 * so that continuous typing is stored as one run.
 */
const writers = new WeakMap<Stamps, { readonly id: string; next: number }>()

class RunEditor implements Editing<Runs, TextDraft> {
  readonly draft: TextDraft
  readonly #stamps: Stamps
  #runs: Runs
  #string: string | undefined

  constructor(runs: Runs, stamps: Stamps) {
    this.#runs = runs
    this.#stamps = stamps
    const value = (): string => (this.#string ??= stringOf(this.#runs))
    this.draft = {
      get value() {
        return value()
      },
      set: (text) => this.#apply(value(), splicesBetween(value(), checkedText(text)), text),
      splice: (at, length, text) => {
        const before = value()
        if (!Number.isInteger(at) || at < 0 || at > before.length)
          throw invalid(`position ${at} is not between 0 and ${before.length}`)
        if (length < 0 || !(Number.isInteger(length) || length === Infinity))
          throw invalid(`the length must be an integer of at least 0, not ${length}`)
        const splice = snapped(before, { from: at, to: Math.min(before.length, at + length), text: checkedText(text) })
        this.#apply(before, [splice], before.slice(0, splice.from) + text + before.slice(splice.to))
      },
    }
  }

  result(): Runs {
    return this.#runs
  }

  /** Applies splices that are ordered by position, in one pass over the runs. */
  #apply(before: string, splices: readonly Splice[], after: string): void {
    if (splices.length === 0) return
    const old = this.#runs
    const runs: TextRun[] = []
    // The characters before `position` have been processed. `start` is the position at which the run `old[i]` begins.
    let position = 0
    let start = 0
    let i = 0
    const advance = (to: number, isKept: boolean): void => {
      while (position < to) {
        const run = old[i]!
        const end = Math.min(to, start + run[2].length)
        const isWhole = end - position === run[2].length
        if (isKept)
          appendRun(
            runs,
            isWhole ? run : [run[0], run[1] + position - start, run[2].slice(position - start, end - start)],
          )
        position = end
        if (end < start + run[2].length) break
        start = end
        i++
      }
    }
    for (const { from, to, text } of widened(before, splices, after)) {
      advance(from, true)
      advance(to, false)
      if (text !== '') appendRun(runs, this.#newRun(text))
    }
    advance(before.length, true)
    this.#runs = runs
    this.#string = after
  }

  #newRun(text: string): TextRun {
    let writer = writers.get(this.#stamps)
    if (writer === undefined) writers.set(this.#stamps, (writer = { id: this.#stamps.fresh(), next: 0 }))
    writer.next += text.length
    return [writer.id, writer.next - text.length, text]
  }
}
