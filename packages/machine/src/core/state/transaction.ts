// A transaction is one run of a command on the state. It holds the drafts (copy-on-write views) of the objects that the
// command has accessed.
import { isPlain, StateError } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import { ArrayDraft } from './array-draft.ts'
import { CollectionDraft } from './collection-drafts.ts'
import { draftOf, type Draft } from './draft.ts'
import { LeafDraft } from './leaf-draft.ts'
import { LargeObjectDraft, SmallObjectDraft, type Properties } from './object-draft.ts'
import { Reads } from './reads.ts'
import { contentsOfObject, isRecord, Mark, slotIn } from './stored.ts'

/**
 * A counter that gives each transaction its own marker for the drafts that it drops. If the counter wraps around and
 * repeats a marker, a command at worst runs a second time.
 */
let lastStamp = 0
/** The number of dropped drafts that can still be recalled. The body of a loop often reads an object several times. */
const RECENT_DRAFTS = 32

/** Whether a draft holds nothing but references until it is written to, so that it may be dropped. */
const isCheap = (draft: Draft): boolean =>
  draft instanceof SmallObjectDraft || (draft instanceof ArrayDraft && draft.isTiny)

export class Transaction {
  /**
   * The number of drafts (copy-on-write views) that the transaction keeps before it starts dropping unmodified drafts
   * of small objects and tiny arrays. Keeping drafts ensures that each object has only one view, but in a scan of a large collection it
   * makes garbage collection take most of the time. If the command needs a dropped draft again, the transaction fails
   * and sets `needsAllDrafts`.
   */
  maxDrafts = Infinity
  /**
   * True if the outcome must be discarded, and the command must run again in a transaction that keeps all its drafts.
   */
  needsAllDrafts = false
  /** The transaction fails and sets `isTooWide` if it needs more drafts than this. */
  draftLimit = Infinity
  isTooWide = false
  /**
   * The values and keys that the command has overwritten or removed, used to estimate how much memory the command
   * frees.
   */
  readonly released: unknown[] = []
  /** The estimated size of the primitive values that the command has assigned. */
  writtenBytes = 0
  /** Undefined in a read-only transaction. */
  readonly reads: Reads | undefined
  readonly root: Draft
  /**
   * The kept drafts. Each committed object records its draft's index in its Mark. `find` detects an outdated index from
   * an earlier transaction.
   */
  #drafts: Draft[] = []
  /** Drafts whose views are not proxies, and that must be inspected for writes. */
  readonly #untrapped: (LeafDraft | CollectionDraft)[] = []
  /** The drafts of dates and byte arrays by their views. The index is built at the first lookup. */
  #leaves: Map<object, Draft> | undefined
  #indexedLeaves = 0
  readonly #reader: string | undefined
  #isOpen = true
  /** The negative number that this transaction writes into an object's Mark when it drops the object's draft. */
  #stamp: number | undefined
  /** The drafts that were dropped last, in a ring, and the number of drafts that have entered it. */
  #recent: Draft[] = []
  #recentCount = 0

  /**
   * If `reader` is given, the transaction is read-only, and error messages use `reader` as the name of the code that
   * tried to write.
   */
  constructor(root: object, reader?: string) {
    this.#reader = reader
    this.reads = reader === undefined ? new Reads() : undefined
    this.root = this.#open(root, Mark.of(root), undefined, undefined)
  }

  /** Returns the same view for the same stored object throughout the transaction. */
  viewOf(stored: object, parent: Draft, key: unknown): object {
    const mark = Mark.of(stored)
    return (this.recall(stored, mark) ?? this.#open(stored, mark, parent, key)).view
  }

  /**
   * Returns the existing draft of the committed object `stored`, if any. Throws to restart the command if that draft
   * was dropped and cannot be recovered.
   */
  recall(stored: object, mark = Mark.of(stored)): Draft | undefined {
    const slot = slotIn(mark)
    return slot === this.#stamp ? this.#recallDropped(stored) : this.#keptAt(slot, stored)
  }

  #recallDropped(stored: object): Draft {
    for (let age = 1; age <= this.#recent.length; age++) {
      const draft = this.#recent[(this.#recentCount - age) % RECENT_DRAFTS]!
      if (draft.base !== stored) continue
      // An object that every round of a loop reads must not leave the ring.
      if (age > RECENT_DRAFTS / 2) this.#addRecent(draft)
      return draft
    }
    this.needsAllDrafts = true
    this.close()
    throw new StateError('the command is restarted')
  }

