// Keeps one day of samples in bounded memory: one row per second for 15 minutes, and fewer rows for older data.
// Counters stay exact when rows are dropped. A column that holds a maximum keeps the maximum over all rows that were
// dropped since the previous row.
const TIERS = [
  { everyMs: 1_000, rows: 900 },
  { everyMs: 15_000, rows: 960 },
  { everyMs: 60_000, rows: 1_500 },
] as const

/** How a column is downsampled. */
export type Thinning = 'newest' | 'worst'

/** The first column is the time, ms since 1970. */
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
    // If the clock was set back, the difference counts as elapsed time, so that sampling continues.
    const sinceMs = before === undefined ? Infinity : Math.abs(merged[0]! - before[0]!)
    // Samples arrive every second or slightly later, so half a second early counts as on time.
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
