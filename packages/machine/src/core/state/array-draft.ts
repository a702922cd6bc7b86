// Drafts (copy-on-write views) of arrays. For a large array, the draft records `push`, `pop`, `shift` and element
// assignments without copying the array. Any other write, and every write to a small array, works on a private copy.
import { StateError } from '../data/data.ts'
import {
  ARRAY_TARGET,
  describeProperty,
  getProperty,
  hasProperty,
  propertyNames,
  READING_METHODS,
  shortcut,
  type Elements,
} from './array-reads.ts'
import { DELETED, DRAFT, ProxyDraft, type Draft, type DraftOwner, type Settlement } from './draft.ts'
import { EDIT } from './edit.ts'
import { keyOf } from './properties.ts'
import { isTinyArray } from './reads.ts'
import { elementsOf, MAX_SMALL_ARRAY, storedArray } from './stored.ts'

/** A large array is replaced if more than this share of its elements was assigned, as by `sort`. */
const MAX_EDITED_SHARE = 1 / 64

/** The array consists of `#items[#start … #end)` with `#updated` applied, followed by `#tail`. */
export class ArrayDraft extends ProxyDraft<readonly unknown[]> implements Elements {
  readonly #items: unknown[]
  #start = 0
  #end: number
  /** Assigned values by their index in `#items`. */
  #updated: Map<number, unknown> | undefined
  #tail: unknown[] = []
  /** True once all elements have been copied into `#tail`. */
  #isCopied = false

  constructor(transaction: DraftOwner, base: readonly unknown[], parent: Draft | undefined, key: unknown) {
    super(transaction, base, parent, key)
    this.#items = elementsOf(base)
    this.#end = this.#items.length
    this.view = new Proxy(ARRAY_TARGET, this)
    if (!this.isTiny) transaction.reads?.addContainer(this)
  }

