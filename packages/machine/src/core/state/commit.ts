// Turns the pending writes of a finished command into a `Change`. This validates everything and modifies nothing, so it
// may throw or be interrupted.
import { copyBytes, isBuffer } from '../data/bytes.ts'
import {
  circular,
  illFormed,
  isAtom,
  isObject,
  isPlain,
  isWellFormed,
  MAX_COPY_DEPTH,
  MAX_LEAF_BYTES,
  NO_PROPERTIES,
  NoDataError,
  notAtom,
  notData,
  pathOf,
  tooDeep,
} from '../data/data.ts'
import { isDate, NativeDate } from '../data/dates.ts'
import type { Draft, Settlement } from './draft.ts'
import type { Change, Edit } from './edit.ts'
import {
  isStored,
  Mark,
  newStoredMap,
  newStoredSet,
  ObjectBuilder,
  putEntry,
  sizeOf,
  storedArray,
  storedDate,
  VALUE_BYTES,
} from './stored.ts'
import { keyOf } from './properties.ts'
import type { Reads } from './reads.ts'
import type { Transaction } from './transaction.ts'

/** How to handle an object that the new state would contain twice: copy it, or throw. */
export type AliasRule = 'copy' | 'reject'

/**
 * The maximum size of a collection. V8 throws when a Map that has had deletions grows much beyond this size, and
 * an edit must not throw.
 */
const MAX_ENTRIES = 8_000_000
/** The deepest level of the state that a command can write to. */
const MAX_WRITE_DEPTH = 600
const MAX_CHECKED_LENGTH = 64
const ALIAS = 'the object is also stored elsewhere in the state: store its id, or a copy made with structuredClone()'

const lookupGetter = (Object.prototype as { __lookupGetter__(name: string): unknown }).__lookupGetter__

export class Commit implements Change, Settlement {
  /** The root of the next state. */
  readonly root: object
  readonly edits: Edit[] = []
  /** The objects of the next state that the command has changed or moved, and the draft from which each comes. */
  readonly settled: object[] = []
  readonly origins: Draft[] = []
  /** The estimated size of the data that the command has added. */
  addedBytes: number
  readonly #aliasRule: AliasRule
  /**
   * The new objects that this commit has copied so far. They are tracked only to detect an object that is stored twice.
   */
  readonly #copied: Set<object>[] = []
  readonly #transaction: Transaction
  readonly #isStrict: boolean
  readonly #keys: unknown[] = []
  /** The objects that are being copied, outermost first. */
  readonly #ancestors: object[] = []
  /** False while `validate` runs, whose copies are not needed. */
  #keepsCopies = true

  /**
   * Throws a NoDataError for a value that cannot be stored. If `isStrict` is false, the rules of log formats before 5
   * apply, which accept getters, subclasses of built-in collections and oversized values.
   */
  constructor(transaction: Transaction, isStrict: boolean, aliasRule: AliasRule = 'copy') {
    this.#aliasRule = aliasRule
    this.#transaction = transaction
    this.#isStrict = isStrict
    transaction.detectWrites()
    this.addedBytes = transaction.writtenBytes
    this.root = this.#settle(transaction.root)
  }

  /** Throws if `state`, which is ordinary data, cannot be stored as the application's state. */
  validate(state: unknown): void {
    this.#keepsCopies = false
    this.#assigned('state', state)
    this.#keepsCopies = true
  }

  get reads(): Reads | undefined {
    return this.#transaction.reads
  }

