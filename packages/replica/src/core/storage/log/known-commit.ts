// What a replica knows to be committed when it starts (PROTOCOL M9). Each source is a lower bound.
import { epochAt, type Index, type Lineage } from '@coppice/protocol'
import type { CommitPoint } from '../../options.ts'
import { segmentStart } from './plan-delta.ts'

/** `stored` was written together with a record. `noted` comes from outside the store, and may belong to another log. */
export function knownCommit(
  lineage: Lineage,
  end: Index,
  stored: Index | undefined,
  noted: CommitPoint | undefined,
): Index {
  const isOfThisLog = noted !== undefined && noted[0] <= end && epochAt(lineage, noted[0] - 1) === noted[1]
  // C2: an epoch that has entries was active, so everything before it is committed.
  return Math.max(segmentStart(lineage, end - 1), Math.min(stored ?? 0, end), isOfThisLog ? noted[0] : 0)
}
