// A log-linear histogram of latencies, modelled on HdrHistogram. It is accurate to 0.1 % from 0.1 µs to 214 s, and
// needs constant time and space. Recording a sample takes about 10 ns. It must be that fast, because its cost is
// measured as part of the client.

/**
 * Buckets are 1 unit wide up to this value. Above it, each doubling has enough buckets that none is wider than 0.1 %.
 */
const LINEAR = 2_048
const HALF = LINEAR / 2
const UNITS_PER_MS = 10_000
const MAX_UNITS = 0x7fffffff
const BUCKETS = bucketOf(MAX_UNITS) + 1

/** The counts of the non-empty buckets, in the form that is sent between processes. */
export interface HistogramData {
  readonly buckets: readonly number[]
  readonly counts: readonly number[]
  readonly sumMs: number
  readonly maxMs: number
}

export class Histogram {
  readonly #counts = new Uint32Array(BUCKETS)
  #count = 0
  #sumMs = 0
  #maxMs = 0

  static from({ buckets, counts, sumMs, maxMs }: HistogramData): Histogram {
    const histogram = new Histogram()
    buckets.forEach((bucket, i) => {
      histogram.#counts[bucket] = counts[i]!
      histogram.#count += counts[i]!
    })
    histogram.#sumMs = sumMs
    histogram.#maxMs = maxMs
    return histogram
  }

  get count(): number {
    return this.#count
  }
  get maxMs(): number {
    return this.#maxMs
  }
  get meanMs(): number {
    return this.#count === 0 ? 0 : this.#sumMs / this.#count
  }

  record(ms: number): void {
    // Longer latencies are clamped to MAX_UNITS, and negative ones (a clock that stepped back) to 0.
    const units = ms * UNITS_PER_MS < MAX_UNITS ? Math.max((ms * UNITS_PER_MS) | 0, 0) : MAX_UNITS
    this.#counts[bucketOf(units)]!++
    this.#count++
    this.#sumMs += ms
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  /** The latency in ms that a fraction `p` of the samples did not exceed, or 0 without samples. */
  percentileMs(p: number): number {
    const rank = Math.max(Math.ceil(p * this.#count), 1)
    let seen = 0
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      seen += this.#counts[bucket]!
      if (seen >= rank) return Math.min(endOf(bucket) / UNITS_PER_MS, this.#maxMs)
    }
    return 0
  }

  /** The number of samples that did not exceed `ms`, accurate to the width of a bucket. */
  countUpTo(ms: number): number {
    let seen = 0
    for (let bucket = 0; bucket < BUCKETS && endOf(bucket) <= ms * UNITS_PER_MS; bucket++) seen += this.#counts[bucket]!
    return seen
  }

  add(other: Histogram): void {
    for (let bucket = 0; bucket < BUCKETS; bucket++) this.#counts[bucket]! += other.#counts[bucket]!
    this.#count += other.#count
    this.#sumMs += other.#sumMs
    this.#maxMs = Math.max(this.#maxMs, other.#maxMs)
  }

  data(): HistogramData {
    const buckets: number[] = []
    this.#counts.forEach((count, bucket) => {
      if (count > 0) buckets.push(bucket)
    })
    const counts = buckets.map((bucket) => this.#counts[bucket]!)
    return { buckets, counts, sumMs: this.#sumMs, maxMs: this.#maxMs }
  }
}

// Returns the bucket for a value. Each value below LINEAR has its own bucket; for larger values, the highest 11 bits
// select the bucket.
function bucketOf(units: number): number {
  if (units < LINEAR) return units
  const shift = 21 - Math.clz32(units)
  return shift * HALF + (units >>> shift)
}

/** The exclusive upper bound of the bucket, in units. */
function endOf(bucket: number): number {
  if (bucket < LINEAR) return bucket + 1
  const shift = Math.floor(bucket / HALF) - 1
  return (bucket - shift * HALF + 1) * 2 ** shift
}
