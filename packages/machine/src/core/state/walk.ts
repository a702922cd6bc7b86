// Serializes the state as it was at one moment, piece by piece, while commands continue to run. Frozen values need no
// protection, because they never change. Before a command first modifies a mutable container, the container's contents
// are saved as flat arrays, which takes a few milliseconds per million entries.
import { Writer, type BytesPort } from '@coppice/protocol'
import { isBuffer } from '../data/bytes.ts'
import { isObject } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import { Encoder, TAG } from '../data/encode.ts'
import { isInPropertyOrder } from './properties.ts'
import { contentsOfObject, elementsOf, storedValuesOf } from './stored.ts'

/** The contents of a container. An array has no keys, and a Set has no values. */
interface Contents {
  readonly keys?: readonly unknown[]
  readonly values?: readonly unknown[]
}

/** A container that is being serialized. */
interface Cursor extends Contents {
  readonly tag: number
  readonly size: number
  /** Indexes into `keys` in the order of serialization, or undefined if `keys` is already in that order. */
  readonly order: ArrayLike<number> | undefined
  written: number
}

/**
 * Marks a container whose serialization has begun, in place of its saved contents. Such a container need not be saved
 * again before an update.
 */
const REACHED: Contents = {}

export class StateWalk {
  readonly #out = new Writer(64 * 1024)
  readonly #encoder: Encoder
  readonly #isExact: boolean
  readonly #cursors: Cursor[] = []
  readonly #saved = new Map<object, Contents>()
  #root: { readonly value: unknown } | undefined

  /**
   * If `isExact` is true, the snapshot preserves Buffers, null prototypes and array holes. It then uses tags that code
   * older than log format 5 rejects.
   */
  constructor(root: unknown, port: BytesPort, isExact: boolean) {
    this.#root = { value: root }
    this.#encoder = new Encoder(this.#out, port, 'state', Infinity)
    this.#isExact = isExact
  }

  /** Must be called before a mutable container is updated. */
  save(container: object): void {
    if (!this.#saved.has(container)) this.#saved.set(container, contentsOf(container))
  }

  /** Returns about `maxBytes` more bytes, or undefined at the end. The bytes are valid until the next call. */
  next(maxBytes: number): Uint8Array | undefined {
    const out = this.#out
    out.reset()
    if (this.#root !== undefined) {
      const { value } = this.#root
      this.#root = undefined
      this.#write(value)
    }
    while (out.length < maxBytes) {
      const cursor = this.#cursors.at(-1)
      if (cursor === undefined) break
      if (cursor.written === cursor.size) this.#cursors.pop()
      else this.#writeEntry(cursor)
    }
    return out.length === 0 ? undefined : out.view()
  }

  #writeEntry(cursor: Cursor): void {
    const { tag, keys, values, order } = cursor
    const at = order?.[cursor.written] ?? cursor.written
    cursor.written++
    if (tag === TAG.map || tag === TAG.set) this.#encoder.value(keys![at])
    else if (keys !== undefined) this.#encoder.text(String(keys[at]))
    if (values === undefined) return
    if (this.#isExact && !(at in values)) this.#out.u8(TAG.hole)
    else this.#write(values[at])
  }

  /** Serializes a value. For a container, this emits only the header; `next` emits the entries later. */
  #write(value: unknown): void {
    const out = this.#out
    if (value instanceof Uint8Array) {
      out.u8(this.#isExact && isBuffer(value) ? TAG.buffer : TAG.bytes)
      return out.bytes(value)
    }
    if (!isObject(value) || isDate(value)) return this.#encoder.value(value)
    const tag = this.#tagOf(value)
    const isCollection = tag === TAG.map || tag === TAG.set
    const backing = tag === TAG.array ? elementsOf(value as unknown[]) : isCollection ? value : contentsOfObject(value)
    const { keys, values } = this.#reach(backing)
    const size = (keys ?? values)!.length
    const order = backing instanceof Map && !isCollection ? propertyOrder(keys!) : undefined
    out.u8(tag)
    out.u32(size)
    this.#cursors.push({ tag, keys, values, size, order, written: 0 } as Cursor)
  }

  #reach(container: object): Contents {
    const saved = this.#saved.get(container)
    // The result of an upgrade may hold one container in two places.
    const contents = saved === undefined || saved === REACHED ? contentsOf(container) : saved
    // Remember only large containers as already serialized. Saving a small container needlessly is cheaper than
    // remembering every container of the state.
    if ((contents.keys ?? contents.values)!.length > 1_000) this.#saved.set(container, REACHED)
    return contents
  }

  #tagOf(container: object): number {
    if (Array.isArray(container)) return TAG.array
    if (container instanceof Map) return TAG.map
    if (container instanceof Set) return TAG.set
    return this.#isExact && Object.getPrototypeOf(container) === null ? TAG.dictionary : TAG.object
  }
}

function contentsOf(container: object): Contents {
  if (Array.isArray(container)) return { values: container.slice() }
  if (container instanceof Map) return { keys: [...container.keys()], values: [...storedValuesOf(container)] }
  if (container instanceof Set) return { keys: [...container.values()] }
  return { keys: Object.keys(container), values: Object.values(container) }
}

/** Returns the positions of a large object's keys in property order, or undefined if they are in that order. */
function propertyOrder(keys: readonly unknown[]): Uint32Array | undefined {
  if (isInPropertyOrder(keys)) return undefined
  // Sort each pair of key and position as one 64-bit integer, with the key in the high half. That is far faster than
  // sorting with a comparator.
  const pairs = new Uint32Array(2 * keys.length)
  const order = new Uint32Array(keys.length)
  let indexes = 0
  keys.forEach((key, at) => {
    if (typeof key !== 'number') return
    pairs[2 * indexes + LOW] = at
    pairs[2 * indexes++ + 1 - LOW] = key
  })
  new BigUint64Array(pairs.buffer, 0, indexes).sort()
  for (let i = 0; i < indexes; i++) order[i] = pairs[2 * i + LOW]!
  keys.forEach((key, at) => typeof key === 'string' && (order[indexes++] = at))
  return order
}

/** The position of the low half of a 64-bit integer on this CPU. */
const LOW = new Uint32Array(BigUint64Array.of(1n).buffer).indexOf(1)
