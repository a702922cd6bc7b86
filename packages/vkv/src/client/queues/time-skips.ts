// Follows the skips of an embedded cluster. A skip moves the clients' clock when it begins, and reports a jump at its end.
import type { Clock, Millis } from '@coppice/protocol'

export class TimeSkips {
  readonly close: () => void
  readonly #clock: Clock
  /** The skipped time when the latest skip had ended. */
  #skippedMs: Millis | undefined
  #endedAt: Millis = -Infinity
  #onEnd: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#skippedMs = clock.skippedMs
    const cancel = clock.onJump?.(() => {
      if (this.isSkipping) this.#endedAt = clock.now()
      this.#skippedMs = clock.skippedMs
      this.#onEnd?.()
    })
    this.close = () => cancel?.()
  }

  get isSkipping(): boolean {
    return this.#clock.skippedMs !== this.#skippedMs
  }

  end(): Promise<void> {
    return new Promise((resolve) => (this.#onEnd = resolve))
  }

  /** Returns how much of a wait that ends now was skipped. The job's next pause begins that much earlier, as in real time. */
  partOf(waitedMs: Millis): Millis {
    if (this.#endedAt === -Infinity) return 0
    return Math.floor(Math.max(0, Math.min(this.#skippedMs!, waitedMs - (this.#clock.now() - this.#endedAt))))
  }
}
