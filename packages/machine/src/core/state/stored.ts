// The committed state. It is an ordinary JavaScript value that user code cannot modify, so queries read it directly.
//
// - Small objects, small arrays and dates are frozen. A commit replaces them.
// - Maps, Sets, large objects and large arrays reject writes from user code. A commit updates them in place.
// - Byte arrays cannot be protected, so their containers hand out copies (loans.ts). The functions of this file that
//   return the contents of a container give the stored byte arrays themselves.
// - The state is a tree: no object is reachable by two paths.
//
// The representation depends only on the data, so a replica that loads a snapshot has the same one as its peers.
import { putOwn, StateError } from '../data/data.ts'
import { NativeDate } from '../data/dates.ts'
import {
  ARRAY_TARGET,
  describeProperty,
  getProperty,
  hasProperty,
  propertyNames,
  READING_METHODS,
  type Elements,
} from './array-reads.ts'
import { iterate } from './iterate.ts'
import { isBytes, lend } from './loans.ts'
import { dataProperty, inPropertyOrder, keyOf } from './properties.ts'

/**
 * The size limits of small containers, which are replaced on every write. Replacing a larger container would make
 * writes too slow.
 */
export const MAX_SMALL_OBJECT = 64
export const MAX_SMALL_ARRAY = 512

/** A constructor that returns its argument lets a subclass add private fields to an existing object. */
class Adopt {
  constructor(object: object) {
    return object
  }
}

/**
 * Marks every object of the committed state with a private field, which is invisible to user code and stays writable
 * after `Object.freeze`. A WeakMap would be ten times slower. The field holds the object's slot, which is the index of
 * its draft in the current transaction's list of drafts. Its lowest bit says whether the object is a record: a small
 * object that holds its own fields. One access thus tells a scan all that it needs to know about an object.
 */
export class Mark extends Adopt {
  #mark: number

  constructor(object: object, isRecord: boolean) {
    super(object)
    this.#mark = isRecord ? 1 : 0
  }

  static add<T extends object>(object: T, isRecord = false): T {
    return new Mark(object, isRecord) as unknown as T
  }

  static of(stored: object): number {
    return (stored as Mark).#mark
  }

  /** `mark` is the object's current mark. */
  static setSlot(stored: object, slot: number, mark = Mark.of(stored)): void {
    ;(stored as Mark).#mark = (slot << 1) | (mark & 1)
  }

  static has(object: object): boolean {
    return #mark in object
  }
}

export const slotIn = (mark: number): number => mark >> 1

export const isRecord = (mark: number): boolean => (mark & 1) === 1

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

type AnyMap = Map<unknown, unknown>

class StoredMap extends Map<unknown, unknown> {
  /** True once the Map has held a byte array. Until then, it uses the built-in iterators, which are faster. */
  #lends = false

