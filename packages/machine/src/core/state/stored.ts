// The committed state. It is an ordinary JavaScript value that user code cannot modify, so queries read it directly.
//
// - Small objects, small arrays and dates are frozen. A commit replaces them.
// - Maps, Sets, large objects and large arrays reject writes from user code. A commit updates them in place.
// - The state is a tree: no object is reachable by two paths.
//
// The representation depends only on the data, so a replica that loads a snapshot has the same one as its peers.
import { putOwn, StateError } from '../data/data.js'
import { NativeDate } from '../data/dates.js'

/**
 * The size limits of small containers, which are replaced on every write. Replacing a larger container would make
 * writes too slow.
 */
export const MAX_SMALL_OBJECT = 64
export const MAX_SMALL_ARRAY = 512

const MAX_ARRAY_INDEX = 2 ** 32 - 2

/** A constructor that returns its argument lets a subclass add private fields to an existing object. */
class Adopt {
  constructor(object: object) {
    return object
  }
}

/**
 * Marks every object of the committed state with a private field, which is invisible to user code and stays writable
 * after `Object.freeze`. The field holds the index of the object's draft in the current transaction's list of drafts. A
 * WeakMap would be ten times slower.
 */
export class Mark extends Adopt {
  #slot = 0

  static add<T extends object>(object: T): T {
    return new Mark(object) as unknown as T
  }

  static slotOf(stored: object): number {
    return (stored as Mark).#slot
  }

  static setSlot(stored: object, slot: number): void {
    ;(stored as Mark).#slot = slot
  }

  static has(object: object): boolean {
    return #slot in object
  }
}

export const isStored = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && Mark.has(value)

/** The estimated heap size of one value, without the contents of strings and byte arrays. */
export const VALUE_BYTES = 32

export const sizeOf = (value: unknown): number =>
  VALUE_BYTES + (typeof value === 'string' || value instanceof Uint8Array ? value.length : 0)

function rejectWrite(): never {
  throw new StateError('a query may not change the state')
}

/** Disables the mutating methods of a subclass, and makes `new value.constructor()` create an ordinary value. */
function makeReadOnly({ prototype }: { prototype: object }, constructor: unknown, methods: readonly string[]): void {
  Object.defineProperty(prototype, 'constructor', { value: constructor })
  for (const name of methods) Object.defineProperty(prototype, name, { value: rejectWrite })
}

class StoredMap extends Map<unknown, unknown> {}
class StoredSet extends Set<unknown> {}
class StoredDate extends NativeDate {}
makeReadOnly(StoredMap, Map, ['set', 'delete', 'clear', 'getOrInsert', 'getOrInsertComputed'])
makeReadOnly(StoredSet, Set, ['add', 'delete', 'clear'])
makeReadOnly(
  StoredDate,
  NativeDate,
  Object.getOwnPropertyNames(NativeDate.prototype).filter((name) => name.startsWith('set')),
)

const READ_ONLY: ProxyHandler<object> = {
  set: rejectWrite,
  deleteProperty: rejectWrite,
  defineProperty: rejectWrite,
  preventExtensions: rejectWrite,
  setPrototypeOf: rejectWrite,
}

/** The mutable contents of large arrays and objects, by their read-only proxies. */
const backings = new WeakMap<object, unknown[] | Map<unknown, unknown>>()

/** Returns the elements of a stored array. The result is `stored` itself unless the array is large. */
export const elementsOf = (stored: readonly unknown[]): unknown[] => (backings.get(stored) ?? stored) as unknown[]

/**
 * Returns the Map that holds the properties of a large stored object, keyed by `keyOf(name)`. Returns undefined if the
 * object is small.
 */
export const propertiesOf = (stored: object): Map<unknown, unknown> | undefined =>
  backings.get(stored) as Map<unknown, unknown> | undefined

/** Converts a property name that is an array index to a number. JavaScript lists such properties first. */
export function keyOf(name: string): string | number {
  const first = name.charCodeAt(0)
  if (!(first >= 48 && first <= 57)) return name
  const index = Number(name)
  return index <= MAX_ARRAY_INDEX && Number.isInteger(index) && String(index) === name ? index : name
}

export function isInPropertyOrder(keys: readonly unknown[]): boolean {
  let sorted = 0
  while (typeof keys[sorted] === 'number' && (sorted === 0 || (keys[sorted] as number) > (keys[sorted - 1] as number)))
    sorted++
  while (typeof keys[sorted] === 'string') sorted++
  return sorted === keys.length
}

/** Sorts keys from insertion order into JavaScript's property order: ascending indexes, then the other names. */
export function inPropertyOrder(keys: readonly unknown[]): readonly unknown[] {
  if (isInPropertyOrder(keys)) return keys
  const indexes = new Uint32Array(keys.filter((key) => typeof key === 'number')).sort()
  return [...indexes, ...keys.filter((key) => typeof key === 'string')]
}

export const dataProperty = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  enumerable: true,
  configurable: true,
})

/** Adds an entry to a stored Map or Set, bypassing its write protection. */
export function putEntry(target: Map<unknown, unknown> | Set<unknown>, key: unknown, value: unknown): void {
  if (target instanceof Map) Map.prototype.set.call(target, key, value)
  else Set.prototype.add.call(target, key)
}

export const newStoredMap = (): Map<unknown, unknown> => Object.freeze(Mark.add(new StoredMap()))

export const newStoredSet = (): Set<unknown> => Object.freeze(Mark.add(new StoredSet()))

export const storedDate = (unixMs: number): Date => Object.freeze(Mark.add(new StoredDate(unixMs)))

/**
 * Turns `elements` into a read-only array of the committed state. The array is not copied, so the caller must not
 * modify it afterwards.
 */
export function storedArray(elements: unknown[]): readonly unknown[] {
  if (elements.length <= MAX_SMALL_ARRAY) return Object.freeze(Mark.add(elements))
  const proxy = Mark.add(new Proxy<unknown[]>(elements, READ_ONLY))
  backings.set(proxy, elements)
  return proxy
}

/** Collects the properties of a new stored object. */
export class ObjectBuilder {
  readonly #object: Record<string, unknown>
  readonly #large: Map<unknown, unknown> | undefined

  constructor(size: number, hasPrototype: boolean) {
    this.#object = hasPrototype ? {} : (Object.create(null) as Record<string, unknown>)
    this.#large = size > MAX_SMALL_OBJECT ? new Map() : undefined
  }

  put(name: string, stored: unknown): void {
    if (this.#large === undefined) putOwn(this.#object, name, stored)
    else this.#large.set(keyOf(name), stored)
  }

  finish(): object {
    return this.#large === undefined ? Object.freeze(Mark.add(this.#object)) : largeObject(this.#object, this.#large)
  }
}

/** A large object is kept in a Map, because listing the keys of a huge JavaScript object would stall a snapshot. */
function largeObject(empty: object, properties: Map<unknown, unknown>): object {
  const owns = (name: string | symbol): name is string => typeof name === 'string' && properties.has(keyOf(name))
  const proxy = new Proxy(empty, {
    ...READ_ONLY,
    get: (_, name, receiver) => (owns(name) ? properties.get(keyOf(name)) : Reflect.get(empty, name, receiver)),
    has: (_, name) => owns(name) || name in empty,
    ownKeys: () => inPropertyOrder([...properties.keys()]).map(String),
    getOwnPropertyDescriptor: (_, name) => (owns(name) ? dataProperty(properties.get(keyOf(name))) : undefined),
  })
  backings.set(proxy, properties)
  return Mark.add(proxy)
}
