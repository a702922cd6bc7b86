// Decides whether the next durable write runs inline on the event loop or in the thread pool (measurements in
// docs/internals/design/storage.md). An inline write costs less CPU time but blocks everything else, which pays off while the
// disk is fast, or while writes are so rare that they block little.

/** If recent inline writes average more than this many milliseconds, the disk is too slow for them. */
const SLOW_MEAN_MS = 0.4
/** If a single inline write takes more than this many milliseconds, the disk also counts as too slow. */
const SLOW_ONCE_MS = 10
/** The weight of one write in the moving average. */
const WEIGHT = 1 / 16
/**
 * The initial and the maximum number of writes that pass before the disk is tried again as a fast one. The
 * number doubles each time inline writes prove too slow.
 */
const FIRST_POOL_WRITES = 64
const MAX_POOL_WRITES = 4_096
/** After this many fast inline writes, earlier failures are forgotten. */
const GOOD_AFTER = 256

/**
 * A write is rare if the logs of its process have rested `restFactor` times as long as their last writes took. Such writes
 * block the event loop for at most a sixth of the time. They run inline unless this log's last write took over `maxMs`.
 */
const RARE = { restFactor: 5, maxMs: 3 }

/** The state that the logs of one event loop share. */
export interface LogRest {
  /** Writes that begin before this time are not rare. */
  until: number
}

export class InlineSyncPolicy {
  readonly #rest: LogRest
  #lastMs = Infinity
  #poolWrites = FIRST_POOL_WRITES
  #nextPoolWrites = FIRST_POOL_WRITES
  #meanMs = -1
  #good = 0

  constructor(rest: LogRest) {
    this.#rest = rest
  }

  isInline(now: number): boolean {
    return this.#poolWrites === 0 || (now >= this.#rest.until && this.#lastMs <= RARE.maxMs)
  }

  /** Records a write for which `isInline` was asked at `begun`. */
  wrote(begun: number, ended: number): void {
    const ms = ended - begun
    this.#lastMs = ms
    this.#rest.until = Math.max(this.#rest.until, ended + RARE.restFactor * ms)
    if (this.#poolWrites > 0) this.#poolWrites--
    else this.#judgeDisk(ms)
  }

  #judgeDisk(ms: number): void {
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