  /** Returns true if the command has added more data than it has removed. */
  get growsState(): boolean {
    const pending = [...this.#transaction.released]
    let freed = 0
    while (freed < this.addedBytes && pending.length > 0) {
      const value = pending.pop()
      freed += sizeOf(value)
      if (!isStored(value) || value instanceof Uint8Array) continue
      for (const part of value instanceof Map || value instanceof Set ? value.entries() : Object.entries(value)) {
        if (pending.push(...part) * VALUE_BYTES > this.addedBytes) break
      }
    }
    return freed < this.addedBytes
  }

  edit(container: object, kind: number, key?: unknown, value?: unknown): void {
    this.edits.push({ container, kind, key, value })
  }

  checkSize(entries: number): void {
    if (entries > MAX_ENTRIES && this.#isStrict)
      throw new NoDataError(this.#path, `a collection can have at most ${MAX_ENTRIES} entries`)
  }

  /** Validates a new property name, Map key or Set element. */
  key<T>(key: T): T {
    if (!isAtom(key)) throw notAtom(this.#path, key)
    this.#primitive(key)
    this.addedBytes += sizeOf(key)
    return key
  }

  /**
   * Returns the value to store under `key` in the next state. `content` is either the committed value at that key or a
   * value that the command assigned.
   */
  child(key: unknown, content: unknown): unknown {
    if (!isStored(content)) return this.#assigned(key, content)
    const draft = this.#transaction.find(content)
    if (draft?.isDirty !== true) return content
    this.#keys.push(key)
    const stored = this.#settle(draft)
    this.#keys.pop()
    return stored
  }

  /**
   * Returns a read-only copy of `source` for the next state. `source` is an object that the command has created, or a
   * part of the old state that cannot be moved.
   */
  copy(source: object): object {
    if (this.#ancestors.includes(source)) throw circular(this.#path)
    if (this.#ancestors.length > MAX_COPY_DEPTH + (this.#isStrict ? 0 : 1)) throw tooDeep(this.#path)
    this.#ancestors.push(source)
    this.addedBytes += sizeOf(source)
    const stored = this.#copy(source)
    this.#ancestors.pop()
    return stored
  }

  get #path(): string {
    return pathOf('', this.#keys)
  }

  #settle(draft: Draft): object {
    if (draft.isDirty && this.#keys.length > MAX_WRITE_DEPTH) throw tooDeep(this.#path)
    const stored = draft.isDirty ? draft.settle(this) : draft.base
    this.settled.push(stored)
    this.origins.push(draft)
    return stored
  }

  #assigned(key: unknown, value: unknown): unknown {
    this.#keys.push(key)
    const stored = isObject(value) ? this.#place(value) : this.#primitive(value)
    this.#keys.pop()
    return stored
  }

  /**
   * Returns the value to store for an assigned object. A part of the old state is moved if the new state contains it
   * nowhere else. Any other object is copied.
   */
  #place(value: object): object {
    const draft = this.#transaction.draftOf(value)
    if (draft?.claim() === true) return this.#settle(draft)
    // Programs use a date like a number, as in `{ createdAt: now, updatedAt: now }`.
    if (this.#aliasRule === 'copy' || isDate(value) || this.#ancestors.includes(value)) return this.copy(value)
    // If only a descendant of this object is shared (`isSplit`), do not throw here. Copying the object
    // reaches that descendant, whose path is more useful in the message.
    if (draft === undefined ? this.#copied.some((each) => each.has(value)) : !draft.isSplit)
      throw new NoDataError(this.#path, ALIAS)
    if ((this.#copied.at(-1)?.size ?? Infinity) < MAX_ENTRIES) this.#copied.at(-1)!.add(value)
    else this.#copied.push(new Set([value]))
    return this.copy(value)
  }

  #primitive(value: unknown): unknown {
    if (typeof value === 'function' || typeof value === 'symbol') throw notData(this.#path, value)
    if (typeof value === 'string') {
      if (value.length > MAX_LEAF_BYTES / 3)
        this.#checkLength(value.length > MAX_LEAF_BYTES ? value.length : utf8Length(value))
      if (!isWellFormed(value)) throw illFormed(this.#path, value)
    }
    return value
  }

  #checkLength(length: number): void {
    if (length > MAX_LEAF_BYTES && this.#isStrict)
      throw new NoDataError(this.#path, `a string or a byte array can have at most ${MAX_LEAF_BYTES} bytes`)
  }

  /** Copies one entry of a new container. */
  #entry(key: unknown, value: unknown): unknown {
    const stored = this.#assigned(key, value)
    if (!isObject(stored)) this.addedBytes += sizeOf(stored)
    return this.#keepsCopies ? stored : undefined
  }

  #copy(source: object): object {
    if (Array.isArray(source)) {
      this.#checkClass(source, Array, source.length)
      const elements: unknown[] = []
      for (let i = 0; i < source.length; i++) if (i in source) elements[i] = this.#entry(i, source[i])
      elements.length = source.length
      return storedArray(elements)
    }
    if (source instanceof Map || source instanceof Set) {
      const isMap = source instanceof Map
      this.#checkClass(source, isMap ? Map : Set, source.size)
      const stored = isMap ? newStoredMap() : newStoredSet()
      for (const [key, value] of source.entries())
        putEntry(stored, this.key(key), this.#entry(key, isMap ? value : undefined))
      return stored
    }
    if (isDate(source)) {
      // The guard replaces the constructor that ordinary dates inherit.
      const { constructor } = NativeDate.prototype
      this.#checkClass(source, source.constructor === constructor ? constructor : NativeDate, 0)
      return storedDate(source.getTime())
    }
    if (source instanceof Uint8Array) {
      if (!isBuffer(source)) this.#checkClass(source, Uint8Array, 0)
      this.#checkLength(source.length)
      return Mark.add(copyBytes(source))
    }
    return this.#copyObject(source as Record<string, unknown>)
  }

  #copyObject(source: Record<string, unknown>): object {
    if (!isPlain(source)) throw notData(this.#path, source)
    const names = Object.keys(source)
    this.checkSize(names.length)
    if (this.#isStrict && Object.getOwnPropertySymbols(source).length > 0)
      throw new NoDataError(this.#path, 'a symbol cannot be a property name in the state')
    const builder = new ObjectBuilder(names.length, Object.getPrototypeOf(source) !== null)
    for (const name of names) {
      if (this.#isStrict && lookupGetter.call(source, name) !== undefined)
        throw new NoDataError(pathOf(this.#path, [name]), 'a getter cannot be stored: store its value or use a query')
      builder.put(this.key(name), this.#entry(name, source[name]))
    }
    return builder.finish()
  }

  /**
   * Throws if an array or a collection has extra properties, which cannot be stored. Long arrays are not checked,
   * because listing their keys would be too slow. The result of a regular expression match is accepted, and is stored
   * without `index`, `input` and `groups`.
   */
  #checkProperties(source: object): void {
    if (
      source instanceof Uint8Array ||
      (Array.isArray(source) && (source.length > MAX_CHECKED_LENGTH || 'input' in source))
    )
      return
    const name = Object.keys(source).at(-1)
    if (name === undefined || (Array.isArray(source) && typeof keyOf(name) === 'number')) return
    throw new NoDataError(pathOf(this.#path, [name]), NO_PROPERTIES)
  }

  /**
   * Validates the class, size and properties of a built-in object. An instance of a subclass is rejected, because its
   * copy would silently lose the subclass's methods.
   */
  #checkClass(source: object, expected: { name: string }, size: number): void {
    if (this.#isStrict && source.constructor !== expected) throw notData(this.#path, source)
    this.checkSize(size)
    if (this.#isStrict) this.#checkProperties(source)
  }
}

function utf8Length(text: string): number {
  let bytes = text.length
  for (let i = 0; i < text.length && bytes <= MAX_LEAF_BYTES; i++) {
    const unit = text.charCodeAt(i)
    if (unit >= 0x80) bytes += unit < 0x800 || (unit & 0xf800) === 0xd800 ? 1 : 2
  }
  return bytes
}
