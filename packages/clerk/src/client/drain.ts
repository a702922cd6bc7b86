// The graceful end of a connection. Whatever would run forever is told to stop, and the connection stays open until the
// application's running work has ended.
import type { CoppiceError } from '@coppice/protocol'
import { sleepOn } from '@coppice/protocol'
import type { ClerkLike } from './api.ts'
import { refusedCall } from './calls/failures.ts'

/** Counts the pieces of work that are running. */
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

/** Carries a value through the awaits of a function, as Node's AsyncLocalStorage does. */
export interface AsyncContext<Value> {
  run<T>(value: Value, work: () => T): T
  getStore(): Value | undefined
  disable(): void
}

/** Work that has started during a drain. */
export interface LateWork {
  isRunning: boolean
}

/**
 * Work that the drain waits for can make every call. Yet a drain must end, even if new work keeps arriving from elsewhere.
 * A call does not show where it comes from, so all calls are admitted until the earlier work has ended. Work that starts
 * meanwhile runs in an async context, which admits its calls afterwards. A context slows down every promise of the
 * process, so none is used before the drain.
 */
export class Drain {
  /** Work whose calls cannot be recognized: it has started before the drain, or has joined it. */
  readonly work = new WorkCount()
  /** Work that `run` has started during the drain. */
  readonly lateWork = new WorkCount()
  readonly #stops = new Set<() => void>()
  #context: AsyncContext<LateWork> | undefined
  #hasBegun = false
  #isClosing = false

  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** Whether the caller may start new work. */
  get admits(): boolean {
    return !this.#isClosing || !this.work.isIdle || this.#context?.getStore()?.isRunning === true
  }

  /** Calls `stop` when the drain begins, or now if it has begun. Returns a function that cancels the call. */
  onBegin(stop: () => void): () => void {
    if (this.#hasBegun) stop()
    else this.#stops.add(stop)
    return () => void this.#stops.delete(stop)
  }

  begin(context: AsyncContext<LateWork> | undefined): void {
    this.#context ??= context
    this.#hasBegun = true
    for (const stop of this.#stops) if (this.#stops.delete(stop)) stop()
  }

  /** From now on, only running work may start new work. */
  beginClosing(): void {
    this.#isClosing = true
  }

  /** Called when the connection is closed. */
  end(): void {
    this.#context?.disable()
    this.#context = undefined
  }

  /** Runs work that the drain waits for, and that can make every call. It starts synchronously. */
  async run<T>(work: () => Promise<T> | T): Promise<T> {
    const context = this.#context
    const leave = (context === undefined ? this.work : this.lateWork).enter()
    const late = { isRunning: true }
    try {
      return await (context === undefined ? work() : context.run(late, work))
    } finally {
      late.isRunning = false
      leave()
    }
  }

  /** Throws CLOSED unless the caller may start new work. */
  admit(what: string): void {
    if (!this.admits) throw this.error(what)
  }

  /** Throws CLOSED once the drain has begun. This is for calls whose result has no end of its own. */
  admitEndless(what: string): void {
    if (this.#hasBegun) throw this.error(what)
  }

  error(what: string): CoppiceError {
    return refusedCall('CLOSED', `${what}: the connection is being closed`)
  }
}

const byClerk = new WeakMap<ClerkLike, Drain>()

/** A real clerk has its drain as a property, so that all loaded copies of this package find the same one. */
export function drainOf(clerk: ClerkLike): Drain {
  let drain = clerk.drain ?? byClerk.get(clerk)
  if (drain === undefined) byClerk.set(clerk, (drain = new Drain()))
  return drain
}

/**
 * A loop that starts during a drain ends normally after this many ms. A program may start loop after loop, which would
 * block the process if each ended at once.
 */
const LATE_LOOP_MS = 20

/** Resolves when a loop that has started during a drain should end. Throws CLOSED on a closed connection. */
export async function endOfLateLoop(clerk: ClerkLike, what: string): Promise<void> {
  if (clerk.state === 'closed') throw refusedCall('CLOSED', `${what}: the connection was closed`)
  await sleepOn(clerk.clock, LATE_LOOP_MS)
}

/**
 * Counts the body of a `for await` loop as running work. A program that calls `next` by hand may never come back, so
 * nothing counts until the iterator has been asked for a loop.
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