  static put(map: AnyMap, key: unknown, value: unknown): void {
    if (isBytes(value) && #lends in map) map.#lends = true
    Map.prototype.set.call(map, key, value)
  }

  override get(key: unknown): unknown {
    return lend(super.get(key))
  }

  override forEach(callback: (value: unknown, key: unknown, map: AnyMap) => void, self?: unknown): void {
    if (!this.#lends || typeof callback !== 'function') super.forEach(callback, self)
    else super.forEach((value, key) => callback.call(self, lend(value), key, this))
  }

  override values(): MapIterator<unknown> {
    return this.#lent(super.values(), lend)
  }

  override entries(): MapIterator<[unknown, unknown]> {
    return this.#lent(super.entries(), (entry) => (isBytes(entry[1]) ? [entry[0], lend(entry[1])] : entry))
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries()
  }

  #lent<T>(stored: MapIterator<T>, convert: (each: T) => T): MapIterator<T> {
    if (!this.#lends) return stored
    return iterate(() => {
      const step = stored.next()
      if (step.done !== true) step.value = convert(step.value)
      return step
    })
  }
}
class StoredSet extends Set<unknown> {}
class StoredDate extends NativeDate {}
makeReadOnly(StoredMap, Map, ['set', 'delete', 'clear', 'getOrInsert', 'getOrInsertComputed'])
makeReadOnly(StoredSet, Set, ['add', 'delete', 'clear'])
makeReadOnly(
  StoredDate,
  NativeDate,
  Object.getOwnPropertyNames(NativeDate.prototype).filter((name) => name.startsWith('set')),
)

export const storedValueAt = (map: AnyMap, key: unknown): unknown => Map.prototype.get.call(map, key)

export const storedValuesOf = (map: AnyMap): MapIterator<unknown> => Map.prototype.values.call(map)

class ReadOnly implements ProxyHandler<object> {}
for (const trap of ['set', 'deleteProperty', 'defineProperty', 'preventExtensions', 'setPrototypeOf'])
  Object.defineProperty(ReadOnly.prototype, trap, { value: rejectWrite })

type Fields = Record<string, unknown>

/** Marks an array or an object that only stands for its contents, because it is large or holds a byte array. */
class Facade extends Adopt {
  readonly #contents: unknown[] | AnyMap | Fields

  constructor(facade: object, contents: unknown[] | AnyMap | Fields) {
    super(Mark.add(facade))
    this.#contents = contents
  }

  static contentsOf(stored: object): object {
    return #contents in stored ? stored.#contents : stored
  }
}

/** Returns the elements of a stored array. */
export const elementsOf = (stored: readonly unknown[]): unknown[] => Facade.contentsOf(stored) as unknown[]

/**
 * Returns the contents of a stored object. Those of a large object are a Map, keyed by `keyOf(name)`, and those of a
 * small one are an ordinary object.
 */
export const contentsOfObject = (stored: object): AnyMap | Fields => Facade.contentsOf(stored) as AnyMap | Fields

/** Returns the contents of a large stored object, or undefined if the object is small. */
export function propertiesOf(stored: object): AnyMap | undefined {
  const contents = Facade.contentsOf(stored)
  return contents !== stored && contents instanceof Map ? contents : undefined
}

/** Returns the contents of a small stored object. */
export const fieldsOf = (stored: object): Fields => Facade.contentsOf(stored) as Fields

/** Adds an entry to a stored Map or Set, bypassing its write protection. */
export function putEntry(target: Map<unknown, unknown> | Set<unknown>, key: unknown, value: unknown): void {
  if (target instanceof Map) StoredMap.put(target, key, value)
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
  if (elements.length <= MAX_SMALL_ARRAY && !elements.some(isBytes)) return Object.freeze(Mark.add(elements))
  return new Facade(new ArrayFacade(elements).view, elements) as unknown as unknown[]
}

class ArrayFacade extends ReadOnly implements Elements {
  readonly view: object = new Proxy(ARRAY_TARGET, this)
  readonly #elements: readonly unknown[]

  constructor(elements: readonly unknown[]) {
    super()
    this.#elements = elements
  }

  get length(): number {
    return this.#elements.length
  }

  element(index: number): unknown {
    return lend(this.#elements[index])
  }

  hasElement(index: number): boolean {
    return index in this.#elements
  }

  get(_: object, name: string | symbol, receiver: unknown): unknown {
    return getProperty(this, name, receiver, READING_METHODS)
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
}

/** Collects the properties of a new stored object. */
export class ObjectBuilder {
  readonly #object: Record<string, unknown>
  readonly #large: Map<unknown, unknown> | undefined
  #hasBytes = false

  constructor(size: number, hasPrototype: boolean) {
    this.#object = hasPrototype ? {} : (Object.create(null) as Record<string, unknown>)
    this.#large = size > MAX_SMALL_OBJECT ? new Map() : undefined
  }

  put(name: string, stored: unknown): void {
    this.#hasBytes ||= isBytes(stored)
    if (this.#large === undefined) putOwn(this.#object, name, stored)
    else this.#large.set(keyOf(name), stored)
  }

  finish(): object {
    if (this.#large !== undefined) return largeObject(this.#object, this.#large)
    return Object.freeze(this.#hasBytes ? lendingObject(this.#object) : Mark.add(this.#object, true))
  }
}

/**
 * For each position in a small object, the getter of a byte array at that position. Objects of one shape share their
 * getters, because V8 would otherwise read all their properties slowly.
 */
const LENDERS = Array.from({ length: MAX_SMALL_OBJECT }, (_, position) => ({
  enumerable: true,
  get(this: object): unknown {
    let owner = this
    while (!Mark.has(owner)) owner = Object.getPrototypeOf(owner) as object
    return lend(Object.values(fieldsOf(owner))[position])
  },
}))

function lendingObject(fields: Fields): object {
  const facade = Object.create(Object.getPrototypeOf(fields) as object | null) as Fields
  Object.keys(fields).forEach((name, position) => {
    if (isBytes(fields[name])) Object.defineProperty(facade, name, LENDERS[position]!)
    else putOwn(facade, name, fields[name])
  })
  return new Facade(facade, fields)
}

/** A large object is kept in a Map, because listing the keys of a huge JavaScript object would stall a snapshot. */
function largeObject(empty: object, properties: Map<unknown, unknown>): object {
  const owns = (name: string | symbol): name is string => typeof name === 'string' && properties.has(keyOf(name))
  const valueOf = (name: string): unknown => lend(properties.get(keyOf(name)))
  const traps: ProxyHandler<object> = {
    get: (_, name, receiver) => (owns(name) ? valueOf(name) : Reflect.get(empty, name, receiver)),
    has: (_, name) => owns(name) || name in empty,
    ownKeys: () => inPropertyOrder([...properties.keys()]).map(String),
    getOwnPropertyDescriptor: (_, name) => (owns(name) ? dataProperty(valueOf(name)) : undefined),
  }
  return new Facade(new Proxy(empty, Object.assign(new ReadOnly(), traps)), properties)
}