  /** Whether the committed array is so short that a patch gains nothing by referring to it. */
  get isTiny(): boolean {
    return isTinyArray(this.#items)
  }

  get length(): number {
    this.transaction.checkOpen()
    return this.#end - this.#start + this.#tail.length
  }

  element(index: number): unknown {
    const at = this.#start + index
    if (at < this.#end && this.#updated === undefined) return this.revealCommitted(this.#items[at], at)
    const content = this.#contentAt(index)
    // If a string that the command has assigned counted as a read, the patch would search the whole array for it.
    if (typeof content === 'string' && !this.#isCopied && content !== this.#items[at]) return content
    return this.reveal(content, at)
  }

  get(_: object, name: string | symbol, receiver: unknown): unknown {
    this.transaction.checkOpen()
    return name === DRAFT ? this : getProperty(this, name, receiver, METHODS)
  }

  has(_: object, name: string | symbol): boolean {
    return hasProperty(this, name)
  }

  ownKeys(): string[] {
    return propertyNames(this)
  }

  getOwnPropertyDescriptor(_: object, name: string | symbol): PropertyDescriptor | undefined {
    return describeProperty(this, name)
  }

  deleteProperty(_: object, name: string | symbol): boolean {
    const key = typeof name === 'string' ? keyOf(name) : name
    if (typeof key !== 'number') return name !== 'length'
    this.willWrite(DELETED)
    this.release(this.#contentAt(key))
    return delete this.#copy()[key]
  }

  push(values: readonly unknown[]): number {
    for (const value of values) {
      this.willWrite(value)
      this.#tail.push(value)
    }
    return this.length
  }

  /** Removes the first or the last element and returns it. */
  remove(end: 'first' | 'last'): unknown {
    this.willWrite(DELETED)
    if (this.length === 0) return undefined
    const index = end === 'first' ? 0 : this.length - 1
    const element = this.element(index)
    this.release(this.#contentAt(index))
    if (end === 'last' && this.#tail.length > 0) this.#tail.pop()
    else if (this.#start === this.#end) this.#tail.shift()
    else {
      const at = end === 'first' ? this.#start++ : --this.#end
      this.#updated?.delete(at)
    }
    return element
  }

  /**
   * Runs the built-in `splice` on the private copy, which is much faster than moving each element through the proxy.
   */
  splice(args: readonly unknown[]): unknown[] {
    this.willWrite(DELETED)
    for (const value of args.slice(2)) this.willWrite(value)
    const removed = this.#copy().splice(...(args as [number, number]))
    return removed.map((content, i) => {
      const element = this.reveal(content, i)
      this.release(content)
      return element
    })
  }

  settle(commit: Settlement): object {
    const { length } = this
    commit.checkSize(length)
    const isLarge = this.#items.length > MAX_SMALL_ARRAY && length > MAX_SMALL_ARRAY
    // The patch of a copy names moved elements in runs, whereas each edit in place has a size of its own.
    const isRewritten = (this.#updated?.size ?? 0) > MAX_EDITED_SHARE * length
    if (isLarge && !this.#isCopied && !isRewritten) return this.#settleInPlace(commit)
    const elements = this.#copy().slice()
    for (let i = 0; i < length; i++) {
      const content = elements[i]
      if (content !== undefined && typeof content !== 'number') elements[i] = commit.child(i, content)
    }
    return storedArray(elements)
  }

  protected write(name: string, value: unknown): void {
    if (name === 'length') return this.#setLength(value as number)
    const index = keyOf(name)
    if (typeof index !== 'number') throw new StateError(`${name}: an array in the state can only have elements`)
    if (index === this.length) return void this.push([value])
    this.willWrite(value)
    this.release(this.#contentAt(index))
    if (this.#items.length <= MAX_SMALL_ARRAY || index > this.length) this.#copy()
    const inItems = this.#end - this.#start
    if (index >= inItems) this.#tail[index - inItems] = value
    else (this.#updated ??= new Map()).set(this.#start + index, value)
  }

  #setLength(length: number): void {
    this.willWrite(DELETED)
    if (length === this.length) return
    const copy = this.#copy()
    const removed = copy.slice(length)
    // Throws the usual RangeError for an invalid length.
    copy.length = length
    removed.forEach((content) => this.release(content))
  }

  #settleInPlace(commit: Settlement): object {
    const items = this.#items
    const [start, end] = [this.#start, this.#end]
    const put = (index: number, stored: unknown): void => commit.edit(this.base, EDIT.put, index, stored)
    for (const { key, base } of this.changedChildren) {
      const stored = commit.child((key as number) - start, base)
      if (stored !== base) put(key as number, stored)
    }
    for (const [index, value] of this.#updated ?? []) put(index, commit.child(index - start, value))
    if (end < items.length) commit.edit(this.base, EDIT.truncate, end)
    if (start > 0) commit.edit(this.base, EDIT.shift, end - start)
    this.#tail.forEach((value, i) => put(end - start + i, commit.child(end - start + i, value)))
    return this.base
  }

  #contentAt(index: number): unknown {
    const at = this.#start + index
    if (at >= this.#end) return this.#tail[at - this.#end]
    return this.#updated?.has(at) === true ? this.#updated.get(at) : this.#items[at]
  }

  hasElement(index: number): boolean {
    this.transaction.checkOpen()
    const at = this.#start + index
    return at >= this.#end ? at - this.#end in this.#tail : at in this.#items || this.#updated?.has(at) === true
  }

  #copy(): unknown[] {
    if (this.#isCopied) return this.#tail
    const copy = this.#items.slice(this.#start, this.#end)
    for (const [index, value] of this.#updated ?? []) copy[index - this.#start] = value
    for (const value of this.#tail) copy.push(value)
    this.#start = this.#end = 0
    this.#updated = undefined
    this.#isCopied = true
    return (this.#tail = copy)
  }
}

const writing = (name: keyof unknown[], run: (draft: ArrayDraft, args: unknown[]) => unknown): PropertyDescriptor =>
  shortcut(name, run, (_, array) => array instanceof ArrayDraft)

const METHODS = Object.create(READING_METHODS, {
  push: writing('push', (draft, args) => draft.push(args)),
  pop: writing('pop', (draft) => draft.remove('last')),
  shift: writing('shift', (draft) => draft.remove('first')),
  unshift: writing('unshift', (draft, args) => (draft.splice([0, 0, ...args]), draft.length)),
  splice: writing('splice', (draft, args) => draft.splice(args)),
}) as object
