// A draft is a command's view of one stored object. It collects the command's writes and never touches the stored
// object, so a command can be abandoned at any instruction without a rollback.
import { isObject, StateError } from '../data/data.js'
import type { Commit } from './commit.js'
import { isStored, Mark, sizeOf } from './stored.js'
import type { Transaction } from './transaction.js'

/** The key under which a view returns its draft. */
export const DRAFT = Symbol('draft')
/** Node.js calls this method to print a value, as in `console.log(state)`. */
export const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** Passed to `willWrite` in place of a value when something is removed. */
export const DELETED = '\0deleted'

/** The draft or one of its descendants was written to. */
const DIRTY = 1
/** The draft was removed from its original position in its parent. */
const DETACHED = 2
/** The stored object has a position in the new state. */
const CLAIMED = 4
/**
 * A descendant was moved to another position, so the stored object can no longer be moved as a whole and must be
 * copied.
 */
const SPLIT = 8
/** The draft is a collection that was cleared, which detaches all its children. */
const CLEARED = 16

/** Returns the draft behind a view, or undefined for any other value. */
export function draftOf(value: unknown): Draft | undefined {
  if (!isObject(value)) return undefined
  const draft = (value as { [DRAFT]?: Draft })[DRAFT]
  return draft?.view === value ? draft : undefined
}

/**
 * A slot of a draft holds either a stored value at its original position, or exactly the value that the command
 * assigned, which may be a view. An assigned object therefore keeps its identity for the rest of the command.
 */
export abstract class Draft<Base extends object = object> {
  // The fields are assigned in the constructor only: field initializers in a shared base class are slow in V8.
  declare readonly transaction: Transaction
  declare readonly base: Base
  declare readonly parent: Draft | undefined
  /** The original position of `base` in the parent. */
  declare readonly key: unknown
  /** The object that the command sees. */
  declare view: object
  declare private flags: number
  declare private dirtyChildren: Draft[] | undefined

  constructor(transaction: Transaction, base: Base, parent: Draft | undefined, key: unknown) {
    this.transaction = transaction
    this.base = base
    this.parent = parent
    this.key = key
    this.view = base
    this.flags = parent === undefined ? CLAIMED : 0
    this.dirtyChildren = undefined
  }

  /** Returns the new stored value of a dirty draft, and schedules any in-place updates on `commit`. */
  abstract settle(commit: Commit): object

  get isDirty(): boolean {
    return (this.flags & DIRTY) !== 0
  }

  /** Dirty children that are still at their original positions. */
  protected get changedChildren(): readonly Draft[] {
    return this.dirtyChildren?.filter((child) => (child.flags & DETACHED) === 0) ?? []
  }

  /** Converts the content of a slot to the value that the command sees. */
  reveal(content: unknown, key: unknown): unknown {
    if (typeof content !== 'object' || content === null || !Mark.has(content)) return content
    return this.transaction.viewOf(content, this, key)
  }

  /** Must be called before every write. */
  willWrite(key: unknown, value?: unknown): void {
    const { transaction } = this
    transaction.checkWritable()
    if (isStored(value)) throw new StateError('a value that a query has read cannot be assigned to the state')
    transaction.checksum.add(key)
    transaction.checksum.add(value)
    if (value !== DELETED && !isObject(value)) transaction.writtenBytes += sizeOf(value)
    this.markDirty()
  }

  /** Must be called with the content of a slot that is overwritten or removed. */
  release(content: unknown): void {
    this.transaction.released.push(content)
    const child = isStored(content) ? this.transaction.recall(content) : undefined
    if (child !== undefined) child.flags |= DETACHED
  }

  /** Must be called when all slots are removed at once. */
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

  /** True if the new state has the stored object elsewhere only in part. */
  get isSplit(): boolean {
    return (this.flags & SPLIT) !== 0
  }

  /**
   * Reserves the stored object for a new position. Returns false if the new state contains it, or a part of it,
   * elsewhere; the caller must then copy it, so that the state remains a tree.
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
