// Medians and pairwise ratios of repeated runs. The runs of two systems alternate, so both runs of a pair see the host
// in the same state. The ratio of a pair is therefore more meaningful than the ratio of two averages.

export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((x, y) => x - y)
  const middle = Math.floor(sorted.length / 2)
  if (sorted.length === 0) return Number.NaN
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2
}

/** The order of the systems in a run. It alternates, because a system's background work slows down the next one. */
export function inOrderOf<System>(run: number, systems: readonly System[]): readonly System[] {
  return run % 2 === 0 ? systems : [...systems.slice(0, 1), ...systems.slice(1).reverse()]
}

export function spreadOf(values: readonly number[]): Spread {
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) }
}

/** The ratios of `ours` to `theirs`, run by run. */
export function pairRatios(ours: readonly number[], theirs: readonly number[]): Spread {
  const pairs = Math.min(ours.length, theirs.length)
  return spreadOf(Array.from({ length: pairs }, (_, i) => ours[i]! / theirs[i]!))
}
