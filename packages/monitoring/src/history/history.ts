// Keeps one day of samples in bounded memory: one row per second for 15 minutes, and fewer rows for older data.
// Counters are cumulative, so they stay exact when rows are dropped. For a column that holds a maximum, each kept row
// includes the maximum of the rows dropped before it.
const TIERS = [
  { everyMs: 1_000, rows: 900 },
  { everyMs: 15_000, rows: 960 },
  { everyMs: 60_000, rows: 1_500 },
] as const

/** How a column is downsampled: `newest` keeps the last value of an interval, and `worst` keeps the maximum. */
export type Thinning = 'newest' | 'worst'

/** A time series of rows of numbers. The first column of each row is the time, in ms since 1970. */
export class History {
  readonly #tiers: readonly Tier[]

  constructor(columns: readonly Thinning[]) {
    this.#tiers = TIERS.map(({ everyMs, rows }) => new Tier(columns, everyMs, rows))
  }

  add(row: readonly number[]): void {
    for (const tier of this.#tiers) tier.add(row)
  }

  /** The newest row. */
  get last(): readonly number[] | undefined {
    return this.#tiers[0]!.rows(-Infinity).at(-1)
  }

  /** The rows of each resolution, oldest first. The finest resolution comes first. */
  tiers(): (readonly (readonly number[])[])[] {
    return this.#tiers.map((tier) => tier.rows(-Infinity))
  }

  /** The rows of the last `spanMs`, oldest first, at the finest resolution that covers that span. */
  rows(spanMs: number): readonly (readonly number[])[] {
    const tier = this.#tiers.find(({ spans }) => spans >= spanMs) ?? this.#tiers.at(-1)!
    return tier.rows((this.last?.[0] ?? 0) - spanMs)
  }
}

class Tier {
  readonly spans: number
  readonly #columns: readonly Thinning[]
  readonly #everyMs: number
  readonly #max: number
  readonly #ring: number[][] = []
  #next = 0
  #worst: number[] | undefined

  constructor(columns: readonly Thinning[], everyMs: number, rows: number) {
    this.#columns = columns
    this.#everyMs = everyMs
    this.#max = rows
    this.spans = everyMs * rows
  }

  add(row: readonly number[]): void {
    const worst = this.#worst
    const merged =
      worst === undefined
        ? [...row]
        : row.map((value, i) => (this.#columns[i] === 'worst' ? Math.max(value, worst[i]!) : value))
    const before = this.#ring.at(this.#next - 1)
    // Use the absolute difference, so that sampling continues even if the clock was set back.
    const sinceMs = before === undefined ? Infinity : Math.abs(merged[0]! - before[0]!)
    // Keep a row that is due within half a second, because samples arrive only about once a second.
    if (sinceMs < this.#everyMs - 500) {
      this.#worst = merged
      return
    }
    this.#worst = undefined
    this.#ring[this.#next] = merged
    this.#next = (this.#next + 1) % this.#max
  }

  rows(fromMs: number): readonly (readonly number[])[] {
    const inOrder = [...this.#ring.slice(this.#next), ...this.#ring.slice(0, this.#next)]
    return inOrder.filter((row) => row[0]! >= fromMs)
  }
}
