// The elements of a `listOf` in memory. Versions of a list share their unchanged elements, so what is known about an
// element, or about the order of the ids, is computed once.
import { type MergeType, storedText } from '../merge-type.js'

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

/** The ids of a list are scanned this often before they are indexed, which costs as much as many scans. */
const MAX_SCANS = 8

/** The ids of a list, in order. */
export class Ids {
  readonly list: readonly string[]
  #scans = 0
  #positions: ReadonlyMap<string, number> | undefined

  constructor(list: readonly string[]) {
    this.list = list
  }

  /** Returns -1 if no element has the id. */
  positionOf(id: string): number {
    if (this.#scans++ < MAX_SCANS) return this.list.indexOf(id)
    this.#positions ??= new Map(this.list.map((each, i) => [each, i]))
    return this.#positions.get(id) ?? -1
  }

  equals({ list }: Ids): boolean {
    return list === this.list || (list.length === this.list.length && list.every((id, i) => id === this.list[i]))
  }
}

const knownIds = new WeakMap<Items, Ids>()

export function idsOf(items: Items): Ids {
  let ids = knownIds.get(items)
  if (ids === undefined) knownIds.set(items, (ids = new Ids(items.map(({ id }) => id))))
  return ids
}

/** Records the ids of a new list, and returns the list. */
export function withIds<V>(items: Items<V>, ids: Ids): Items<V> {
  knownIds.set(items, ids)
  return items
}

/**
 * Returns a function that finds the position of an id, or -1. It first tries the element after the one that it found
 * last, so walking through another version of the list needs a search only where the two orders differ.
 */
export function finderIn(items: Items, first = 0): (id: string) => number {
  let next = first
  return (id) => {
    const at = next < items.length && items[next]!.id === id ? next : idsOf(items).positionOf(id)
    if (at >= 0) next = at + 1
    return at
  }
}
