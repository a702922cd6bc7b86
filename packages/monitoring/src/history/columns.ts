// The columns that are sampled from a replica every second; the dashboard refers to them by name. Counters are
// cumulative for the process, and the dashboard computes their increase.
import { DURATION_BOUNDS_MS, type CountedDurations, type ReplicaStats } from '@coppice/protocol'
import type { Thinning } from './history.ts'

interface Column {
  readonly name: string
  readonly thinning: Thinning
  readonly value: (now: ReplicaStats, before: ReplicaStats | undefined) => number
}

/** The quantile of the write latency that is sampled. */
const P99_QUANTILE = 0.99

const STATS_COLUMNS: readonly Column[] = [
  { name: 'epoch', thinning: 'newest', value: ({ epoch }) => epoch },
  { name: 'isPrimary', thinning: 'newest', value: ({ isPrimary }) => isPrimary },
  { name: 'writes', thinning: 'newest', value: ({ writes }) => writes.count },
  { name: 'writesMs', thinning: 'newest', value: ({ writes }) => writes.sumMs },
  { name: 'slowWriteMs', thinning: 'worst', value: (now, before) => slowest(now.writes, before?.writes) },
  { name: 'reads', thinning: 'newest', value: ({ reads }) => reads.count },
  { name: 'lag', thinning: 'worst', value: ({ lag }) => Math.max(0, ...Object.values(lag)) },
  { name: 'commitIndex', thinning: 'newest', value: ({ commitIndex }) => commitIndex },
]

/** The first column is the time in ms since 1970. */
export const COLUMNS: readonly Pick<Column, 'name' | 'thinning'>[] = [
  { name: 'atMs', thinning: 'newest' },
  ...STATS_COLUMNS,
]

export function rowOf(atMs: number, now: ReplicaStats, before: ReplicaStats | undefined): number[] {
  return [atMs, ...STATS_COLUMNS.map(({ value }) => value(now, before))]
}

/**
 * Estimates the p99 of the samples that were added since `before`, as the upper bound of the histogram bucket that
 * contains it. Returns 0 if no samples were added.
 */
function slowest(now: CountedDurations, before: CountedDurations | undefined): number {
  const since = now.buckets.map((count, i) => count - (before?.buckets[i] ?? 0))
  let left = (now.count - (before?.count ?? 0)) * P99_QUANTILE
  if (left <= 0) return 0
  const bucket = since.findIndex((count) => (left -= count) <= 0)
  return DURATION_BOUNDS_MS[bucket] ?? DURATION_BOUNDS_MS.at(-1)! * 2
}
