// The calls of one connection that hold or await one lock or semaphore, in the order of the store's queue. The store
// decides every grant. This line only tells a waiter the cheapest way to learn of its own:
//
// - While the calls ahead of it leave no room, a waiter cannot get a grant, so it needs no watch.
// - When one of them releases, the waiter repeats its request right behind the release. That confirms the grant in the
//   same round trip, unless another client is ahead in the store's queue.
import type { Clock, Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { perClerk } from '../calls/per-clerk.ts'

/** All waiters watch once the line has stood still for this long, because a holder may have lost its lock unawares. */
const STALL_MS = 250

/** The share of a semaphore that a call takes. A lock is a semaphore with a limit of 1. */
export interface Demand {
  /** Identifies the lock or the semaphore. */
  readonly line: string
  readonly weight: number
  readonly limit: number
}

/** How a waiter learns of its grant. */
export interface GrantListener {
  /** Starts the watch, unless it is open. */
  watch(): void
  askAgain(): void
}

interface Line {
  /** The total weight of the calls that hold, or that may get a grant at any time. */
  weight: number
  /** The other calls, oldest first. */
  readonly behind: Set<LinePlace>
  /** The latest place in the store's queue that a call of the line has had. */
  lastPlace: Index
  cancelStall?: (() => void) | undefined
}

const linesOf = perClerk(() => new Map<string, Line>())

/** The place of one call, from the reply that grants or queues its request until its hold or its wait ends. */
export class LinePlace {
  readonly #clock: Clock
  readonly #lines: Map<string, Line>
  readonly #line: Line
  readonly #demand: Demand
  #listener: GrantListener | undefined
  #hasLeft = false

  /** `place` is that in the store's queue, if the call waits. */
  constructor(clerk: ClerkLike, demand: Demand, place?: Index) {
    const lines = linesOf(clerk)
    let line = lines.get(demand.line)
    if (line === undefined) lines.set(demand.line, (line = { weight: 0, behind: new Set(), lastPlace: 0 }))
    this.#clock = clerk.clock
    this.#lines = lines
    this.#line = line
    // A call whose reply has been overtaken belongs in the middle of the line. It watches, and holds up nobody.
    const isLate = place !== undefined && place < line.lastPlace
    line.lastPlace = Math.max(line.lastPlace, place ?? 0)
    this.#demand = isLate ? { ...demand, weight: 0 } : demand
    if (isLate || (line.behind.size === 0 && this.#fits)) line.weight += this.#demand.weight
    else line.behind.add(this)
  }

  /** Sets the listener of a waiting call, or removes it. */
  listen(listener: GrantListener | undefined): void {
    this.#listener = listener
    if (listener === undefined) return
    if (this.#line.behind.has(this)) this.#awaitStall()
    else listener.watch()
  }

  /** Counts the call as one that holds or may get a grant. */
  advance(): void {
    if (this.#line.behind.delete(this)) this.#line.weight += this.#demand.weight
  }

  /** `releases` means that the caller submits a release in this turn of the event loop. Only the first call counts. */
  leave(releases = false): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    const line = this.#line
    const { line: name, weight } = this.#demand
    if (!line.behind.delete(this)) line.weight -= weight
    const waiting = line.behind.size
    for (const next of line.behind) {
      if (!next.#fits) break
      next.advance()
      if (releases) next.#listener?.askAgain()
      else next.#listener?.watch()
    }
    if (line.behind.size > 0 && line.behind.size === waiting) return
    line.cancelStall?.()
    line.cancelStall = undefined
    if (line.behind.size > 0) this.#awaitStall()
    else if (line.weight === 0 && this.#lines.get(name) === line) this.#lines.delete(name)
  }

  get #fits(): boolean {
    return this.#line.weight + this.#demand.weight <= this.#demand.limit
  }

  #awaitStall(): void {
    const line = this.#line
    line.cancelStall ??= this.#clock.after(STALL_MS, () => {
      line.cancelStall = undefined
      for (const place of line.behind) place.#listener?.watch()
    })
  }
}
