// Bulk work takes what commits leave over (PROTOCOL 5 R11). Each copy and each backup has a token bucket, whose rate
// rises while commits are about as fast as at the minimum rate, and falls when they are slower. The delay of commits
// shows contention for a disk, a link or a CPU alike, on any member.
import { assert, CURRENT_MS, type Millis } from '@coppice/protocol'
import { BULK } from '../tuning.ts'
import type { CommitTotals } from './commit-waits.ts'

export class BulkPace {
  readonly #totals: () => CommitTotals
  /** Invariant: at least `BULK.minBytesPerMs`. */
  #bytesPerMs: number = BULK.minBytesPerMs
  /** The allowance at the time `#at`. The next piece is due when it is not negative. */
  #balance: number = BULK.burstBytes
  #at: Millis
  /** The mean wait of a commit that this work does not explain. */
  #usualMs: Millis = 0
  /** A moving average of the waits. The usual wait follows it downwards, so one fast interval sets no standard. */
  #averageMs: Millis = 0
  #fellAt: Millis = -Infinity
  /** The end of the last interval that had commits, if they were delayed. */
  #delayedAt: Millis = -Infinity
  /** The beginning of the current interval of measurement, and the bytes spent in it. */
  #interval: { readonly at: Millis; readonly totals: CommitTotals; bytes: number }

  constructor(now: Millis, totals: () => CommitTotals) {
    this.#totals = totals
    this.#at = now
    this.#interval = { at: now, totals: totals(), bytes: 0 }
  }

  /** The time at which the next piece may be sent, at most `BULK.maxWaitMs` after the last. */
  get dueAt(): Millis {
    return this.#at - Math.trunc(this.#balance / this.#bytesPerMs)
  }

  /** Records that a piece has been sent. */
  spend(now: Millis, bytes: number): void {
    const earned = Math.min((now - this.#at) * this.#bytesPerMs, BULK.burstBytes - this.#balance)
    this.#at = now
    if (now - this.#interval.at >= BULK.intervalMs) this.#adjust(now)
    this.#interval.bytes += bytes
    this.#balance = Math.max(this.#balance + Math.max(0, earned) - bytes, -BULK.maxWaitMs * this.#bytesPerMs)
  }

  /** Allows `bytes` in addition to the rate. */
  grant(bytes: number): void {
    this.#balance = Math.min(this.#balance + bytes, BULK.maxGrantedBytes)
  }

  #adjust(now: Millis): void {
    const before = this.#interval
    const totals = this.#totals()
    this.#interval = { at: now, totals, bytes: 0 }
    const wasDelayed = now - this.#delayedAt <= CURRENT_MS
    const elapsedMs = now - before.at
    const achieved = before.bytes / elapsedMs
    const waitedMs = totals.waitedMs - before.totals.waitedMs
    const count = totals.count - before.totals.count
    // The differences are negative once after a core has been reloaded.
    if (count > 0 && waitedMs >= 0) {
      this.#learn(now, waitedMs / count)
      this.#delayedAt = this.#isDelay(waitedMs / count, (elapsedMs - waitedMs) / count) ? now : -Infinity
    }
    if (this.#isDelay(totals.pendingMs, Infinity)) this.#delayedAt = now
    // A single short delay may be jitter, and only stops the growth.
    if (this.#delayedAt === now && (wasDelayed || totals.pendingMs > BULK.intervalMs)) {
      if (this.#bytesPerMs > BULK.minBytesPerMs) this.#fellAt = now
      this.#bytesPerMs = Math.max(BULK.minBytesPerMs, BULK.decrease * Math.min(this.#bytesPerMs, achieved))
    } else if (now - this.#delayedAt > CURRENT_MS && 2 * achieved > this.#bytesPerMs) {
      // A rate that the work is far from reaching has not been shown to be harmless, and does not grow.
      this.#bytesPerMs *= this.#fellAt === -Infinity ? BULK.firstGrowth : BULK.growth
    }
    assert(this.#bytesPerMs >= BULK.minBytesPerMs, 'bulk work always makes progress')
  }

  #learn(now: Millis, waitMs: Millis): void {
    // A delay that remains at the minimum rate has another cause, such as a higher load.
    if (this.#bytesPerMs === BULK.minBytesPerMs && now - this.#fellAt > BULK.drainMs)
      this.#usualMs = this.#averageMs = waitMs
    this.#averageMs += BULK.smoothing * (waitMs - this.#averageMs)
    this.#usualMs = Math.min(this.#usualMs, this.#averageMs)
  }

  /** `idleMs` is the mean time between two waits. */
  #isDelay(waitMs: Millis, idleMs: Millis): boolean {
    return waitMs - this.#usualMs > Math.max(BULK.delayPart * this.#usualMs, Math.min(idleMs, BULK.maxIdleDelayMs))
  }
}
