// Drafts (copy-on-write views) of plain objects. A small object is copied on the first write. Writes to a large object
// are collected in an Overlay.
import { putOwn } from '../data/data.ts'
import { DELETED, DRAFT, INSPECT, ProxyDraft, type Draft, type DraftOwner, type Settlement } from './draft.ts'
import { iterate } from './iterate.ts'
import { Overlay } from './overlay.ts'
import { dataProperty, inPropertyOrder, keyOf } from './properties.ts'
import { fieldsOf, MAX_SMALL_OBJECT, ObjectBuilder } from './stored.ts'

export type Properties = Record<string, unknown>

/**
 * The empty target that all proxies share. With the frozen object as its target, JavaScript would require a proxy to
 * return that object's own values instead of views.
 */
const TARGET = {
  [INSPECT](this: object): unknown {
    return { ...this }
  },
}

abstract class ObjectDraft extends ProxyDraft<Properties> {
  getPrototypeOf(): object | null {
    return Object.getPrototypeOf(this.base) as object | null
  }

  has(_: object, name: string | symbol): boolean {
    return this.owns(name) || (this.getPrototypeOf() !== null && name in Object.prototype)
  }

  getOwnPropertyDescriptor(_: object, name: string | symbol): PropertyDescriptor | undefined {
    return this.owns(name) ? dataProperty(this.get(_, name, this.view)) : undefined
  }

  abstract get(target: object, name: string | symbol, receiver: unknown): unknown
  protected abstract owns(name: string | symbol): name is string

  protected inherited(name: string | symbol, receiver: unknown): unknown {
    if (name === DRAFT) return this
    return this.getPrototypeOf() === null ? undefined : Reflect.get(Object.prototype, name, receiver)
  }
}

export class SmallObjectDraft extends ObjectDraft {
  /** The committed fields until the first write, and a private copy afterwards. */
  declare private current: Properties

  constructor(transaction: DraftOwner, base: Properties, parent: Draft | undefined, key: unknown, fields: Properties) {
    super(transaction, base, parent, key)
    this.current = fields
    this.view = new Proxy(TARGET, this)
  }

  get(_: object, name: string | symbol, receiver: unknown): unknown {
    this.transaction.checkOpen()
    if (typeof name === 'symbol' || name === '__proto__') {
      if (!this.owns(name)) return this.inherited(name, receiver)
    }
    return this.reveal(this.current[name], name)
  }

  ownKeys(): string[] {
    this.transaction.checkOpen()
    this.transaction.reads?.addContainer(this)
    return Object.keys(this.current)
  }

  deleteProperty(_: object, name: string | symbol): boolean {
    this.transaction.checkWritable()
    if (!this.owns(name)) return true
    this.willWrite(DELETED)
    this.release(this.current[name])
    this.release(name)
    return delete this.#writable()[name]
  }

  settle(commit: Settlement): object {
    const { current } = this
    const base = fieldsOf(this.base)
    const names = Object.keys(current)
    let isSame = current === base
    const values: unknown[] = names.slice()
    for (let i = 0; i < names.length; i++) {
      const name = names[i]!
      const content = current[name]
      const isNew = current !== base && !Object.hasOwn(base, name)
      const isKept = typeof content !== 'object' && (current === base || (!isNew && Object.is(content, base[name])))
      const stored = isKept ? content : commit.child(name, content)
      isSame &&= Object.is(stored, content)
      if (isNew) commit.key(name)
      values[i] = stored
    }
    if (isSame) return this.base
    const builder = new ObjectBuilder(names.length, this.getPrototypeOf() !== null)
    for (let i = 0; i < names.length; i++) builder.put(names[i]!, values[i])
    return builder.finish()
  }

  protected owns(name: string | symbol): name is string {
    this.transaction.checkOpen()
    return Object.hasOwn(this.current, name)
  }

  protected write(name: string, value: unknown): void {
    this.willWrite(value)
    if (Object.hasOwn(this.current, name)) this.release(this.current[name])
    putOwn(this.#writable(), name, value)
  }

  #writable(): Properties {
    const base = fieldsOf(this.base)
    if (this.current === base)
      this.current = this.getPrototypeOf() === null ? Object.assign(Object.create(null), base) : { ...base }
    return this.current
  }
}

export class LargeObjectDraft extends ObjectDraft {
  readonly #overlay: Overlay

  constructor(
    transaction: DraftOwner,
    base: Properties,
    parent: Draft | undefined,
    key: unknown,
    properties: Map<unknown, unknown>,
  ) {
    super(transaction, base, parent, key)
    this.#overlay = new Overlay(this, properties)
    this.view = new Proxy(TARGET, this)
  }

  get(_: object, name: string | symbol, receiver: unknown): unknown {
    return this.owns(name) ? this.#overlay.get(keyOf(name)) : this.inherited(name, receiver)
  }

  ownKeys(): string[] {
    return inPropertyOrder([...iterate(this.#overlay.cursor('keys'))]).map(String)
  }

  deleteProperty(_: object, name: string | symbol): boolean {
    if (typeof name === 'string') this.#overlay.delete(keyOf(name))
    return true
  }

  settle(commit: Settlement): object {
    const overlay = this.#overlay
    if (overlay.size > MAX_SMALL_OBJECT) {
      overlay.settle(commit, this.changedChildren)
      return this.base
    }
    const builder = new ObjectBuilder(overlay.size, this.getPrototypeOf() !== null)
    for (const name of this.ownKeys()) builder.put(commit.key(name), commit.child(name, overlay.contentAt(keyOf(name))))
    return builder.finish()
  }

  protected owns(name: string | symbol): name is string {
    return typeof name === 'string' && this.#overlay.has(keyOf(name))
  }

  protected write(name: string, value: unknown): void {
    this.#overlay.set(keyOf(name), value)
  }
}
