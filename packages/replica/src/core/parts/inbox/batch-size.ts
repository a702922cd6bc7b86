// The number of requests that a state machine in another process runs at once (PROTOCOL 5 R10). Their cost is unknown
// until they have run, so the size follows the processor time of the last batch.
import type { Millis } from '@coppice/protocol'
import { BATCH } from '../../tuning.ts'

export class BatchSize {
  size: number = BATCH.initial
  #measuredAt: Millis = -Infinity

  /** Returns the size of the next batch. */
  begin(now: Millis): number {
    if (now - this.#measuredAt > BATCH.forgetMs) this.size = Math.min(this.size, BATCH.initial)
    return this.size
  }

  measured(count: number, ms: Millis, now: Millis): void {
    this.#measuredAt = now
    const fits = Math.floor((count * BATCH.ms) / Math.max(ms, 0.001))
    // The size only grows as far as batches have really been used.
    const size = ms > BATCH.ms ? fits : Math.max(this.size, Math.min(fits, 2 * count))
    this.size = Math.max(1, Math.min(size, BATCH.max))
  }
}
