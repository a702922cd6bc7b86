// Decides whether the next durable write runs inline on the event loop or in the thread pool (measurements in
// docs/internals/design/storage.md). An inline write costs less CPU time but blocks everything else, which pays off while the
// disk is fast.

/** If recent inline writes average more than this many milliseconds, the disk is too slow for them. */
const SLOW_MEAN_MS = 0.4
/** If a single inline write takes more than this many milliseconds, the disk also counts as too slow. */
const SLOW_ONCE_MS = 10
/** The weight of one write in the moving average. */
const WEIGHT = 1 / 16
/**
 * The initial and the maximum number of writes that run in the thread pool before an inline write is tried again. The
 * number doubles each time inline writes prove too slow.
 */
const FIRST_POOL_WRITES = 64
const MAX_POOL_WRITES = 4_096
/** After this many fast inline writes, earlier failures are forgotten. */
const GOOD_AFTER = 256

export class InlineSyncPolicy {
  #poolWrites = FIRST_POOL_WRITES
  #nextPoolWrites = FIRST_POOL_WRITES
  #meanMs = -1
  #good = 0

  get isInline(): boolean {
    return this.#poolWrites === 0
  }

  /** Records a write in the thread pool. */
  wroteInPool(): void {
    if (this.#poolWrites > 0) this.#poolWrites--
  }

  /** Records the duration of an inline write. */
  wroteInline(ms: number): void {
    this.#meanMs = this.#meanMs < 0 ? ms : this.#meanMs + (ms - this.#meanMs) * WEIGHT
    if (this.#meanMs <= SLOW_MEAN_MS && ms <= SLOW_ONCE_MS) {
      if (++this.#good >= GOOD_AFTER) this.#nextPoolWrites = FIRST_POOL_WRITES
      return
    }
    this.#poolWrites = this.#nextPoolWrites
    this.#nextPoolWrites = Math.min(this.#nextPoolWrites * 2, MAX_POOL_WRITES)
    this.#meanMs = -1
    this.#good = 0
  }
}
