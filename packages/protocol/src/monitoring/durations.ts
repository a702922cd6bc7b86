// A histogram of durations, whose size does not depend on the number of samples. Pure.
import type { Millis } from '../cluster/ids.ts'

/**
 * The upper bounds of the histogram's buckets, in ms. Each bound is twice the previous bound. An extra bucket counts
 * the durations above the last bound.
 */
export const DURATION_BOUNDS_MS: readonly Millis[] = Array.from({ length: 16 }, (_, i) => 2 ** (i - 2))

/** A snapshot of a histogram: the number of samples, their sum, and the count in each bucket. */
export interface CountedDurations {
  readonly count: number
  readonly sumMs: Millis
  readonly buckets: readonly number[]
}

/** A histogram of durations. */
export class Durations {
  #count = 0
  #sumMs = 0
  readonly #buckets = new Float64Array(DURATION_BOUNDS_MS.length + 1)

  /** Records `times` samples of `ms` each. */
  add(ms: Millis, times = 1): void {
    let i = 0
    while (i < DURATION_BOUNDS_MS.length && ms > DURATION_BOUNDS_MS[i]!) i++
    this.#buckets[i]! += times
    this.#count += times
    this.#sumMs += Math.max(0, ms) * times
  }

  get counted(): CountedDurations {
    return { count: this.#count, sumMs: this.#sumMs, buckets: [...this.#buckets] }
  }
}
