// The graceful end of a connection. Whatever would run forever is told to stop, and the connection stays open until the
// application's running work has ended.
import type { CoppiceError } from '@coppice/protocol'
import type { ClerkLike } from './api.js'
import { refusedCall } from './calls/failures.js'

/** @internal Counts the pieces of work that are running. */
export class WorkCount {
  #count = 0
  #waiters: (() => void)[] = []

  get isIdle(): boolean {
    return this.#count === 0
  }

  /** Returns the function that ends this piece of work. Only its first call counts. */
  enter(): () => void {
    this.#count++
    let hasLeft = false
    return () => {
      if (hasLeft) return
      hasLeft = true
      if (--this.#count === 0) for (const wake of this.#waiters.splice(0)) wake()
    }
  }

  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#waiters.push(resolve))
  }
}

/** @internal */
export class Drain {
  /** The application's callbacks and loop bodies that the connection waits for. */
  readonly work = new WorkCount()
  readonly #stops = new Set<() => void>()
  #hasBegun = false

  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** Calls `stop` when the drain begins, or now if it has begun. Returns a function that cancels the call. */
  onBegin(stop: () => void): () => void {
    if (this.#hasBegun) stop()
    else this.#stops.add(stop)
    return () => void this.#stops.delete(stop)
  }

  begin(): void {
    this.#hasBegun = true
    for (const stop of this.#stops) if (this.#stops.delete(stop)) stop()
  }

  /** Throws CLOSED once the drain has begun. */
  admit(what: string): void {
    if (this.#hasBegun) throw this.error(what)
  }

  error(what: string): CoppiceError {
    return refusedCall('CLOSED', `${what}: the connection is being closed`)
  }
}

const byClerk = new WeakMap<ClerkLike, Drain>()

/** @internal A real clerk has its drain as a property, so that all loaded copies of this package find the same one. */
export function drainOf(clerk: ClerkLike): Drain {
  let drain = clerk.drain ?? byClerk.get(clerk)
  if (drain === undefined) byClerk.set(clerk, (drain = new Drain()))
  return drain
}

/**
 * Counts the body of a `for await` loop as running work. A program that calls `next` by hand may never come back, so
 * nothing counts until the iterator has been asked for a loop.
 * @internal
 */
export class Loop {
  readonly #work: WorkCount
  #hasBegun = false
  #leave: (() => void) | undefined

  constructor(clerk: ClerkLike) {
    this.#work = drainOf(clerk).work
  }

  begin(): void {
    this.#hasBegun = true
  }

  enterBody(): void {
    if (this.#hasBegun) this.#leave ??= this.#work.enter()
  }

  leaveBody(): void {
    this.#leave?.()
    this.#leave = undefined
  }
}
