// Estimates when a log entry was committed, from the samples of the commit index. The store keeps no such times.
import type { Index, Millis } from '@coppice/protocol'
import type { EntryAge } from '@coppice/protocol/internal/helpers'
import { COLUMNS } from './columns.ts'

type Row = readonly number[]

const [EPOCH, COMMIT_INDEX] = ['epoch', 'commitIndex'].map((name) => COLUMNS.findIndex((each) => each.name === name))

/** `tiers` are those of a History. Returns undefined if there are no samples yet. `nowMs` is in ms since 1970. */
export function entryAge(tiers: readonly (readonly Row[])[], index: Index, nowMs: Millis): EntryAge | undefined {
  const hasEntry = (row: Row): boolean => row[COMMIT_INDEX!]! > index
  // Use the finest resolution that reaches back to before the entry.
  const rows = tiers.find(([first]) => first !== undefined && !hasEntry(first)) ?? tiers.at(-1)!
  if (rows.length === 0) return undefined
  const at = rows.findIndex(hasEntry)
  // A coarse tier may have no row after the entry yet, although the finest one has.
  const [before, after] = at < 0 ? [rows.at(-1), tiers[0]!.find(hasEntry)] : [rows[at - 1], rows[at]]
  if (after === undefined) return { ms: 0, isLowerBound: false }
  // A server that joins the group copies old entries.
  return { ms: Math.max(0, nowMs - after[0]!), isLowerBound: before?.[EPOCH!] !== after[EPOCH!] }
}
