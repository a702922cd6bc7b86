// Drafts (copy-on-write views) of Maps and Sets. The objects that commands see extend Map and Set, because libraries
// test for those classes, but they read and write their entries through an Overlay.
import { NO_PROPERTIES, StateError } from '../data/data.ts'
import { Draft, DRAFT, INSPECT, type DraftOwner, type Settlement } from './draft.ts'
import { iterate } from './iterate.ts'
import { Overlay, type Collection } from './overlay.ts'

export class CollectionDraft extends Draft<Collection> {
  readonly overlay: Overlay

  constructor(transaction: DraftOwner, base: Collection, parent: Draft | undefined, key: unknown) {
    super(transaction, base, parent, key)
    this.overlay = new Overlay(this, base)
    this.view = base instanceof Map ? new MapView(this) : new SetView(this)
  }

  /**
   * Throws if the command has assigned a property, as in `map.key = value`. The view is not a proxy, so such an
   * assignment can be detected only when the command ends.
   */
  detectWrite(): void {
    const [name] = Object.keys(this.view)
    if (name !== undefined) throw new StateError(`${String(this.key)}.${name}: ${NO_PROPERTIES}`)
  }

  /** Throws if a method of `Map.prototype` or `Set.prototype` has written to the view itself, which the overlay does not see. */
  detectBypass(): void {
    const { prototype } = this.base instanceof Map ? Map : Set
    if (Reflect.get(prototype, 'size', this.view) === 1 && prototype.has.call(this.view, UNCLONEABLE)) return
    const advice = 'call the method on the collection itself, as in map.set(key, value)'
    throw new StateError(
      `${String(this.key)}: a write such as Map.prototype.set.call(map, …) cannot be stored; ${advice}`,
    )
  }

  settle(commit: Settlement): object {
    this.overlay.settle(commit, this.changedChildren)
    return this.base
  }
}

/**
 * The only entry in the underlying Map or Set of a view. Native serializers such as `v8.serialize` bypass the
 * overridden methods. This symbol makes them fail and print its description, instead of producing an empty collection.
 */
const UNCLONEABLE = Symbol('a Map or Set of the state: copy it with structuredClone() first')

function checkCallback(callback: unknown): void {
  if (typeof callback !== 'function') throw new TypeError(`${String(callback)} is not a function`)
}

class MapView extends Map<unknown, unknown> {
  readonly #draft: CollectionDraft

  constructor(draft: CollectionDraft) {
    super()
    super.set(UNCLONEABLE, UNCLONEABLE)
    this.#draft = draft
  }

  get [DRAFT](): Draft | undefined {
    return #draft in this ? this.#draft : undefined
  }

  override get size(): number {
    return this.#draft.overlay.size
  }

  override has(key: unknown): boolean {
    return this.#draft.overlay.has(key)
  }

  override get(key: unknown): unknown {
    return this.#draft.overlay.get(key)
  }

  override set(key: unknown, value: unknown): this {
    this.#draft.overlay.set(key, value)
    return this
  }

  override delete(key: unknown): boolean {
    return this.#draft.overlay.delete(key)
  }

  override clear(): void {
    this.#draft.overlay.clear()
  }

  override forEach(callback: (value: unknown, key: unknown, map: this) => void, self?: unknown): void {
    checkCallback(callback)
    for (const [key, value] of this) callback.call(self, value, key, this)
  }

  override keys(): MapIterator<unknown> {
    return iterate(this.#draft.overlay.cursor('keys'))
  }

  override values(): MapIterator<unknown> {
    return iterate(this.#draft.overlay.cursor('values'))
  }

  override entries(): MapIterator<[unknown, unknown]> {
    return iterate(this.#draft.overlay.cursor('entries'))
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries()
  }

  [INSPECT](): unknown {
    return new Map(this)
  }
}

class SetView extends Set<unknown> {
  readonly #draft: CollectionDraft

  constructor(draft: CollectionDraft) {
    super()
    super.add(UNCLONEABLE)
    this.#draft = draft
  }

  get [DRAFT](): Draft | undefined {
    return #draft in this ? this.#draft : undefined
  }

  override get size(): number {
    return this.#draft.overlay.size
  }

  override has(value: unknown): boolean {
    return this.#draft.overlay.has(value)
  }

  override add(value: unknown): this {
    this.#draft.transaction.checkWritable()
    if (!this.has(value)) this.#draft.overlay.set(value, undefined)
    return this
  }

  override delete(value: unknown): boolean {
    return this.#draft.overlay.delete(value)
  }

  override clear(): void {
    this.#draft.overlay.clear()
  }

  override forEach(callback: (value: unknown, again: unknown, set: this) => void, self?: unknown): void {
    checkCallback(callback)
    for (const value of this) callback.call(self, value, value, this)
  }

  override values(): SetIterator<unknown> {
    return iterate(this.#draft.overlay.cursor('keys'))
  }

  override keys(): SetIterator<unknown> {
    return this.values()
  }

  override entries(): SetIterator<[unknown, unknown]> {
    const next = this.#draft.overlay.cursor('keys')
    return iterate(() => {
      const step = next()
      return step.done === true ? step : { value: [step.value, step.value], done: false }
    })
  }

  override [Symbol.iterator](): SetIterator<unknown> {
    return this.values()
  }

  [INSPECT](): unknown {
    return new Set(this)
  }
}

type Method = (this: Collection, ...args: unknown[]) => unknown

function define({ prototype }: { prototype: object }, name: string, value: unknown): void {
  Object.defineProperty(prototype, name, { value, writable: true, configurable: true })
}

/**
 * Makes every method that a view does not override run on an ordinary copy of the collection. Such methods, for example
 * `Set.prototype.union`, would otherwise bypass the view's overrides and miss its entries.
 */
function adaptOtherMethods(view: { prototype: object }, native: new (entries: never) => Collection): void {
  define(view, 'constructor', native)
  for (const name of Object.getOwnPropertyNames(native.prototype)) {
    if (Object.hasOwn(view.prototype, name)) continue
    const method = (native.prototype as Record<string, Method>)[name]!
    define(view, name, function (this: Collection, ...args: unknown[]) {
      // `getOrInsert` and `getOrInsertComputed` modify the Map, so they cannot run on a copy.
      if (!name.startsWith('getOrInsert')) return method.apply(new native(this as never), args)
      const map = this as Map<unknown, unknown>
      if (!map.has(args[0])) map.set(args[0], method.apply(new Map(), args))
      return map.get(args[0])
    })
  }
}
adaptOtherMethods(MapView, Map)
adaptOtherMethods(SetView, Set)