  /** Keeps a draft for the rest of the transaction, even if the draft was dropped earlier. */
  keep(draft: Draft): Draft {
    if (this.find(draft.base) === undefined) Mark.setSlot(draft.base, this.#drafts.push(draft) - 1)
    return draft
  }

  /**
   * Returns the draft that the transaction has kept for the committed object `stored`, if any. The draft of a modified
   * object is always kept.
   */
  find(stored: object): Draft | undefined {
    return this.#keptAt(slotIn(Mark.of(stored)), stored)
  }

  /** Returns the Draft that backs `value` if `value` is one of this transaction's views, and otherwise undefined. */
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

  get hasDroppedDrafts(): boolean {
    return this.#stamp !== undefined
  }

  checkOpen(): void {
    if (!this.#isOpen) throw new StateError('the state was used after its command had returned: keep a copy instead')
  }

  checkWritable(): void {
    this.checkOpen()
    if (this.#reader !== undefined) throw new StateError(`${this.#reader} may not change the state`)
  }

  /** Detects writes that no proxy could intercept, such as changes to a date. Throws if such a write is not allowed. */
  detectWrites(): void {
    for (const draft of this.#untrapped) draft.detectWrite()
  }

  /** Throws if a write has bypassed the methods of a Map's or a Set's view. */
  detectBypasses(): void {
    for (const draft of this.#untrapped) if (draft instanceof CollectionDraft) draft.detectBypass()
  }

  /** Makes the views usable again after another transaction has run on the same state. */
  resume(): void {
    this.#drafts.forEach(({ base }, slot) => Mark.setSlot(base, slot))
  }

  /** Ends the transaction. Any later use of one of its views throws. */
  close(): void {
    this.#isOpen = false
    this.#drafts = []
    this.#recent = []
    this.#recentCount = 0
  }

  #keptAt(slot: number, stored: object): Draft | undefined {
    const draft = slot >= 0 && slot < this.#drafts.length ? this.#drafts[slot]! : undefined
    return draft?.base === stored ? draft : undefined
  }

  #addRecent(draft: Draft): void {
    this.#recent[this.#recentCount++ % RECENT_DRAFTS] = draft
  }

  #open(stored: object, mark: number, parent: Draft | undefined, key: unknown): Draft {
    if (this.#drafts.length >= this.draftLimit) {
      this.isTooWide = true
      this.close()
      throw new StateError('the command is restarted')
    }
    const draft = isRecord(mark)
      ? new SmallObjectDraft(this, stored as Properties, parent, key, stored as Properties)
      : this.#create(stored, parent, key)
    if (this.#drafts.length < this.maxDrafts || !(isRecord(mark) || isCheap(draft)))
      Mark.setSlot(stored, this.#drafts.push(draft) - 1, mark)
    else {
      Mark.setSlot(stored, (this.#stamp ??= -(lastStamp = (lastStamp % 2 ** 29) + 1)), mark)
      this.#addRecent(draft)
    }
    return draft
  }

  #watch(draft: LeafDraft | CollectionDraft): Draft {
    this.#untrapped.push(draft)
    return draft
  }

  #create(stored: object, parent: Draft | undefined, key: unknown): Draft {
    if (!isPlain(stored)) {
      if (Array.isArray(stored)) return new ArrayDraft(this, stored, parent, key)
      if (stored instanceof Map || stored instanceof Set)
        return this.#watch(new CollectionDraft(this, stored, parent, key))
      return this.#watch(new LeafDraft(this, stored as Date | Uint8Array, parent, key))
    }
    const object = stored as Properties
    const contents = contentsOfObject(object)
    return contents !== object && contents instanceof Map
      ? new LargeObjectDraft(this, object, parent, key, contents)
      : new SmallObjectDraft(this, object, parent, key, contents as typeof object)
  }
}
