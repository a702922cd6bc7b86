// Describes how far a copy, a backup or a restore has come, and estimates the time left from its recent rate.
import type { Millis } from '@coppice/protocol'
import { BULK } from '../tuning.ts'

const MiB = 1024 * 1024

interface Sample {
  readonly at: Millis
  readonly bytes: number
}

export class BulkProgress {
  /** The rate is measured since `#older`, which is one to two windows ago. */
  #older: Sample
  #newer: Sample
  #bytes = 0

  constructor(now: Millis) {
    this.#older = this.#newer = { at: now, bytes: 0 }
  }

  /** The bytes that are done. */
  get bytes(): number {
    return this.#bytes
  }

  add(now: Millis, bytes: number): void {
    this.#bytes += bytes
    if (now - this.#newer.at < BULK.rateWindowMs) return
    this.#older = this.#newer
    this.#newer = { at: now, bytes: this.#bytes }
  }

  /**
   * Returns a phrase such as "512 of 2048 MiB, about 15 s left". Returns undefined at first, so that short work shows
   * no progress.
   */
  describe(now: Millis, leftBytes: number): string | undefined {
    const [ms, bytes] = [now - this.#older.at, this.#bytes - this.#older.bytes]
    if (ms < BULK.quietMs || bytes === 0) return undefined
    const left = Math.max(0, leftBytes)
    const seconds = Math.max(1, Math.round((left * ms) / bytes / 1_000))
    const time = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
    return `${Math.floor(this.#bytes / MiB)} of ${Math.ceil((this.#bytes + left) / MiB)} MiB, about ${time} left`
  }
}
