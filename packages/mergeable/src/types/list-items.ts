// The elements of a `listOf` in memory: an immutable list of short chunks. A change copies only the chunks that it
// touches, so two versions of a list share all other chunks, and comparing them skips those by identity.
import { chunkedArrays } from '../elements/chunked-arrays.ts'
import { type MergeType, storedText } from '../merge-type.ts'

/** An element with the id that it keeps when it moves. */
export interface Identified<V> {
  readonly id: string
  readonly value: V
}

export type Items<V = unknown> = readonly Identified<V>[]

/** An element that remembers its stored text. A list can also have plain objects, which an application has built. */
export class Item<V> implements Identified<V> {
  readonly id: string
  readonly value: V
  #text: string | undefined
  /** True if a store has parsed the element from its stored text. */
  #isFromStore = false

  constructor(id: string, value: V) {
    this.id = id
    this.value = value
  }

  /** Returns the stored text of an element whose value has this type. */
  static textOf(type: MergeType, item: Identified<unknown>): string {
    if (#text in item && item.#text !== undefined) return item.#text
    const text = `{"id":${JSON.stringify(item.id)},"value":${storedText(type, item.value)}}`
    if (#text in item) item.#text = text
    return text
  }

  static isFromStore(item: Identified<unknown>): boolean {
    return #isFromStore in item && item.#isFromStore
  }

  static markFromStore(item: Identified<unknown>): void {
    if (#isFromStore in item) item.#isFromStore = true
  }
}

/** A chunk that would have more elements than this is cut into chunks of about half the size. */
const MAX_CHUNK_ITEMS = 128

export class Chunk<V = unknown> {
  /** At least one element. */
  readonly items: Items<V>
  /** True if `Item.isFromStore` is known to hold for all elements. */
  isFromStore = false
  #ids: readonly string[] | undefined
  #offsets: readonly number[] | undefined

  constructor(items: Items<V>) {
    this.items = items
  }

  get ids(): readonly string[] {
    return (this.#ids ??= this.items.map(({ id }) => id))
  }

  /** In the chunk's stored text, the position of the comma before each element, and then the length of that text. */
  offsets(type: MergeType): readonly number[] {
    if (this.#offsets !== undefined) return this.#offsets
    const offsets = [0]
    for (const item of this.items) offsets.push(offsets[offsets.length - 1]! + 1 + Item.textOf(type, item).length)
    return (this.#offsets = offsets)
  }
}

function chunksOf<V>(items: Items<V>): Chunk<V>[] {
  if (items.length <= MAX_CHUNK_ITEMS) return items.length === 0 ? [] : [new Chunk(items)]
  const count = Math.floor(items.length / (MAX_CHUNK_ITEMS / 2))
  const startOf = (n: number): number => Math.floor((n * items.length) / count)
  return Array.from({ length: count }, (_, n) => new Chunk(items.slice(startOf(n), startOf(n + 1))))
}

/** The ids of a list are scanned this often before they are indexed, which costs about as much as these scans. */
const MAX_SCANS = 16

/** Versions of a list that are known to have the same ids in the same order share this. */
interface Order {
  scans: number
  positions?: ReadonlyMap<string, number>
}

export class ItemList<V = unknown> {
  readonly chunks: readonly Chunk<V>[]
  readonly length: number
  readonly #order: Order
  /** The chunk that was read last, and the position of its first element. Searches start there. */
  #chunk = 0
  #start = 0

  constructor(chunks: readonly Chunk<V>[], length: number, order: Order = { scans: 0 }) {
    this.chunks = chunks
    this.length = length
    this.#order = order
  }

  static of<V>(items: Items<V>): ItemList<V> {
    return new ItemList(chunksOf(items), items.length)
  }

  items(): Identified<V>[] {
    return ([] as Identified<V>[]).concat(...this.chunks.map(({ items }) => items))
  }

  ids(): string[] {
    return ([] as string[]).concat(...this.chunks.map(({ ids }) => ids))
  }

  at(position: number): Identified<V> {
    return this.#seek(position).items[position - this.#start]!
  }

  /** Returns the chunk that begins at a position, if there is one. */
  chunkAt(position: number): Chunk<V> | undefined {
    const chunk = this.#seek(position)
    return position === this.#start ? chunk : undefined
  }

  /** Returns -1 if no element has the id. The position `guess` is tried first. */
  positionOf(id: string, guess = this.length): number {
    if (guess < this.length && this.at(guess).id === id) return guess
    const order = this.#order
    if (order.scans++ < MAX_SCANS) return this.ids().indexOf(id)
    order.positions ??= new Map(this.ids().map((each, i) => [each, i]))
    return order.positions.get(id) ?? -1
  }

  /** Returns a function that finds the element with an id. It needs no search while the ids come in the list's order. */
  finder(): (id: string) => Identified<V> | undefined {
    let next = 0
    return (id) => {
      const at = this.positionOf(id, next)
      if (at >= 0) next = at + 1
      return at < 0 ? undefined : this.at(at)
    }
  }

  /**
   * Goes through the elements, and finds each in `other`. `shared` gets each chunk that both lists have, and `visit` gets
   * each remaining element. Both also get the position in `other`, which is -1 for a missing element.
   */
  pairWith(
    other: ItemList<V>,
    visit: (item: Identified<V>, at: number) => void,
    shared?: (chunk: Chunk<V>, at: number) => void,
  ): void {
    let next = 0
    let positions: ReadonlyMap<Chunk<V> | string, number> | undefined
    const search = (wanted: Chunk<V> | string): number => (positions ??= other.#indexBeside(this)).get(wanted) ?? -1
    const isNext = (id: string): boolean => next < other.length && other.at(next).id === id
    for (const chunk of this.chunks) {
      const start = !isNext(chunk.items[0]!.id) ? search(chunk) : other.chunkAt(next) === chunk ? next : -1
      if (start >= 0) {
        shared?.(chunk, start)
        next = start + chunk.items.length
        continue
      }
      for (const item of chunk.items) {
        const at = isNext(item.id) ? next : search(item.id)
        visit(item, at)
        if (at >= 0) next = at + 1
      }
    }
  }

  /** Whether both lists have the same ids in the same order, and `isSame` holds for the values of each id. */
  equals(other: ItemList<V>, isSame: (a: V, b: V) => boolean): boolean {
    if (this.length !== other.length) return false
    let start = 0
    const isSameItem = ({ id, value }: Identified<V>, i: number): boolean => {
      const item = other.at(start + i)
      return item.id === id && (item.value === value || isSame(value, item.value))
    }
    for (const chunk of this.chunks) {
      if (other.chunkAt(start) !== chunk && !chunk.items.every(isSameItem)) return false
      start += chunk.items.length
    }
    return true
  }

  /** Like `toSpliced`, but removes at most one element, and adds at most one. */
  spliced(position: number, count: number, ...added: Items<V>): ItemList<V> {
    if (this.length === 0) return ItemList.of(added)
    const { items } = this.#seek(Math.min(position, this.length - 1))
    const chunks = chunksOf(items.toSpliced(position - this.#start, count, ...added))
    const keepsOrder = count === 1 && added[0]?.id === items[position - this.#start]!.id
    const list = new ItemList(
      this.chunks.toSpliced(this.#chunk, 1, ...chunks),
      this.length + added.length - count,
      keepsOrder ? this.#order : undefined,
    )
    list.#chunk = this.#chunk
    list.#start = this.#start
    return list
  }

  /** Returns the positions of the chunks that `other` has too, and of the ids in the remaining chunks. */
  #indexBeside(other: ItemList<V>): ReadonlyMap<Chunk<V> | string, number> {
    const shared = new Set(other.chunks)
    const positions = new Map<Chunk<V> | string, number>()
    let start = 0
    for (const chunk of this.chunks) {
      if (shared.has(chunk)) positions.set(chunk, start)
      else chunk.ids.forEach((id, i) => positions.set(id, start + i))
      start += chunk.items.length
    }
    return positions
  }

  #seek(position: number): Chunk<V> {
    const { chunks } = this
    while (position < this.#start) this.#start -= chunks[--this.#chunk]!.items.length
    while (position >= this.#start + chunks[this.#chunk]!.items.length)
      this.#start += chunks[this.#chunk++]!.items.length
    return chunks[this.#chunk]!
  }
}

/** Builds a list from new elements and from ranges of another list, whose chunks it shares. */
export class ListWriter {
  readonly #chunks: Chunk[] = []
  /** The elements after the last chunk. */
  #items: Identified<unknown>[] = []
  #length = 0

  add(item: Identified<unknown>): void {
    this.#items.push(item)
    this.#length++
  }

  addRange(list: ItemList, from: number, to: number): void {
    for (let at = from; at < to;) {
      const chunk = list.chunkAt(at)
      const isShort = this.#items.length > 0 && this.#items.length < MAX_CHUNK_ITEMS / 8
      if (chunk === undefined || at + chunk.items.length > to || isShort) this.add(list.at(at++))
      else {
        this.#flush()
        this.#chunks.push(chunk)
        this.#length += chunk.items.length
        at += chunk.items.length
      }
    }
  }

  finish(): ItemList {
    this.#flush()
    return new ItemList(this.#chunks, this.#length)
  }

  #flush(): void {
    if (this.#items.length === 0) return
    for (const chunk of chunksOf(this.#items)) this.#chunks.push(chunk)
    this.#items = []
  }
}

const arrays = chunkedArrays<ItemList, Identified<unknown>>(ItemList.of, (list) => list.items())
export const listOfItems = arrays.sourceOf as <V>(items: Items<V>) => ItemList<V>
export const arrayOfItems = arrays.arrayOf as <V>(list: ItemList<V>) => Items<V>
