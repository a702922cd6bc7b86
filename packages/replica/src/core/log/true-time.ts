// True time (PROTOCOL 3, timeRange): milliseconds since 1970, between an earliest and a latest. A
// wall clock vouches for it once an operator has said how wrong it can be. `earliest` never goes
// back, for whoever asks: it goes from primary to primary with the log's time, and a new primary waits
// until it has passed whatever was told and not handed on.
import type { Epoch, Millis } from '@coppice/protocol'

/** True time is between both. */
export interface TimeRange {
  readonly earliestMs: Millis
  /** Infinity: nothing vouches for it. */
  readonly latestMs: Millis
}

/** What one replica knows of true time. */
export class TrueTime {
  /** How wrong the wall clock can be; undefined: nobody said. */
  readonly #errorMs: Millis | undefined
  /**
   * Wall clock minus own clock, at the least and at the most: they are not read at one moment. NaN
   * until the driver has told it.
   */
  #offsetLow = Number.NaN
  #offsetHigh = Number.NaN
  /** The latest `earliest` that was told here or heard of, and when by the own clock; 0: none. */
  #floor: Millis = 0
  #floorAt: Millis = 0
  /** The newest epoch that this process has led. */
  #led: Epoch = 0
  /** No other primary has told a later `earliest`; Infinity: not known yet. */
  #toldByOthers: Millis = 0

  constructor(errorMs: Millis | undefined) {
    this.#errorMs = errorMs
  }

  /** The wall clock showed `wallMs` at some moment between `before` and `now` of the own clock. */
  onHealth(wallMs: Millis, before: Millis, now: Millis): void {
    this.#offsetLow = wallMs - now
    this.#offsetHigh = wallMs - before
  }

  /** Somebody told that it was no earlier than this, and may have told so to others. */
  heard(earliestMs: Millis, now: Millis, drift: number): void {
    if (earliestMs <= this.#from(now, drift)) return
    this.#floor = earliestMs
    this.#floorAt = now
  }

  /** This replica begins to lead. Whoever led before has told no more than the true time of this moment. */
  lead(epoch: Epoch, now: Millis, drift: number): void {
    if (epoch !== this.#led + 1) this.#toldByOthers = this.range(now, drift).latestMs
    this.#led = epoch
  }

  /** What a primary may tell clients; undefined: nothing yet, for about twice the clock's error. */
  toTell(now: Millis, drift: number): TimeRange | undefined {
    // The driver is about to say what the wall clock shows.
    if (this.#errorMs !== undefined && Number.isNaN(this.#offsetLow)) return undefined
    const range = this.range(now, drift)
    this.#toldByOthers = Math.min(this.#toldByOthers, range.latestMs)
    // Where no clock vouches for an end, waiting would have none either.
    const isBehind = this.#toldByOthers !== Infinity && range.earliestMs < this.#toldByOthers
    return isBehind ? undefined : range
  }

  range(now: Millis, drift: number): TimeRange {
    const vouched = this.#errorMs !== undefined && !Number.isNaN(this.#offsetLow)
    if (vouched) this.heard(Math.floor(now + this.#offsetLow - this.#errorMs), now, drift)
    const earliestMs = Math.floor(this.#from(now, drift))
    const latestMs = vouched ? Math.ceil(now + this.#offsetHigh + this.#errorMs) : Infinity
    // Two clocks contradict each other, so one is wrong by more than was said: neither vouches for
    // an end.
    return { earliestMs, latestMs: latestMs < earliestMs ? Infinity : latestMs }
  }

  #from(now: Millis, drift: number): Millis {
    return this.#floor === 0 ? 0 : this.#floor + (now - this.#floorAt) / (1 + drift)
  }
}
