// Undo and redo of one copy's edits of a shared text. A step is the set of characters that an edit has inserted and the
// set that it has deleted. Reverting it is a new edit, which deletes the former and restores the latter with their old
// ids, so it touches nobody else's characters and works whether or not the step has been synced.
import { IdSet } from '../text/id-set.ts'
import type { RunList } from '../text/run-list.ts'
import { rangesIn } from './positions.ts'
import type { RunEdit } from './run-edits.ts'
import type { Tombstones } from './tombstones.ts'

/** The number of steps that can be undone. */
const MAX_STEPS = 1_000

/** The two ways to revert a step. */
export type Direction = 'undo' | 'redo'

interface Step {
  readonly inserted: IdSet
  /** It has no character that the same step has inserted. */
  readonly deleted: IdSet
}

export class TextHistory {
  readonly #tombstones: Tombstones
  readonly #steps: Record<Direction, Step[]> = { undo: [], redo: [] }
  /** The step of the latest edit, unless an undo or a redo has followed it. */
  #open: Step | undefined = undefined

  constructor(tombstones: Tombstones) {
    this.#tombstones = tombstones
  }

  /** The characters that some step could restore. */
  get restorable(): readonly IdSet[] {
    return [...this.#steps.undo, ...this.#steps.redo].map(({ deleted }) => deleted)
  }

  /** Records an own edit. With `join`, it extends the step of the previous edit. */
  edited(edits: readonly RunEdit[], join: boolean): void {
    this.#steps.redo = []
    if (!join || this.#open === undefined) this.#open = this.#push('undo')
    add(this.#open, edits)
  }

  /** Records that the result of `reverted` has been applied to the text, by these edits. */
  record(direction: Direction, { depth }: Reversal, edits: readonly RunEdit[]): void {
    this.#steps[direction].length = depth
    this.#open = undefined
    add(this.#push(direction === 'undo' ? 'redo' : 'undo'), edits)
  }

  /** Reverts the latest step that still has an effect, or returns undefined. The history does not change. */
  reverted(direction: Direction, list: RunList): Reversal | undefined {
    const steps = this.#steps[direction]
    for (let depth = steps.length - 1; depth >= 0; depth--) {
      const { inserted, deleted } = steps[depth]!
      let next = list
      for (const { at, run } of this.#tombstones.ownAmong(deleted).toReversed()) next = next.spliced(at, at, [run])
      for (const { from, to } of rangesIn(next, inserted).toReversed()) next = next.spliced(from, to, [])
      if (next !== list) return { list: next, depth }
    }
    return undefined
  }

  #push(direction: Direction): Step {
    const step = { inserted: new IdSet(), deleted: new IdSet() }
    if (this.#steps[direction].push(step) > MAX_STEPS) this.#steps[direction].shift()
    return step
  }
}

/** The text after a step has been reverted, and the number of steps below that one. */
export interface Reversal {
  readonly list: RunList
  readonly depth: number
}

function add({ inserted, deleted }: Step, edits: readonly RunEdit[]): void {
  for (const edit of edits) {
    for (const [writer, offset, text] of inserted.without(edit.removed)) deleted.add(writer, offset, text.length)
    for (const [writer, offset, text] of edit.inserted) inserted.add(writer, offset, text.length)
  }
}
