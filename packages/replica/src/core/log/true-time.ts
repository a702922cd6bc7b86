// True time (PROTOCOL 3, timeRange): an interval of milliseconds since 1970. A wall clock provides it once an operator
// has configured the clock's maximum error. `earliest` never decreases for any client. It passes from primary to
// primary with the log's time, and a new primary waits until it exceeds any value that was returned to a client but not
// passed on.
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
   * Bounds on the wall clock minus the core's clock, which are not read at the same moment. NaN until the driver has
   * reported the wall clock.
   */
  #offsetLow = Number.NaN
  #offsetHigh = Number.NaN
  /**
   * The highest `earliest` that this replica has returned or received, and the time of that on its own clock. It is 0
   * if there is none.
   */
  #floor: Millis = 0
  #floorAt: Millis = 0
  /** The newest epoch in which this process was the primary. */
  #led: Epoch = 0
  /** No other primary has returned a higher `earliest`. Infinity if this is not known yet. */
  #toldByOthers: Millis = 0

  constructor(errorMs: Millis | undefined) {
    this.#errorMs = errorMs
  }

  /** The wall clock showed `wallMs` at some moment between `before` and `now` of the own clock. */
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

  /** This replica becomes the primary. No earlier primary has returned more than the true time at this moment. */
  lead(epoch: Epoch, now: Millis, drift: number): void {
    if (epoch !== this.#led + 1) this.#toldByOthers = this.range(now, drift).latestMs
    this.#led = epoch
  }

  /**
   * Returns the interval that a primary may give to clients. It is undefined at first, for about twice the clock's
   * error.
   */
  toTell(now: Millis, drift: number): TimeRange | undefined {
    // The driver is about to report the wall clock.
    if (this.#errorMs !== undefined && Number.isNaN(this.#offsetLow)) return undefined
    const range = this.range(now, drift)
    this.#toldByOthers = Math.min(this.#toldByOthers, range.latestMs)
    // If no clock guarantees an upper bound, waiting would never end.
    const isBehind = this.#toldByOthers !== Infinity && range.earliestMs < this.#toldByOthers
    return isBehind ? undefined : range
  }

  range(now: Millis, drift: number): TimeRange {
    const vouched = this.#errorMs !== undefined && !Number.isNaN(this.#offsetLow)
    if (vouched) this.heard(Math.floor(now + this.#offsetLow - this.#errorMs), now, drift)
    const earliestMs = Math.floor(this.#from(now, drift))
    const latestMs = vouched ? Math.ceil(now + this.#offsetHigh + this.#errorMs) : Infinity
    // Two clocks contradict each other, so one exceeds its configured error, and neither can guarantee an upper bound.
    return { earliestMs, latestMs: latestMs < earliestMs ? Infinity : latestMs }
  }

  #from(now: Millis, drift: number): Millis {
    return this.#floor === 0 ? 0 : this.#floor + (now - this.#floorAt) / (1 + drift)
  }
}
