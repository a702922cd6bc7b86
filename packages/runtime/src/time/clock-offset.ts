// How far two clocks are apart, of which neither can be read at an exact moment: the bounds that
// all readings leave, until a reading does not fit.
import type { Millis } from '@coppice/protocol'

/**
 * By how much one clock has moved against the other: at least, and at most; both are negative when
 * it went back.
 */
export interface Jump {
  readonly least: Millis
  readonly most: Millis
}

/** One clock's distance from another. Drift between the two is told as many small jumps. */
export class ClockDistance {
  #low: Millis = -Infinity
  #high: Millis = Infinity

  /**
   * A reading says that the distance is between `low` and `high`. The answer is undefined if it can
   * be what it was.
   */
  observe(low: Millis, high: Millis): Jump | undefined {
    const before = { low: this.#low, high: this.#high }
    if (low <= before.high && high >= before.low) {
      this.#low = Math.max(low, before.low)
      this.#high = Math.min(high, before.high)
      return undefined
    }
    this.#low = low
    this.#high = high
    return low > before.high
      ? { least: low - before.high, most: high - before.low }
      : { least: high - before.low, most: low - before.high }
  }
}
