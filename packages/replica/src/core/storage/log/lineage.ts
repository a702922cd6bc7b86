// Updates a lineage (the list of a log's epochs with their start indexes) when the log is truncated or extended
// (PROTOCOL 5).
import { epochAt } from '@coppice/protocol'
import type { Epoch, Index, Lineage } from '@coppice/protocol'

/**
 * Truncates a lineage (a log's epochs with their start indexes) at `end`. Epochs that have no entry below `end` are
 * dropped.
 */
export function lineageBelow(lineage: Lineage, end: Index): Lineage {
  return lineage.filter(([, start]) => start < end)
}

/**
 * Returns the lineage (the log's epochs with their start indexes) after a transfer has appended an entry of `epoch` at
 * index `next`.
 */
export function lineageWith(lineage: Lineage, epoch: Epoch, next: Index): Lineage {
  if (epochAt(lineage, next) === epoch && epochAt(lineage, next - 1) === epoch) return lineage
  // Drop trailing epochs without entries, because they may come from failed attempts whose numbers are above `epoch`.
  const below = lineageBelow(lineage, next)
  return epochAt(below, next) === epoch ? below : [...below, [epoch, next]]
}

/** Whether two lineages (lists of epochs with their start indexes) assign the same epoch to every index below `end`. */
export function agreeBelow(a: Lineage, b: Lineage, end: Index): boolean {
  return commonEnd(a, b, end) === end
}

/** The first index to which two lineages assign different epochs, or `end` if there is none below it. */
export function commonEnd(a: Lineage, b: Lineage, end: Index): Index {
  let common = end
  for (const [, start] of [...a, ...b]) if (start < common && epochAt(a, start) !== epochAt(b, start)) common = start
  return common
}
