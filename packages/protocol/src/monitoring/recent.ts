// Statistics of the last few seconds of a measurement, in constant space.
import type { Millis } from '../cluster/ids.ts'

/** The longest period that `Recent` covers, in ms. */
export const RECENT_MS = 10_000
/** The period of a current measurement, in ms. A delay that is older says little about the next moment. */
export const CURRENT_MS = 2_000
/** The period of a typical measurement, in ms. No single stall that a member survives fills half of it. */
export const TYPICAL_MS = 6_000
const BUCKET_MS = 500

interface Bucket {
  readonly from: Millis
  count: number
  sum: number
  min: number
  max: number
}

/** The samples of the last RECENT_MS. A sample may count for up to half a second longer than the requested period. */
export class Recent {
  /** Oldest first. */
  readonly #buckets: Bucket[] = []

  /** A wait that `isComplete` has ended. One that has not says nothing about how short waits can be. */
  add(now: Millis, value: number, isComplete = true): void {
    let last = this.#buckets.at(-1)
    if (last === undefined || now - last.from >= BUCKET_MS) {
      this.#buckets.push((last = { from: now - (now % BUCKET_MS), count: 0, sum: 0, min: Infinity, max: 0 }))
      while (now - this.#buckets[0]!.from >= RECENT_MS + BUCKET_MS) this.#buckets.shift()
    }
    last.count++
    last.sum += value
    if (isComplete) last.min = Math.min(last.min, value)
    last.max = Math.max(last.max, value)
  }

  /**
   * Takes the greatest sample of each half second, and returns their median and the second greatest. A delay that
   * recurs thus counts even if it hits few samples, and a single one does not. Undefined if most of the period is empty.
   * `lowMs` is the second least of the least samples, and so a delay that nearly all samples have.
   */
  typical(now: Millis): { ms: Millis; lowMs: Millis; highMs: Millis } | undefined {
    const buckets = this.#buckets.filter(({ from }) => now - from < TYPICAL_MS)
    const maxima = buckets.map(({ max }) => Math.round(max))
    if (maxima.length < TYPICAL_MS / BUCKET_MS / 2) return undefined
    maxima.sort((a, b) => a - b)
    const ms = maxima[(maxima.length - 1) >> 1]!
    const minima = buckets.map(({ min }) => Math.min(ms, Math.round(min))).sort((a, b) => a - b)
    return { ms, lowMs: minima[1]!, highMs: maxima.at(-2)! }
  }

  /** The number, the mean and the maximum of the samples of the last `ms`. All are 0 if there is no sample. */
  over(now: Millis, ms: Millis = RECENT_MS): { count: number; mean: number; max: number } {
    let [count, sum, max] = [0, 0, 0]
    for (const bucket of this.#buckets) {
      if (now - bucket.from >= ms + BUCKET_MS) continue
      count += bucket.count
      sum += bucket.sum
      max = Math.max(max, bucket.max)
    }
    return { count, mean: count === 0 ? 0 : sum / count, max }
  }
}
