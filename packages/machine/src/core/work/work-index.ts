// The index of pending work: timers, effects and idempotency keys by kind, due time and order of creation. It is not
// part of the state. It is built from the state at its first use, and then follows the edits of the state.
import type { Millis } from '@coppice/protocol'
import type { Effect, RememberedReply, Root, Timer } from '../root.ts'
import { EDIT, type Edit } from '../state/edit.ts'

export interface Due {
  readonly id: string
  readonly at: Millis
  /** Orders the work that is due at the same time. */
  readonly rank: number | string
}

interface Node extends Due {
  readonly lane: string
  /** The position in the heap of its lane. */
  slot: number
}

const isBefore = (a: Due, b: Due): boolean => a.at < b.at || (a.at === b.at && a.rank < b.rank)

export class WorkIndex {
  readonly #timers: Table<Timer>
  readonly #keys = new Table<RememberedReply>(({ until }) => until)
  readonly #effects = new Table<Effect>(
    ({ notBefore }) => notBefore,
    ({ name }) => name,
  )

  /** Before log format 7, timers that are due at the same time run in the order of their ids. */
  constructor(ranksTimersById: boolean) {
    this.#timers = new Table<Timer>(({ at }) => at, undefined, ranksTimersById)
  }

  nextTimer({ timers }: Root): Due | undefined {
    return this.#timers.first(timers, '', 1)[0]
  }

  /** Returns up to `count` idempotency keys, those that expire first. */
  nextKeys({ keys }: Root, count: number): Due[] {
    return keys === undefined ? [] : this.#keys.first(keys, '', count)
  }

  /** Returns up to `count` effects with these names, those that are due first. */
  nextEffects({ outbox }: Root, names: readonly string[], count: number): Due[] {
    const found = [...new Set(names)].flatMap((name) => this.#effects.first(outbox.waiting, name, count))
    return found.sort((a, b) => (isBefore(a, b) ? -1 : 1)).slice(0, count)
  }

  follow(edit: Edit): void {
    this.#timers.follow(edit)
    this.#keys.follow(edit)
    this.#effects.follow(edit)
  }
}

/** The index of one Map of the state. Each lane is a binary min-heap. */
class Table<T> {
  readonly #dueOf: (work: T) => Millis
  readonly #laneOf: (work: T) => string
  readonly #ranksById: boolean
  readonly #nodes = new Map<string, Node>()
  readonly #lanes = new Map<string, Node[]>()
  /** The Map that the index describes. Undefined while the index is inconsistent, in case its update is interrupted. */
  #source: ReadonlyMap<string, T> | undefined
  #created = 0

  constructor(dueOf: (work: T) => Millis, laneOf: (work: T) => string = () => '', ranksById = false) {
    this.#dueOf = dueOf
    this.#laneOf = laneOf
    this.#ranksById = ranksById
  }

  first(source: ReadonlyMap<string, T>, lane: string, count: number): Due[] {
    const isCurrent = source === this.#source
    this.#source = undefined
    if (!isCurrent) {
      this.#nodes.clear()
      this.#lanes.clear()
      for (const [id, work] of source) this.#update(id, work)
    }
    const heap = this.#lanes.get(lane) ?? []
    const taken: Node[] = []
    while (taken.length < count - 1 && heap.length > 0) taken.push(remove(heap, heap[0]!))
    const found = heap.length > 0 ? [...taken, heap[0]!] : taken
    for (const node of taken) place(heap, node, heap.push(node) - 1)
    this.#source = source
    return found
  }

  follow({ container, kind, key, value }: Edit): void {
    const source = this.#source
    if (container !== source) return
    this.#source = undefined
    if (kind === EDIT.clear) return
    this.#update(key as string, value as T | undefined)
    this.#source = source
  }

  #update(id: string, work: T | undefined): void {
    const known = this.#nodes.get(id)
    if (known !== undefined) {
      const heap = this.#lanes.get(known.lane)!
      remove(heap, known)
      if (heap.length === 0) this.#lanes.delete(known.lane)
    }
    if (work === undefined) return void this.#nodes.delete(id)
    const rank = known?.rank ?? (this.#ranksById ? id : this.#created++)
    const node = { id, at: this.#dueOf(work), rank, lane: this.#laneOf(work), slot: 0 }
    const heap = this.#lanes.get(node.lane) ?? []
    this.#lanes.set(node.lane, heap)
    this.#nodes.set(id, node)
    place(heap, node, heap.push(node) - 1)
  }
}

function remove(heap: Node[], node: Node): Node {
  const last = heap.pop()!
  if (last !== node) place(heap, last, node.slot)
  return node
}

/** Puts a node into the heap at `vacant`, and moves it up or down until the heap is in order. */
function place(heap: Node[], node: Node, vacant: number): void {
  let slot = vacant
  for (;;) {
    const parent = (slot - 1) >> 1
    const left = 2 * slot + 1
    const child = left + 1 < heap.length && isBefore(heap[left + 1]!, heap[left]!) ? left + 1 : left
    const rises = slot > 0 && isBefore(node, heap[parent]!)
    if (!rises && !(child < heap.length && isBefore(heap[child]!, node))) break
    const next = rises ? parent : child
    heap[slot] = heap[next]!
    heap[slot]!.slot = slot
    slot = next
  }
  heap[slot] = node
  node.slot = slot
}
