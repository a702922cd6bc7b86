// The reads that were sent and may still be answered, by id. Ids are consecutive and few are in flight, so an array
// serves as a ring buffer. Collisions overflow into a map.
import { assert } from '@coppice/protocol'
import type { Call } from '../calls/call.ts'

/** A power of two. */
const PLACES = 4_096
const NONE: readonly (Call | undefined)[] = Array.from({ length: PLACES }, () => undefined)

export class SentReads {
  /** Allocated with the first read. */
  #places: (Call | undefined)[] = []
  #occupied = 0
  readonly #others = new Map<number, Call>()

  get(id: number): Call | undefined {
    const call = this.#places[id & (PLACES - 1)]
    if (call !== undefined && call.id === id) return call
    return this.#others.size === 0 ? undefined : this.#others.get(id)
  }

  /** Registers the newest transmission of `call` under its id. */
  add(call: Call): void {
    if (this.#places.length === 0) this.#places = NONE.slice()
    const place = call.id & (PLACES - 1)
    const before = this.#places[place]
    if (before !== undefined) this.#others.set(before.id, before)
    else this.#occupied++
    this.#places[place] = call
  }

  /** Keeps accepting a reply under the current id of `call`, which is about to get a new one. */
  keepEarlier(call: Call): void {
    assert(this.get(call.id) === call, 'only a read that was sent can be resent')
    this.delete(call.id)
    this.#others.set(call.id, call)
  }

  delete(id: number): void {
    const place = id & (PLACES - 1)
    if (this.#places[place]?.id === id) {
      this.#places[place] = undefined
      this.#occupied--
    } else if (this.#others.size > 0) this.#others.delete(id)
  }

  /** All transmissions in the order of their ids. */
  entries(): [number, Call][] {
    const all: [number, Call][] = [...this.#others]
    if (this.#occupied > 0) for (const call of this.#places) if (call !== undefined) all.push([call.id, call])
    return all.sort(([a], [b]) => a - b)
  }
}
