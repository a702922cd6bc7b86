// Measures how long this process stalled because it was busy, collecting garbage, or not scheduled.
const EVERY_MS = 5

export class Stalls {
  #at = performance.now()
  #longestMs = 0
  readonly #timer = setInterval(() => this.#note(), EVERY_MS)

  /** Returns the longest stall since the previous call, in ms. */
  take(): number {
    const longestMs = this.#longestMs
    this.#longestMs = 0
    return longestMs
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #note(): void {
    const now = performance.now()
    this.#longestMs = Math.max(this.#longestMs, now - this.#at - EVERY_MS)
    this.#at = now
  }
}
