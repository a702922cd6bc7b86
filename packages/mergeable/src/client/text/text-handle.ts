// One shared text of a working copy, as an editor uses it.
import { type CopyPorts, inContext } from '../ports.ts'
import { indexOfAnchor, parsePosition, positionAt } from '../../editing/positions.ts'
import type { Direction, Reversal } from '../../editing/text-history.ts'
import type { Stamps } from '../../merge-type.ts'
import { checkedSplice, withSplices } from '../../text/run-editor.ts'
import { isLowSurrogate, type RunList } from '../../text/run-list.ts'
import { refuseOptions, CopiesError } from '../copies-error.ts'
import type { OwnChange, TextChange, TextSplice, TextTracker } from './text-tracker.ts'

/** Options of an edit of a shared text. */
export interface TextEditOptions {
  /** Adds the edit to the previous edit's undo step, so that a typed word can be undone at once. */
  readonly join?: boolean | undefined
}

/** The services that a handle needs from its copy. */
interface TextHost {
  readonly stamps: Stamps
  readonly ports: CopyPorts
  write(list: RunList, change: OwnChange): void
  close(): void
}

/**
 * A `sharedText` in a working copy, with what an editor needs: change events, stable positions, and undo. Indexes and
 * lengths count UTF-16 code units. `Copy.text` returns it.
 */
export class TextHandle {
  readonly #text: TextTracker
  #host: TextHost | undefined

  /**
   * Handles are created by `Copy.text`.
   * @internal
   */
  constructor(text: TextTracker, host: TextHost) {
    this.#text = text
    this.#host = host
  }

  /** The text with all local edits. Each read builds the string anew. */
  get value(): string {
    return this.#list.slice(0, Infinity)
  }

  /** The length of `value`. */
  get length(): number {
    return this.#list.length
  }

  /** Replaces the `length` characters at index `at` with `text`, as one edit of the copy. */
  splice(at: number, length: number, text: string, options?: TextEditOptions): void {
    this.edit([{ at, length, text }], options)
  }

  /**
   * Applies several splices as one edit. Their indexes refer to the text before the edit, and they must not overlap.
   * Unlike a draft's `splice`, it never moves a splice to a grapheme boundary, so the result is what a string would give.
   */
  edit(splices: readonly TextSplice[], { join = false, ...unknown }: TextEditOptions = {}): void {
    refuseOptions(unknown)
    const list = this.#list
    if (!Array.isArray(splices)) throw invalid('edit: the splices must be an array of { at, length, text }')
    const ordered = (splices as readonly TextSplice[])
      .map(({ at, length, text }) => checkedSplice(list.length, at, length, text))
      .filter(({ from, to, text }) => from < to || text !== '')
      .sort((a, b) => a.from - b.from || a.to - b.to)
    for (const [i, { from, to }] of ordered.entries()) {
      if (from < (ordered[i - 1]?.to ?? 0)) throw invalid(`edit: the splice at ${from} overlaps another one`)
      for (const at of [from, to])
        if (at < list.length && isLowSurrogate(list.charCodeAt(at)))
          throw invalid(`edit: index ${at} is inside a surrogate pair`)
    }
    if (ordered.length > 0) this.#host!.write(withSplices(list, ordered, this.#host!.stamps), { cause: 'edit', join })
  }

  /**
   * Calls `listener` for every later change of the text, in order, and returns a function that ends the calls. An edit,
   * undo or redo is reported before its call returns, and any other change in a microtask. An error of a listener
   * becomes an unhandled rejection.
   */
  onChange(listener: (change: TextChange) => void): () => void {
    if (typeof listener !== 'function') throw invalid('onChange: the listener must be a function')
    const { subscriptions } = this.#opened
    const subscription = { listener: inContext(this.#host!.ports, listener) }
    subscriptions.add(subscription)
    return () => void subscriptions.delete(subscription)
  }

  /**
   * Returns a position that stays at `index` while the text around it changes. It is an opaque string that can be stored,
   * and that `indexOf` resolves on any device. Text that is inserted exactly there goes before a position that is
   * attached to the `next` character, and after one that is attached to the `previous` character.
   */
  positionAt(index: number, attachTo: 'next' | 'previous' = 'next'): string {
    const list = this.#list
    if (!Number.isInteger(index) || index < 0 || index > list.length)
      throw invalid(`positionAt: index ${index} is not between 0 and ${list.length}`)
    if (attachTo !== 'next' && attachTo !== 'previous')
      throw invalid(`positionAt: a position is attached to 'next' or 'previous', not to ${String(attachTo)}`)
    return positionAt(list, index, attachTo === 'next')
  }

  /**
   * Returns the present index of a position. If its character was deleted, that is where the character was.
   *
   * A handle that was opened after the deletion can return an earlier index. After a migration has rewritten the text,
   * positions in the old text resolve to 0.
   */
  indexOf(position: string): number {
    const anchor = parsePosition(position)
    if (anchor === undefined) throw invalid('indexOf: the argument must be a string that positionAt has returned')
    return indexOfAnchor(this.#list, this.#text.tombstones, anchor)
  }

  /** Whether `undo` would change the text. */
  get canUndo(): boolean {
    return this.#reverted('undo') !== undefined
  }

  /** Whether `redo` would change the text. */
  get canRedo(): boolean {
    return this.#reverted('redo') !== undefined
  }

  /**
   * Reverts this copy's latest edit of the text, whether or not it has been synced, and leaves the edits of others alone.
   * It skips edits of which nothing is left, and returns false if there is nothing to undo. The history begins when the
   * handle is opened, and has up to 1,000 steps.
   */
  undo(): boolean {
    return this.#revert('undo')
  }

  /** Reverts the latest `undo`, unless the text was edited here since. Returns false if there is nothing to redo. */
  redo(): boolean {
    return this.#revert('redo')
  }

  /** Ends all listeners and frees the history. The handle then throws, and `Copy.text` returns a new one. */
  close(): void {
    this.#host?.close()
    this.#host = undefined
    this.#text.subscriptions.clear()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  get #opened(): TextTracker {
    if (this.#host === undefined) throw new CopiesError('CLOSED', 'the handle of the text is closed')
    return this.#text
  }

  get #list(): RunList {
    return this.#opened.list
  }

  /** Restoring characters must not bring back a map key or list element that has been deleted. */
  #reverted(direction: Direction): Reversal | undefined {
    const { exists, history, list } = this.#opened
    return exists ? history.reverted(direction, list) : undefined
  }

  #revert(cause: Direction): boolean {
    const reversal = this.#reverted(cause)
    if (reversal !== undefined) this.#host!.write(reversal.list, { cause, reversal })
    return reversal !== undefined
  }
}

function invalid(message: string): CopiesError {
  return new CopiesError('INVALID_ARGUMENT', message)
}
