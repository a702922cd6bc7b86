// The history of the replicas, which is loaded once and then extended with the newest row of each update.
import type { SeenServer } from '../api/cluster-api.ts'

/** One sample of a server's statistics. Its first column is the time in ms. */
type Row = readonly number[]
type Sample = Readonly<Record<'atMs' | 'isPrimary' | 'writes' | 'reads' | 'writesMs' | 'slowWriteMs' | 'lag', number>>
export type Line = (now: Sample, before: Sample) => number | undefined
export type Series = [times: number[], ...lines: (number | null)[][]]
/** The response of `/page/past`, by server. */
export type Recorded = Readonly<Record<string, { readonly columns: readonly string[]; readonly rows: Row[] }>>
export type Span = (typeof SPANS)[number]

export const SPANS = [
  { name: '15 minutes', ms: 15 * 60_000, everyMs: 1_000 },
  { name: '4 hours', ms: 4 * 3_600_000, everyMs: 15_000 },
  { name: '24 hours', ms: 24 * 3_600_000, everyMs: 60_000 },
]

export class Past {
  #span = SPANS[0]!
  #columns: readonly string[] = []
  /** Rows of each server, oldest first. */
  #rows = new Map<string, Row[]>()
  /** The last two rows of each server that answers. */
  readonly #newest = new Map<string, [Row | undefined, Row]>()

  load(span: Span, recorded: Recorded): void {
    this.#span = span
    const found = Object.entries(recorded)
    this.#columns = found[0]?.[1].columns ?? []
    this.#rows = new Map(found.map(([id, { rows }]) => [id, rows]))
  }

  /** Appends the newest rows of an update. */
  add({ servers }: { readonly servers: readonly Pick<SeenServer, 'id' | 'row' | 'kind' | 'silence'>[] }): void {
    for (const { id, row, kind, silence } of servers) {
      if (row === null || kind === 'config') continue
      const [, before] = this.#newest.get(id) ?? []
      if (silence !== null) this.#newest.delete(id)
      else if (before?.[0] !== row[0]) this.#newest.set(id, [before, row])
      const rows = this.#rows.get(id) ?? []
      this.#rows.set(id, rows)
      if (row[0]! - (rows.at(-1)?.[0] ?? 0) >= this.#span.everyMs - 500) rows.push(row)
      while (rows.length > 0 && rows[0]![0]! < row[0]! - this.#span.ms) rows.shift()
    }
  }

  /**
   * Returns the times, and the values of each of `lines` at those times. A line maps a row and its predecessor to a
   * value, or to undefined if it is unknown. The values of several servers at the same time are summed.
   */
  table(lines: readonly Line[]): Series {
    const { everyMs } = this.#span
    const slot = (atMs: number): number => Math.round(atMs / everyMs)
    const all = [...this.#rows.values()]
    const slots = [...new Set(all.flatMap((rows) => rows.map(([atMs]) => slot(atMs!))))].sort((x, y) => x - y)
    const place = new Map(slots.map((each, i) => [each, i]))
    const values = lines.map((line) => {
      const sums = new Array<number | null>(slots.length).fill(null)
      for (const rows of all) {
        const own = new Map<number, number>()
        for (let i = 1; i < rows.length; i++) {
          const found = line(this.#named(rows[i]!), this.#named(rows[i - 1]!))
          if (found !== undefined) own.set(place.get(slot(rows[i]![0]!))!, found)
        }
        // Servers sample at different moments, so one that skips a slot keeps its previous value.
        for (const [at, value] of [...own]) if (!own.has(at + 1) && own.has(at + 2)) own.set(at + 1, value)
        for (const [at, value] of own) sums[at] = (sums[at] ?? 0) + value
      }
      return sums
    })
    // The newest slot is held back until all servers have reported it.
    return [slots.map((each) => (each * everyMs) / 1_000), ...values].map((column) => column.slice(0, -1)) as Series
  }

  /** The current value of `line`, summed over all responding servers; undefined when it is unknown. */
  now(line: Line): number | undefined {
    const newest = [...this.#newest.values()]
      .map(([before, now]) => (before === undefined ? undefined : line(this.#named(now), this.#named(before))))
      .filter((value) => value !== undefined)
    return newest.length === 0 ? undefined : newest.reduce((x, y) => x + y)
  }

  #named(row: Row): Sample {
    return Object.fromEntries(this.#columns.map((name, i) => [name, row[i]])) as Sample
  }
}

/** The increase of a counter since the previous row; undefined after a reset. */
export function growth(now: Sample, before: Sample, name: keyof Sample): number | undefined {
  const grown = now[name] - before[name]
  return grown >= 0 && now.atMs > before.atMs ? grown : undefined
}

/** The increase per second. */
export function rate(now: Sample, before: Sample, name: keyof Sample): number | undefined {
  const grown = growth(now, before, name)
  return grown === undefined ? undefined : (1_000 * grown) / (now.atMs - before.atMs)
}

/**
 * The positions of the values that a line would not show: those in a run of at most a hundredth of the chart's width,
 * with a gap on both sides.
 */
export function isolatedPoints(values: readonly (number | null)[]): number[] {
  const longest = Math.max(1, values.length / 100)
  const points: number[] = []
  for (let start = 0, end = 0; start < values.length; start = ++end) {
    while (end < values.length && values[end] !== null) end++
    if (end - start <= longest) for (let i = start; i < end; i++) points.push(i)
  }
  return points
}
