// Pending changes to a Map, a Set or a large object. Every operation takes constant time and keeps JavaScript's
// insertion order, including for iterators that are in use while entries are added and deleted.
import { DELETED, type Draft, type Settlement } from './draft.ts'
import { EDIT } from './edit.ts'
import { storedValueAt, storedValuesOf } from './stored.ts'

export type Collection = Map<unknown, unknown> | Set<unknown>

export class Overlay {
  readonly #owner: Draft
  readonly #base: Collection
  /** New values for keys that the committed collection already has. These keys keep their positions. */
  #updated: Map<unknown, unknown> | undefined
  /** Keys that were deleted from the base. They may appear again in `#appended`. */
  #deleted: Set<unknown> | undefined
  /** New entries, which come after the entries of the committed collection in iteration order. */
  #appended: Map<unknown, unknown> | undefined
  #isCleared = false

  constructor(owner: Draft, base: Collection) {
    this.#owner = owner
    this.#base = base
  }

  get size(): number {
    this.#owner.transaction.checkOpen()
    return (this.#isCleared ? 0 : this.#base.size - (this.#deleted?.size ?? 0)) + (this.#appended?.size ?? 0)
  }

  has(key: unknown): boolean {
    this.#owner.transaction.checkOpen()
    return this.#isInBase(key) || this.#appended?.has(key) === true
  }

  get(key: unknown): unknown {
    this.#owner.transaction.checkOpen()
    return this.#owner.reveal(this.contentAt(key), key)
  }

  /** Returns the value under `key` as it is, without wrapping it in a copy-on-write view. */
  contentAt(key: unknown): unknown {
    if (this.#isDeleted(key) || this.#appended?.has(key) === true) return this.#appended?.get(key)
    if (this.#updated?.has(key) === true) return this.#updated.get(key)
    return this.#base instanceof Map ? storedValueAt(this.#base, key) : undefined
  }

  set(key: unknown, value: unknown): void {
    const owner = this.#owner
    owner.willWrite(value)
    if (!this.#isInBase(key)) return void (this.#appended ??= new Map()).set(key, value)
    owner.release(this.contentAt(key))
    ;(this.#updated ??= new Map()).set(key, value)
  }

  delete(key: unknown): boolean {
    const owner = this.#owner
    owner.transaction.checkWritable()
    if (!this.has(key)) return false
    owner.willWrite(DELETED)
    if (this.#appended?.delete(key) === true) return true
    owner.release(this.contentAt(key))
    owner.release(key)
    this.#updated?.delete(key)
    ;(this.#deleted ??= new Set()).add(key)
    return true
  }

  clear(): void {
    this.#owner.willWrite(DELETED)
    if (!this.#isCleared) this.#owner.releaseAll()
    this.#isCleared = true
    this.#updated = this.#deleted = undefined
    this.#appended?.clear()
  }

  /** Returns a function that yields the next key, value or entry on each call. */
  cursor(kind: 'keys' | 'values' | 'entries'): () => IteratorResult<unknown, undefined> {
    const owner = this.#owner
    const keys = this.#base.keys()
    const values = kind !== 'keys' && this.#base instanceof Map ? storedValuesOf(this.#base) : undefined
    let appended: Iterator<unknown, undefined> | undefined
    const { reads } = owner.transaction
    // The order in which a large object holds its properties can differ between replicas.
    const hasPositions = owner.base === this.#base
    let position = -1
    reads?.addContainer(owner)
    return () => {
      owner.transaction.checkOpen()
      while (appended === undefined) {
        const { done, value: key } = keys.next()
        if (done === true || this.#isCleared) {
          appended = (this.#appended ?? NO_ENTRIES)[kind]()
          break
        }
        const stored: unknown = values?.next().value
        position++
        if (this.#deleted?.has(key) === true) continue
        if (typeof key === 'string' && hasPositions) reads?.addSequence(key, owner, position, true)
        if (kind === 'keys') return { value: key, done: false }
        const value = this.#updated?.has(key) === true ? this.#updated.get(key) : owner.revealCommitted(stored, key)
        return { value: kind === 'values' ? value : [key, value], done: false }
      }
      return appended.next()
    }
  }

  /**
   * Schedules the pending changes as in-place updates of the committed collection. `children` are the drafts of the
   * collection's values that the command has modified.
   */
  settle(commit: Settlement, children: readonly Draft[]): void {
    const { base } = this.#owner
    const put = (key: unknown, value: unknown): void => commit.edit(base, EDIT.put, key, value)
    commit.checkSize(this.size)
    if (this.#isCleared) commit.edit(base, EDIT.clear)
    else
      for (const child of children) {
        const stored = commit.child(child.key, child.base)
        if (stored !== child.base) put(child.key, stored)
      }
    for (const key of this.#deleted ?? []) commit.edit(base, EDIT.delete, key)
    for (const [key, value] of this.#updated ?? []) put(key, commit.child(key, value))
    for (const [key, value] of this.#appended ?? []) put(commit.key(key), commit.child(key, value))
  }

  #isDeleted(key: unknown): boolean {
    return this.#isCleared || this.#deleted?.has(key) === true
  }

  #isInBase(key: unknown): boolean {
    return !this.#isDeleted(key) && this.#base.has(key)
  }
}

const NO_ENTRIES: ReadonlyMap<unknown, unknown> = new Map()
