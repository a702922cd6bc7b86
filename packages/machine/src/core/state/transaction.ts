// One run of a command on the state: the drafts that it has opened, and a checksum of its writes.
import { StateError } from '../data/data.js'
import { isDate } from '../data/dates.js'
import { ArrayDraft } from './array-draft.js'
import { Checksum } from './checksum.js'
import { CollectionDraft } from './collection-drafts.js'
import { draftOf, type Draft } from './draft.js'
import { LeafDraft } from './leaf-draft.js'
import { LargeObjectDraft, SmallObjectDraft } from './object-draft.js'
import { Mark, propertiesOf } from './stored.js'

/** Numbers the transactions that forget drafts. A repeated number only causes a needless second run. */
let lastStamp = 0

export class Transaction {
  /**
   * A transaction keeps its drafts, so that an object has only one view. In a scan of a large collection, the garbage
   * collector then takes most of the time. Beyond this number, drafts of small objects are forgotten unless they are
   * written to. If a forgotten draft is needed again, the transaction fails with `needsAllDrafts`.
   */
  maxDrafts = Infinity
  /** True if the outcome is void, and the command must run again in a transaction that keeps all drafts. */
  needsAllDrafts = false
  readonly checksum = new Checksum()
  /** Values and keys that the command has overwritten or removed. They estimate the memory that it frees. */
  readonly released: unknown[] = []
  /** The estimated size of the primitive values that the command has assigned. */
  writtenBytes = 0
  readonly root: Draft
  /** Indexed by the slot in each stored object's Mark. A slot left by an earlier transaction is detected in `find`. */
  #drafts: Draft[] = []
  /** Drafts whose views are not proxies, and that must be inspected for writes. */
  readonly #untrapped: (LeafDraft | CollectionDraft)[] = []
  /** The drafts of dates and byte arrays by their views. The index is built at the first lookup. */
  #leaves: Map<object, Draft> | undefined
  #indexedLeaves = 0
  readonly #reader: string | undefined
  #isOpen = true
  /** The negative slot that marks the objects whose drafts this transaction has forgotten. */
  #stamp: number | undefined
  /** The newest forgotten draft, which a loop body is likely to need again. */
  #newest: Draft | undefined

  /** `reader` makes the transaction read-only, and names its user in error messages. */
  constructor(root: object, reader?: string) {
    this.#reader = reader
    this.root = this.#open(root, undefined, undefined)
  }

  /** Returns the same view for the same stored object throughout the transaction. */
  viewOf(stored: object, parent: Draft, key: unknown): object {
    return (this.recall(stored) ?? this.#open(stored, parent, key)).view
  }

  /** Returns the draft that the command has seen for `stored`, if any. */
  recall(stored: object): Draft | undefined {
    if (Mark.slotOf(stored) !== this.#stamp) return this.find(stored)
    if (this.#newest?.base === stored) return this.keep(this.#newest)
    this.needsAllDrafts = true
    this.close()
    throw new StateError('the command is restarted')
  }

  /** Keeps a draft for the rest of the transaction, even if it was forgotten. */
  keep(draft: Draft): Draft {
    if (this.find(draft.base) === undefined) Mark.setSlot(draft.base, this.#drafts.push(draft) - 1)
    return draft
  }

  /** Returns the kept draft of `stored`. Every dirty draft is kept. */
  find(stored: object): Draft | undefined {
    const slot = Mark.slotOf(stored)
    const draft = slot >= 0 && slot < this.#drafts.length ? this.#drafts[slot]! : undefined
    return draft?.base === stored ? draft : undefined
  }

  /** Returns the draft behind a view of this transaction, or undefined for any other object. */
  draftOf(value: object): Draft | undefined {
    if (!isDate(value) && !(value instanceof Uint8Array)) {
      const draft = draftOf(value)
      return draft?.transaction === this ? draft : undefined
    }
    while (this.#indexedLeaves < this.#untrapped.length) {
      const draft = this.#untrapped[this.#indexedLeaves++]!
      if (draft instanceof LeafDraft) (this.#leaves ??= new Map()).set(draft.view, draft)
    }
    return this.#leaves?.get(value)
  }

  checkOpen(): void {
    if (!this.#isOpen) throw new StateError('the state was used after its command had returned: keep a copy instead')
  }

  checkWritable(): void {
    this.checkOpen()
    if (this.#reader !== undefined) throw new StateError(`${this.#reader} may not change the state`)
  }

  /** Looks for writes that no proxy has seen, such as those to dates. Throws if they are not allowed. */
  detectWrites(): void {
    for (const draft of this.#untrapped) draft.detectWrite()
  }

  /** Makes the views usable again after another transaction has run on the same state. */
  resume(): void {
    this.#drafts.forEach(({ base }, slot) => Mark.setSlot(base, slot))
  }

  /** Any later use of a view throws. */
  close(): void {
    this.#isOpen = false
    this.#drafts = []
    this.#newest = undefined
  }

  #open(stored: object, parent: Draft | undefined, key: unknown): Draft {
    const draft = this.#create(stored, parent, key)
    if (this.#drafts.length < this.maxDrafts || !(draft instanceof SmallObjectDraft))
      Mark.setSlot(stored, this.#drafts.push(draft) - 1)
    else {
      Mark.setSlot(stored, (this.#stamp ??= -(lastStamp = (lastStamp % 2 ** 29) + 1)))
      this.#newest = draft
    }
    return draft
  }

  #watch(draft: LeafDraft | CollectionDraft): Draft {
    this.#untrapped.push(draft)
    return draft
  }

  #create(stored: object, parent: Draft | undefined, key: unknown): Draft {
    if (Array.isArray(stored)) return new ArrayDraft(this, stored, parent, key)
    if (stored instanceof Map || stored instanceof Set)
      return this.#watch(new CollectionDraft(this, stored, parent, key))
    if (isDate(stored) || stored instanceof Uint8Array) return this.#watch(new LeafDraft(this, stored, parent, key))
    const object = stored as Record<string, unknown>
    const properties = propertiesOf(object)
    return properties === undefined
      ? new SmallObjectDraft(this, object, parent, key)
      : new LargeObjectDraft(this, object, parent, key, properties)
  }
}
