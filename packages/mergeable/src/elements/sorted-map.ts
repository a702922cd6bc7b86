// An immutable map with string keys in UTF-8 order. Entries are kept in chunks, and an update copies
// only the chunks that it touches. Two versions of a map share all other chunks, so comparing them
// skips the shared ones by identity.
import { compareTexts } from './order.ts'

interface Chunk<V> {
  readonly keys: string[]
  readonly values: V[]
}

/** Chunks are built with this many entries, and are split when they reach twice as many. */
const CHUNK_SIZE = 32

/** Values must not be `undefined`, which marks a missing entry. */
export class SortedMap<V> implements ReadonlyMap<string, V> {
  readonly size: number
  /** No chunk is empty, and no chunk changes once a map that contains it has been constructed. */
  readonly #chunks: readonly Chunk<V>[]

  private constructor(chunks: readonly Chunk<V>[], size: number) {
    this.#chunks = chunks
    this.size = size
  }

  /** Returns `map` itself if it is a SortedMap. */
  static from<V>(map: ReadonlyMap<string, V>): SortedMap<V> {
    return map instanceof SortedMap ? (map as SortedMap<V>) : SortedMap.of([...map.keys()], [...map.values()])
  }

  /** Builds a map from unique keys and their values, in any order. */
  static of<V>(keys: readonly string[], values: readonly V[]): SortedMap<V> {
    if (keys.some((key, i) => i > 0 && compareTexts(keys[i - 1]!, key) > 0)) {
      const order = [...keys.keys()].sort((a, b) => compareTexts(keys[a]!, keys[b]!))
      return SortedMap.of(
        order.map((i) => keys[i]!),
        order.map((i) => values[i]!),
      )
    }
    const chunks: Chunk<V>[] = []
    for (let at = 0; at < keys.length; at += CHUNK_SIZE)
      chunks.push({ keys: keys.slice(at, at + CHUNK_SIZE), values: values.slice(at, at + CHUNK_SIZE) })
    return new SortedMap(chunks, keys.length)
  }

  get(key: string): V | undefined {
    const chunk = this.#chunks[chunkIndex(this.#chunks, key)]
    if (chunk === undefined) return undefined
    const at = chunk.keys.indexOf(key)
    return at < 0 ? undefined : chunk.values[at]
  }

  has(key: string): boolean {
    return this.get(key) !== undefined
  }

  /** Returns a map with these entries set, or removed where the value is undefined. */
  with(changes: ReadonlyMap<string, V | undefined>): SortedMap<V> {
    if (changes.size === 0) return this
    const chunks = this.#chunks.slice()
    const owned = new Set<Chunk<V>>()
    let size = this.size
    for (const [key, value] of changes) {
      const c = chunkIndex(chunks, key)
      let chunk = chunks[c] ?? { keys: [], values: [] }
      const at = chunk.keys.indexOf(key)
      if (value === (at < 0 ? undefined : chunk.values[at])) continue
      if (!owned.has(chunk)) owned.add((chunk = chunks[c] = { keys: chunk.keys.slice(), values: chunk.values.slice() }))
      const { keys, values } = chunk
      if (value === undefined) {
        size--
        keys.splice(at, 1)
        values.splice(at, 1)
        if (keys.length === 0) chunks.splice(c, 1)
      } else if (at >= 0) values[at] = value
      else {
        size++
        const position = insertionPoint(keys, key)
        keys.splice(position, 0, key)
        values.splice(position, 0, value)
        if (keys.length === 2 * CHUNK_SIZE)
          chunks.splice(c + 1, 0, { keys: keys.splice(CHUNK_SIZE), values: values.splice(CHUNK_SIZE) })
      }
    }
    return new SortedMap(chunks, size)
  }

  /**
   * Visits, in key order, each key whose values in the two maps are not identical. Stops and returns
   * false as soon as `visit` returns false.
   */
  compare(other: SortedMap<V>, visit: (key: string, here: V | undefined, there: V | undefined) => unknown): boolean {
    const [left, right] = [this.#chunks, other.#chunks]
    if (left === right) return true
    for (let c = 0, i = 0, d = 0, j = 0; c < left.length || d < right.length;) {
      const a = left[c]
      const b = right[d]
      if (a === b && i === j) {
        c++
        d++
        i = j = 0
        continue
      }
      const x = a?.keys[i]
      const y = b?.keys[j]
      const order = x === y ? 0 : x === undefined ? 1 : y === undefined ? -1 : compareTexts(x, y)
      const here = order <= 0 ? a!.values[i] : undefined
      const there = order >= 0 ? b!.values[j] : undefined
      if (here !== there && visit(order <= 0 ? x! : y!, here, there) === false) return false
      if (order <= 0 && ++i === a!.keys.length) {
        c++
        i = 0
      }
      if (order >= 0 && ++j === b!.keys.length) {
        d++
        j = 0
      }
    }
    return true
  }

  forEach(visit: (value: V, key: string, map: ReadonlyMap<string, V>) => void, thisArg?: unknown): void {
    for (const { keys, values } of this.#chunks)
      for (let i = 0; i < keys.length; i++) visit.call(thisArg, values[i]!, keys[i]!, this)
  }

  *entries(): MapIterator<[string, V]> {
    for (const { keys, values } of this.#chunks) for (let i = 0; i < keys.length; i++) yield [keys[i]!, values[i]!]
  }

  *keys(): MapIterator<string> {
    for (const { keys } of this.#chunks) yield* keys
  }

  *values(): MapIterator<V> {
    for (const { values } of this.#chunks) yield* values
  }

  [Symbol.iterator](): MapIterator<[string, V]> {
    return this.entries()
  }
}

/** The last chunk whose first key is not above `key`, or 0 if there is none. */
function chunkIndex(chunks: readonly Chunk<unknown>[], key: string): number {
  let low = 1
  let high = chunks.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareTexts(chunks[middle]!.keys[0]!, key) <= 0) low = middle + 1
    else high = middle
  }
  return low - 1
}

function insertionPoint(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareTexts(keys[middle]!, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
