// The order of a query's results, which is that of Agenda's Redis backend.
import type { JobsSort, JobWithState } from 'agenda'

type Field = keyof JobsSort
type Rank = (job: JobWithState) => number | string

/** The fields in their order of precedence, which does not depend on their order in the query. */
const RANKS: Readonly<Record<Field, Rank>> = {
  nextRunAt: (job) => job.nextRunAt?.getTime() ?? Infinity,
  priority: (job) => job.priority,
  lastRunAt: (job) => job.lastRunAt?.getTime() ?? 0,
  lastFinishedAt: (job) => job.lastFinishedAt?.getTime() ?? 0,
  name: (job) => job.name,
  data: (job) => JSON.stringify(job.data) ?? '',
}

/** Ties, and queries without `sort`, have the latest run first. */
const TIE_BREAKERS: readonly (readonly [Rank, 'desc'])[] = [
  [(job) => job.nextRunAt?.getTime() ?? 0, 'desc'],
  [RANKS.lastRunAt, 'desc'],
]

export function inOrder(sort: JobsSort = {}): (a: JobWithState, b: JobWithState) => number {
  const named = (Object.keys(RANKS) as Field[]).filter((field) => sort[field] !== undefined)
  const criteria = [...named.map((field) => [RANKS[field], sort[field]] as const), ...TIE_BREAKERS]
  return (a, b) => {
    for (const [rank, direction] of criteria) {
      const difference = compare(rank(a), rank(b))
      if (difference !== 0) return direction === 'asc' ? difference : -difference
    }
    return 0
  }
}

function compare(a: number | string, b: number | string): number {
  if (typeof a === 'string') return a.localeCompare(String(b))
  return a === b ? 0 : a < Number(b) ? -1 : 1
}
