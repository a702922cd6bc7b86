// True time (PROTOCOL 3, timeRange): an interval of milliseconds since 1970 that contains the real time. The wall clock
// provides this interval once an operator has configured the clock's maximum error. The lower bound `earliest` never
// decreases for any client. Each primary passes it on to the next, together with the log's time. The old primary may
// have returned a higher value to a client than it passed on, so a new primary waits until its own `earliest` exceeds
// any such value.
import type { Epoch, Millis } from '@coppice/protocol'

/** An interval that contains the true time. */
export interface TimeRange {
  readonly earliestMs: Millis
  /** Infinity if no clock guarantees an upper bound. */
  readonly latestMs: Millis
}

/** One replica's knowledge of the true time. */
export class TrueTime {
  /** The maximum error of the wall clock, or undefined if it was not configured. */
  readonly #errorMs: Millis | undefined
  /**
   * Bounds on the difference between the wall clock and the core's clock. There are two bounds because the clocks are
   * not read at the same moment. NaN until the driver has reported the wall clock.
   */
  #offsetLow = Number.NaN
  #offsetHigh = Number.NaN
  /**
   * The highest `earliest` that this replica has returned or received (0 if there is none), and the time on the
   * replica's own clock when it did so.
   */
  #floor: Millis = 0
  #floorAt: Millis = 0
  /** The newest epoch in which this process was the primary. */
  #led: Epoch = 0
  /** An upper bound on every `earliest` that other primaries have returned. Infinity if no bound is known yet. */
  #toldByOthers: Millis = 0

  constructor(errorMs: Millis | undefined) {
    this.#errorMs = errorMs
  }

  /** Records that the wall clock showed `wallMs` at some moment between `before` and `now` on the core's clock. */
  onHealth(wallMs: Millis, before: Millis, now: Millis): void {
    this.#offsetLow = wallMs - now
    this.#offsetHigh = wallMs - before
  }

  /** Another server reports this lower bound, and may have returned it to clients. */
  heard(earliestMs: Millis, now: Millis, drift: number): void {
    if (earliestMs <= this.#from(now, drift)) return
    this.#floor = earliestMs
    this.#floorAt = now
  }

  /**
   * Called when this replica becomes the primary. No earlier primary can have returned an `earliest` above the current
   * true time, so the current upper bound covers all values that they returned.
   */
  lead(epoch: Epoch, now: Millis, drift: number): void {
    if (epoch !== this.#led + 1) this.#toldByOthers = this.range(now, drift).latestMs
    this.#led = epoch
  }

  /**
   * Returns the interval that a primary may give to clients. A new primary gets undefined at first, for about twice the
   * clock's maximum error.
   */
  toTell(now: Millis, drift: number): TimeRange | undefined {
    // The driver is about to report the wall clock.
    if (this.#errorMs !== undefined && Number.isNaN(this.#offsetLow)) return undefined
    const range = this.range(now, drift)
    this.#toldByOthers = Math.min(this.#toldByOthers, range.latestMs)
    // Do not wait if no clock guarantees an upper bound, because the wait would never end.
    const isBehind = this.#toldByOthers !== Infinity && range.earliestMs < this.#toldByOthers
    return isBehind ? undefined : range
  }

  range(now: Millis, drift: number): TimeRange {
    const vouched = this.#errorMs !== undefined && !Number.isNaN(this.#offsetLow)
    if (vouched) this.heard(Math.floor(now + this.#offsetLow - this.#errorMs), now, drift)
    const earliestMs = Math.floor(this.#from(now, drift))
    const latestMs = vouched ? Math.ceil(now + this.#offsetHigh + this.#errorMs) : Infinity
    // If the bounds cross, two clocks contradict each other. One of them must exceed its configured error, so no upper
    // bound can be guaranteed.
    return { earliestMs, latestMs: latestMs < earliestMs ? Infinity : latestMs }
  }

  #from(now: Millis, drift: number): Millis {
    return this.#floor === 0 ? 0 : this.#floor + (now - this.#floorAt) / (1 + drift)
  }
}
