// Latencies in ms, counted in a histogram of `perf_hooks`. Percentiles are accurate to 0.1 % from 0.1 µs to 214 s. The
// mean and the maximum are exact.
import { createHistogram, importHistogram } from 'node:perf_hooks'

// Node has these since 26.9, but @types/node does not declare them.
declare module 'node:perf_hooks' {
  interface Histogram {
    /** The fraction of the samples that do not exceed `value`. */
    cdf(value: number): number
    export(): Uint8Array
  }
  function importHistogram(data: Uint8Array): RecordableHistogram
}

const UNITS_PER_MS = 10_000
const MAX_UNITS = 0x7fffffff

/** Clamps to the histogram's range. A latency is negative if the clock has stepped back. */
const unitsOf = (ms: number): number => Math.min(Math.max(Math.ceil(ms * UNITS_PER_MS), 1), MAX_UNITS)

/** A histogram as JSON, in which it is sent between processes. */
export interface HistogramData {
  /** The exported counts, in base64. */
  readonly counts: string
  readonly sumMs: number
  readonly maxMs: number
}

export class Histogram {
  readonly #counts = createHistogram({ highest: MAX_UNITS })
  #sumMs = 0
  #maxMs = 0

  static from({ counts, sumMs, maxMs }: HistogramData): Histogram {
    const histogram = new Histogram()
    histogram.#counts.add(importHistogram(Buffer.from(counts, 'base64')))
    histogram.#sumMs = sumMs
    histogram.#maxMs = maxMs
    return histogram
  }

  get count(): number {
    return this.#counts.count
  }
  get maxMs(): number {
    return this.#maxMs
  }
  get meanMs(): number {
    return this.count === 0 ? 0 : this.#sumMs / this.count
  }

  record(ms: number): void {
    this.#counts.record(unitsOf(ms))
    this.#sumMs += ms
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  /** The latency in ms that a fraction `p` of the samples did not exceed, or 0 without samples. */
  percentileMs(p: number): number {
    if (this.count === 0) return 0
    // Node takes the nearest rank, which may cover less than `p`.
    const rank = Math.max(Math.ceil(p * this.count), 1)
    return Math.min(this.#counts.percentile(100 * (rank / this.count)) / UNITS_PER_MS, this.#maxMs)
  }

  /** The number of samples that did not exceed `ms`, accurate to the width of a bucket. */
  countUpTo(ms: number): number {
    return Math.round(this.#counts.cdf(unitsOf(ms)) * this.count)
  }

  add(other: Histogram): void {
    this.#counts.add(other.#counts)
    this.#sumMs += other.#sumMs
    this.#maxMs = Math.max(this.#maxMs, other.#maxMs)
  }

  data(): HistogramData {
    return { counts: Buffer.from(this.#counts.export()).toString('base64'), sumMs: this.#sumMs, maxMs: this.#maxMs }
  }
}
