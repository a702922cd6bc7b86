// Limits the operations in flight to as many as complete within a target latency (PROTOCOL 5 R9). A fixed number cannot
// do that, because the cost of an operation varies a thousandfold. Like TCP, the window times one operation per round
// trip.
import type { Millis } from '../cluster/ids.ts'

/** An operation may have to wait for up to two earlier batches, even if there is no overload. */
const BASE_FACTOR = 2.5
/** A latency above this is overload, whatever the distance. */
const MAX_BASE_MS = 1_000
const BASE_STEP_MS = 20
/** A window that has been mostly empty for this long returns to its initial size, because the workload may change. */
const UNUSED_MS = 1_000

/** The sizes of a window, in operations. */
export interface WindowBounds {
  readonly min: number
  readonly initial: number
  readonly max: number
}

/** Operations have ascending positions, such as log indexes or request ids. */
export class AdaptiveWindow {
  /** Invariant: min <= size <= max. */
  size: number
  readonly #bounds: WindowBounds
  readonly #targetOf: (usualMs: Millis) => Millis
  /** The latency without load: the lowest since the window was last nearly empty. */
  #baseMs: Millis = 0
  /** The position of the operation that is being timed, or Infinity. */
  #timed = Infinity
  #timedAt: Millis = 0
  /** The most operations that were in flight since `#timedAt`. */
  #peak = 0
  #usedAt: Millis = 0

  /** `targetOf` returns the latency to aim at, given the latency that is usual without overload. */
  constructor(bounds: WindowBounds, targetOf: (usualMs: Millis) => Millis) {
    this.#targetOf = targetOf
    this.#bounds = bounds
    this.size = bounds.initial
  }

  get isTiming(): boolean {
    return this.#timed !== Infinity
  }

  /** The number of operations that may start now. It is negative if the window has shrunk below `inFlight`. */
  space(now: Millis, inFlight: number): number {
    if (4 * inFlight >= this.size) this.#usedAt = now
    else if (now - this.#usedAt > UNUSED_MS) this.size = this.#bounds.initial
    // The window shrinks only when the timed operation completes. If that is overdue, more work would only pile up.
    const isLate = this.isTiming && now - this.#timedAt > this.#targetMs
    return (isLate ? this.#bounds.min : this.size) - inFlight
  }

  /** The operations up to `position` have started, and are included in `inFlight`. */
  onStarted(now: Millis, position: number, inFlight: number): void {
    if (4 * inFlight >= this.size) this.#usedAt = now
    if (this.isTiming) return void (this.#peak = Math.max(this.#peak, inFlight))
    this.#timed = position
    this.#timedAt = now
    this.#peak = inFlight
  }

  /** The operation at `position` has completed. */
  onCompleted(now: Millis, position: number): void {
    if (position < this.#timed) return
    this.#timed = Infinity
    const { min, max } = this.#bounds
    // A clock that goes back must not yield a negative size.
    const latencyMs = Math.max(0, now - this.#timedAt)
    const peak = this.#peak
    // Only a nearly empty window can show that the base has risen, and a single stall must not raise it far.
    const highestMs = peak <= min ? Math.min(MAX_BASE_MS, 2 * this.#baseMs + BASE_STEP_MS) : this.#baseMs
    this.#baseMs = Math.min(highestMs, latencyMs)
    const targetMs = this.#targetMs
    const fitting = Math.ceil((peak * targetMs) / latencyMs)
    if (latencyMs > targetMs && peak > min) this.#resize(now, Math.max(min, Math.min(this.size, fitting)))
    else if (latencyMs <= targetMs && peak >= this.size) this.#resize(now, Math.min(max, 2 * this.size, fitting))
  }

  /** The operations in flight were lost or rejected. Their retries begin with a window of at most `size`. */
  restart(now: Millis, size: number): void {
    this.#timed = Infinity
    this.#resize(now, Math.min(this.size, size))
  }

  get #targetMs(): Millis {
    return this.#targetOf(BASE_FACTOR * this.#baseMs)
  }

  #resize(now: Millis, size: number): void {
    this.size = size
    this.#usedAt = now
  }
}
