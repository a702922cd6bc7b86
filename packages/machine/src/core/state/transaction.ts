// One run of a command on the state: the drafts that it has opened, and a checksum of its writes.
import { StateError } from '../data/data.js'
import { isDate } from '../data/dates.js'
import { ArrayDraft } from './array-draft.js'
import { Checksum } from './checksum.js'
import { CollectionDraft } from './collection-drafts.js'
import type { Draft } from './draft.js'
import { LeafDraft } from './leaf-draft.js'
import { LargeObjectDraft, SmallObjectDraft } from './object-draft.js'
import { Mark, propertiesOf } from './stored.js'

export class Transaction {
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
  readonly #reader: string | undefined
  #isOpen = true

  /** `reader` makes the transaction read-only, and names its user in error messages. */
  constructor(root: object, reader?: string) {
    this.#reader = reader
    this.root = this.#open(root, undefined, undefined)
  }

  /** Returns the same view for the same stored object throughout the transaction. */
  viewOf(stored: object, parent: Draft, key: unknown): object {
    return (this.find(stored) ?? this.#open(stored, parent, key)).view
  }

  find(stored: object): Draft | undefined {
    const slot = Mark.slotOf(stored)
    const draft = slot < this.#drafts.length ? this.#drafts[slot]! : undefined
    return draft?.base === stored ? draft : undefined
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
  }

  #open(stored: object, parent: Draft | undefined, key: unknown): Draft {
    const draft = this.#create(stored, parent, key)
    Mark.setSlot(stored, this.#drafts.push(draft) - 1)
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
