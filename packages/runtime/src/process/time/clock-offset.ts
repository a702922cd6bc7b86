// Tracks the offset between two clocks that cannot be read at the same instant. It keeps the bounds on the offset that
// are consistent with all readings. A reading outside those bounds shows that one clock has jumped.
import type { Millis } from '@coppice/protocol'

/**
 * The lower and upper bound of the amount by which one clock jumped relative to the other. Both bounds are negative for
 * a jump backwards.
 */
export interface Jump {
  readonly least: Millis
  readonly most: Millis
}

/** The offset of one clock from another. Drift is reported as many small jumps. */
export class ClockDistance {
  #low: Millis = -Infinity
  #high: Millis = Infinity

  /**
   * Records that the offset between the two clocks is between `low` and `high`. Returns undefined if this range is
   * consistent with earlier readings; otherwise returns the size of the jump.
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
