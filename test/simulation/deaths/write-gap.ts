// The longest time in which no client's write was acknowledged.
import type { Cluster } from '@coppice/sim/internal/kit'

export class WriteGap {
  readonly #c: Cluster
  #since: number | undefined
  #longestMs = 0

  constructor(c: Cluster) {
    this.#c = c
    c.workload!.onWritten = () => this.#note()
  }

  /** Starts the measurement. */
  start(): void {
    this.#since = this.#c.kernel.now
  }

  /** The longest time without an acknowledged write, in ms. The measurement stops when the faults end. */
  get longestMs(): number {
    return this.#longestMs
  }

  #note(): void {
    if (this.#since === undefined || this.#c.healed) return
    this.#longestMs = Math.max(this.#longestMs, this.#c.kernel.now - this.#since)
    this.#since = this.#c.kernel.now
  }
}
