// Updates a lineage when its log is truncated or extended (PROTOCOL 5).
import { epochAt } from '@coppice/protocol'
import type { Epoch, Index, Lineage } from '@coppice/protocol'

/** Returns the lineage of only the entries below `end`. Epochs that have no entry below `end` are dropped. */
export function lineageBelow(lineage: Lineage, end: Index): Lineage {
  return lineage.filter(([, start]) => start < end)
}

/** The lineage after an entry of `epoch` is appended at `next` by a transfer. */
export function lineageWith(lineage: Lineage, epoch: Epoch, next: Index): Lineage {
  if (epochAt(lineage, next) === epoch && epochAt(lineage, next - 1) === epoch) return lineage
  // Drop trailing epochs without entries, because they may come from failed attempts whose numbers are above `epoch`.
  const below = lineageBelow(lineage, next)
  return epochAt(below, next) === epoch ? below : [...below, [epoch, next]]
}

/** Whether both lineages name the same epoch for every index below `end`. */
export function agreeBelow(a: Lineage, b: Lineage, end: Index): boolean {
  for (const [, start] of [...a, ...b]) if (start < end && epochAt(a, start) !== epochAt(b, start)) return false
  return true
}
