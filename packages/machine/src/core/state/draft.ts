// A draft is a copy-on-write view of one object of the committed state. It collects a command's writes and never
// modifies the committed object, so the command can be abandoned at any instruction without a rollback.
import { isObject, StateError } from '../data/data.ts'
import type { Reads } from './reads.ts'
import { isStored, Mark, sizeOf } from './stored.ts'

/** The property through which a view (the object that a command sees) exposes its Draft. */
export const DRAFT = Symbol('draft')
/** Node.js calls this method to print a value, as in `console.log(state)`. */
export const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** Passed to `willWrite` in place of a value when something is removed. */
export const DELETED = '\0deleted'

/** The draft or one of its descendants was written to. */
const DIRTY = 1
/** Flag: the command has removed the object from its original position in its parent. */
const DETACHED = 2
/** Flag: the committed object already has a position in the new state, so any further position needs a copy. */
const CLAIMED = 4
/**
 * A descendant was moved to another position, so the stored object can no longer be moved as a whole and must be
 * copied.
 */
const SPLIT = 8
/** The draft is a collection that was cleared, which detaches all its children. */
const CLEARED = 16

/** The methods of a `Transaction` that its drafts use. */
export interface DraftOwner {
  readonly released: unknown[]
  readonly reads: Reads | undefined
  writtenBytes: number
  viewOf(stored: object, parent: Draft, key: unknown): object
  recall(stored: object): Draft | undefined
  keep(draft: Draft): Draft
  checkOpen(): void
  checkWritable(): void
}

/** The methods of a `Commit` with which a draft turns its writes into the next state. */
export interface Settlement {
  edit(container: object, kind: number, key?: unknown, value?: unknown): void
  checkSize(entries: number): void
  key<T>(key: T): T
  child(key: unknown, content: unknown): unknown
  copy(source: object): object
}

/** Returns the Draft that backs `value` if `value` is a view of the state, and otherwise undefined. */
export function draftOf(value: unknown): Draft | undefined {
  if (!isObject(value)) return undefined
  const draft = (value as { [DRAFT]?: Draft })[DRAFT]
  return draft?.view === value ? draft : undefined
}

/**
 * The pending changes to one committed object. Each slot (a property, element or entry) holds either its original
 * committed value or exactly the value that the command assigned, which may itself be a view of the state. An assigned
 * object therefore keeps its identity for the rest of the command.
 */
export abstract class Draft<Base extends object = object> {
  // The fields are assigned in the constructor only: field initializers in a shared base class are slow in V8.
  declare readonly transaction: DraftOwner
  declare readonly base: Base
  declare readonly parent: Draft | undefined
  /** The original position of `base` in the parent. */
  declare readonly key: unknown
  /** The object that the command sees. */
  declare view: object
  declare private flags: number
  declare private dirtyChildren: Draft[] | undefined

  constructor(transaction: DraftOwner, base: Base, parent: Draft | undefined, key: unknown) {
    this.transaction = transaction
    this.base = base
    this.parent = parent
    this.key = key
    this.view = base
    this.flags = parent === undefined ? CLAIMED : 0
    this.dirtyChildren = undefined
  }

  /**
   * Returns the value that the next state stores for this modified object, and schedules any in-place updates on
   * `commit`.
   */
  abstract settle(commit: Settlement): object

  get isDirty(): boolean {
    return (this.flags & DIRTY) !== 0
  }

  /** The drafts of modified children that are still at their original positions. */
  protected get changedChildren(): readonly Draft[] {
    return this.dirtyChildren?.filter((child) => (child.flags & DETACHED) === 0) ?? []
  }

  /**
   * Returns the value that the command sees for a property, element or entry: a view if `content` is a committed
   * object, and otherwise `content` itself.
   */
  reveal(content: unknown, key: unknown): unknown {
    return isObject(content) && !Mark.has(content) ? content : this.revealCommitted(content, key)
  }

