// Follows one shared text of a working copy from version to version. It keeps the text's tombstones and undo history up
// to date, and reports each change to the listeners.
import { editsBetween, lengthOf } from '../../editing/run-edits.ts'
import { type Direction, type Reversal, TextHistory } from '../../editing/text-history.ts'
import { Tombstones } from '../../editing/tombstones.ts'
import { RunList } from '../../text/run-list.ts'

/** Replaces the `length` characters at index `at` with `text`. Indexes and lengths count UTF-16 code units. */
export interface TextSplice {
  readonly at: number
  readonly length: number
  readonly text: string
}

/** A change of a shared text. */
export interface TextChange {
  /**
   * The splices that lead to the new text, the last one in the text first. Each index is therefore valid both in the
   * old text and while the splices are applied one after another.
   */
  readonly splices: readonly TextSplice[]
  /**
   * `edit` for an edit through the handle or through `Copy.edit`, and `undo` or `redo` for those methods of the handle.
   * Everything else is `other`: a sync, a pull, a transaction, `resolve`, `discard` and `Copy.undo`.
   */
  readonly cause: 'edit' | 'undo' | 'redo' | 'other'
}

/** Describes a change that the undo history records. */
export type OwnChange =
  { readonly cause: 'edit'; readonly join: boolean } | { readonly cause: Direction; readonly reversal: Reversal }

interface Subscription {
  readonly listener: (change: TextChange) => void
}

export class TextTracker {
  readonly tombstones = new Tombstones()
  readonly history = new TextHistory(this.tombstones)
  readonly subscriptions = new Set<Subscription>()
  list: RunList
  /** False while a map key, list element or option on the path to the text is missing. The text is then empty. */
  exists: boolean
  /** The changes that wait for delivery, each with the subscriptions that existed when it was made. */
  readonly #queue: { readonly change: TextChange; readonly to: readonly Subscription[] }[] = []
  #isDelivering = false

  constructor(list: RunList | undefined) {
    this.list = list ?? RunList.EMPTY
    this.exists = list !== undefined
  }

  /** Moves to the next version. It calls no listener, because the copy may be in the middle of a sync. */
  follow(next: RunList | undefined, own: OwnChange | undefined): void {
    const before = this.list
    this.list = next ?? RunList.EMPTY
    this.exists = next !== undefined
    const edits = before === this.list ? [] : editsBetween(before, this.list)
    if (edits.length === 0) return
    this.tombstones.record(edits, own !== undefined, own?.cause !== 'edit')
    if (own?.cause === 'edit') this.history.edited(edits, own.join)
    else if (own !== undefined) this.history.record(own.cause, own.reversal, edits)
    if (this.tombstones.isFull) this.tombstones.keepOnly(this.history.restorable)
    if (this.subscriptions.size === 0) return
    const splices = edits.map(({ at, removed, inserted }) => ({
      at,
      length: lengthOf(removed),
      text: inserted.map((run) => run[2]).join(''),
    }))
    this.#queue.push({ change: { splices, cause: own?.cause ?? 'other' }, to: [...this.subscriptions] })
    if (own === undefined) void Promise.resolve().then(() => this.deliver())
  }

  /** Calls the listeners for the waiting changes, in order. A change that a listener makes waits for its turn. */
  deliver(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    for (const { change, to } of this.#queue) {
      for (const subscription of to) {
        try {
          if (this.subscriptions.has(subscription)) subscription.listener(change)
        } catch (error) {
          // The edit has been made, and the other listeners need it. Report the error as an unhandled rejection.
          void Promise.reject(error)
        }
      }
    }
    this.#queue.length = 0
    this.#isDelivering = false
  }
}
