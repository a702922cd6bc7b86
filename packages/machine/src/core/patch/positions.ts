// Finds where values are in the lists and arrays of the previous state.
import type { Place } from '../state/reads.ts'
import { elementsOf } from '../state/stored.ts'
import { childOf } from './format.ts'

/** A list is scanned this often before it is indexed. */
const MAX_SCANS = 16
/** An array of up to this length is always scanned. */
const MAX_UNINDEXED = 64

/** Finds the first position of a value in a list. */
export class Positions {
  readonly #list: readonly unknown[]
  #scans = 0
  #index: Map<unknown, number> | undefined

  constructor(list: readonly unknown[]) {
    this.#list = list
  }

  /** Returns -1 if the list lacks the value. */
  of(value: unknown): number {
    if (this.#scans++ < MAX_SCANS) return this.#list.indexOf(value)
    if (this.#index === undefined) {
      this.#index = new Map()
      for (let i = this.#list.length - 1; i >= 0; i--) this.#index.set(this.#list[i], i)
    }
    return this.#index.get(value) ?? -1
  }
}

export class Locator {
  #arrays: Map<readonly unknown[], Positions> | undefined

  /** Returns -1 if the elements lack the value. */
  positionIn(elements: readonly unknown[], value: unknown): number {
    if (elements.length <= MAX_UNINDEXED) return elements.indexOf(value)
    let positions = (this.#arrays ??= new Map()).get(elements)
    if (positions === undefined) this.#arrays.set(elements, (positions = new Positions(elements)))
    return positions.of(value)
  }

  /** Returns the key that a value had in its parent, or undefined if the command has put the value there. */
  keyOf({ parent, key, base, isKey }: Place): unknown {
    const container = parent!.base
    const isArray = Array.isArray(container)
    if (isKey === true || (!isArray && typeof base !== 'string') || childOf(container, key) === base) return key
    // A value that was read after a splice has its new position as its key.
    const position = isArray ? this.positionIn(elementsOf(container), base) : -1
    return position < 0 ? undefined : position
  }
}
