// The failure timeout that the detector applies (PROTOCOL 2.8). An idle replica reports at an interval that is derived
// from the timeout, and learns of a change only with the answer to a report. A lower timeout therefore applies only
// after the former one has passed once more.
import type { Millis } from '@coppice/protocol'

export class FailTimeout {
  #ms: Millis = 0
  /** The time from which a lower timeout applies, or Infinity if none has been chosen. */
  #loweredAt: Millis = Infinity

  /** Follows `chosenMs`, the timeout in the group's register, and returns the timeout that applies now. */
  follow(now: Millis, chosenMs: Millis): Millis {
    if (chosenMs >= this.#ms || now >= this.#loweredAt) {
      this.#ms = chosenMs
      this.#loweredAt = Infinity
    } else if (this.#loweredAt === Infinity) this.#loweredAt = now + this.#ms
    return this.#ms
  }
}
