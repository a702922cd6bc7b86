// Drafts (copy-on-write views) of arrays. For a large array, the draft records `push`, `pop`, `shift` and element
// assignments without copying the array. Any other write, and every write to a small array, works on a private copy.
import { StateError } from '../data/data.js'
import { DELETED, DRAFT, draftOf, INSPECT, ProxyDraft, type Draft, type DraftOwner, type Settlement } from './draft.js'
import { EDIT } from './edit.js'
import { iterate } from './overlay.js'
import { dataProperty, elementsOf, keyOf, MAX_SMALL_ARRAY, storedArray } from './stored.js'

/**
 * The empty proxy target that all array views share (see TARGET in object-draft.ts). It is an array, so that
 * `Array.isArray` accepts the proxy.
 */
const TARGET: object = Object.assign([], {
  [INSPECT](this: unknown[]): unknown {
    return this.slice()
  },
})

/** A large array is replaced if more than this share of its elements was assigned, as by `sort`. */
const MAX_EDITED_SHARE = 1 / 64

/** The array consists of `#items[#start … #end)` with `#updated` applied, followed by `#tail`. */
export class ArrayDraft extends ProxyDraft<readonly unknown[]> {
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
    this.view = new Proxy(TARGET, this)
    transaction.reads?.addContainer(this)
  }

  get length(): number {
    this.transaction.checkOpen()
    return this.#end - this.#start + this.#tail.length
  }

  /** Returns the element that the command sees at `index`. */
  element(index: number): unknown {
    const content = this.#contentAt(index)
    const at = this.#start + index
    // If a string that the command has assigned counted as a read, the patch would search the whole array for it.
    if (typeof content === 'string' && !this.#isCopied && content !== this.#items[at]) return content
    return this.reveal(content, at)
  }

  get(_: object, name: string | symbol, receiver: unknown): unknown {
    this.transaction.checkOpen()
    if (name === 'length') return this.length
    if (name === DRAFT) return this
    const key = typeof name === 'string' ? keyOf(name) : name
    return typeof key === 'number' ? this.element(key) : Reflect.get(METHODS, key, receiver)
  }

  has(_: object, name: string | symbol): boolean {
    const key = typeof name === 'string' ? keyOf(name) : name
    return typeof key === 'number' ? this.hasElement(key) : key in Array.prototype
  }

  ownKeys(): string[] {
    const names: string[] = []
    for (let i = 0; i < this.length; i++) if (this.hasElement(i)) names.push(String(i))
    return [...names, 'length']
  }

  getOwnPropertyDescriptor(_: object, name: string | symbol): PropertyDescriptor | undefined {
    if (name === 'length') return { value: this.length, writable: true, enumerable: false, configurable: false }
    const key = typeof name === 'string' ? keyOf(name) : name
    return typeof key === 'number' && this.hasElement(key) ? dataProperty(this.element(key)) : undefined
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
    const isLarge = this.#items !== this.base && length > MAX_SMALL_ARRAY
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
    if (this.#items === this.base || index > this.length) this.#copy()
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

  /** False for a hole. */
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

/**
 * Returns an array method that calls `run` if `this` is a view of the state, and calls the built-in method otherwise.
 */
function shortcut(name: keyof unknown[], run: (draft: ArrayDraft, args: unknown[]) => unknown): PropertyDescriptor {
  const native = Array.prototype[name] as (...args: unknown[]) => unknown
  return dataProperty(function (this: unknown, ...args: unknown[]) {
    const draft = draftOf(this)
    return draft instanceof ArrayDraft ? run(draft, args) : native.apply(this, args)
  })
}

function values(draft: ArrayDraft): unknown {
  let index = 0
  return iterate(() => {
    if (index < draft.length) return { value: draft.element(index++), done: false }
    index = Infinity
    return { value: undefined, done: true }
  })
}

type Callback = (element: unknown, index: number, array: object) => unknown

/**
 * Returns a method that behaves like the built-in `name`, but reads the elements directly. Through the proxy, every
 * index would be converted to a string and back twice. `run` gets a function that passes each element and the result of
 * the caller's callback to `visit`, until `visit` returns true, and returns that element's index or -1.
 */
function scan(
  name: 'some' | 'every' | 'find' | 'findIndex' | 'forEach' | 'filter',
  run: (until: (visit: (result: unknown, element: unknown) => unknown) => number) => unknown,
): PropertyDescriptor {
  const native = Array.prototype[name] as (...args: unknown[]) => unknown
  const visitsHoles = name === 'find' || name === 'findIndex'
  return shortcut(name, (draft, args) => {
    const [callback, thisArg] = args
    if (typeof callback !== 'function') return native.apply(draft.view, args)
    return run((visit) => {
      const { length, view } = draft
      for (let i = 0; i < length; i++) {
        if (!draft.hasElement(i) && !visitsHoles) continue
        const element = draft.element(i)
        if (visit((callback as Callback).call(thisArg, element, i, view), element)) return i
      }
      return -1
    })
  })
}

const METHODS = Object.create(Array.prototype, {
  some: scan('some', (until) => until((result) => result) >= 0),
  every: scan('every', (until) => until((result) => !result) < 0),
  findIndex: scan('findIndex', (until) => until((result) => result)),
  forEach: scan('forEach', (until) => void until(() => false)),
  find: scan('find', (until) => {
    let last: unknown
    return until((result, element) => ((last = element), result)) < 0 ? undefined : last
  }),
  filter: scan('filter', (until) => {
    const kept: unknown[] = []
    until((result, element) => void (result && kept.push(element)))
    return kept
  }),
  push: shortcut('push', (draft, args) => draft.push(args)),
  pop: shortcut('pop', (draft) => draft.remove('last')),
  shift: shortcut('shift', (draft) => draft.remove('first')),
  unshift: shortcut('unshift', (draft, args) => (draft.splice([0, 0, ...args]), draft.length)),
  splice: shortcut('splice', (draft, args) => draft.splice(args)),
  values: shortcut('values', values),
  [Symbol.iterator]: shortcut('values', values),
}) as object