  /** Like `reveal`, and faster, for content that the command cannot have assigned. */
  revealCommitted(content: unknown, key: unknown): unknown {
    if (isObject(content)) return this.transaction.viewOf(content, this, key)
    if (typeof content === 'string') this.transaction.reads?.addSequence(content, this, key)
    return content
  }

  /** Must be called before every write. */
  willWrite(value: unknown): void {
    const { transaction } = this
    transaction.checkWritable()
    if (isStored(value)) throw new StateError('a value that a query has read cannot be assigned to the state')
    if (value !== DELETED && !isObject(value)) transaction.writtenBytes += sizeOf(value)
    this.markDirty()
  }

  /** Must be called with the old value whenever a property, element or entry is overwritten or removed. */
  release(content: unknown): void {
    this.transaction.released.push(content)
    const child = isStored(content) ? this.transaction.recall(content) : undefined
    if (child !== undefined) child.flags |= DETACHED
  }

  /** Must be called when the whole collection is cleared. */
  releaseAll(): void {
    this.transaction.released.push(this.base)
    this.flags |= CLEARED
  }

  markDirty(): void {
    for (let draft: Draft = this; (draft.flags & DIRTY) === 0; draft = draft.parent) {
      draft.flags |= DIRTY
      this.transaction.keep(draft)
      if (draft.parent === undefined || (draft.flags & DETACHED) !== 0) return
      ;(draft.parent.dirtyChildren ??= []).push(draft)
    }
  }

  /**
   * True if a descendant of this object was moved to another position in the new state, so that the object cannot be
   * moved as a whole.
   */
  get isSplit(): boolean {
    return (this.flags & SPLIT) !== 0
  }

  /**
   * Reserves the committed object for a new position. Returns false if the new state already contains the object, or a
   * part of it, elsewhere. The caller must then copy the object, so that the state remains a tree.
   */
  claim(): boolean {
    if ((this.flags & (CLAIMED | SPLIT)) !== 0) return false
    let top: Draft = this
    while ((top.flags & (DETACHED | SPLIT)) === 0) {
      if ((top.parent!.flags & CLEARED) !== 0) break
      top = top.parent!
      if ((top.flags & CLAIMED) !== 0) return false
    }
    for (let draft: Draft = this; draft !== top; draft = draft.parent!) draft.parent!.flags |= SPLIT
    this.flags |= CLAIMED
    return true
  }
}

/** A draft whose view is a Proxy. The draft is the proxy's handler. */
export abstract class ProxyDraft<Base extends object> extends Draft<Base> implements ProxyHandler<object> {
  abstract has(target: object, name: string | symbol): boolean
  abstract getOwnPropertyDescriptor(target: object, name: string | symbol): PropertyDescriptor | undefined
  protected abstract write(name: string, value: unknown): void

  set(_: object, name: string | symbol, value: unknown, receiver: object): boolean {
    // If the receiver only inherits from this view, the assignment goes to the receiver and does not change the state.
    if (receiver !== this.view) return Reflect.set({}, name, value, receiver)
    if (name === '__proto__' && this.has(_, name) && this.getOwnPropertyDescriptor(_, name) === undefined)
      throw new StateError('assigning to __proto__ would change a prototype in the state: use a Map for arbitrary keys')
    this.write(stringKey(name), value)
    return true
  }

  defineProperty(_: object, name: string | symbol, descriptor: PropertyDescriptor): boolean {
    const merged = { ...this.getOwnPropertyDescriptor(_, name), ...descriptor }
    if (!(merged.writable && merged.enumerable && merged.configurable) || 'get' in merged || 'set' in merged)
      throw new StateError(`${String(name)}: the state cannot have getters, setters, or read-only or hidden properties`)
    this.write(stringKey(name), merged.value)
    return true
  }

  preventExtensions(): boolean {
    throw new StateError('the state cannot be frozen or sealed')
  }

  setPrototypeOf(): boolean {
    throw new StateError('the prototype of an object in the state cannot be changed')
  }
}

function stringKey(name: string | symbol): string {
  if (typeof name === 'string') return name
  throw new StateError(`${String(name)}: a symbol cannot be a property name in the state`)
}
