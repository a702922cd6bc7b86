// A cluster that was started from older copies of its directories must not reuse the indexes that clients have seen since
// (PROTOCOL P7). Each replica therefore extends its log by the same number of empty entries, and saves the result as a snapshot.
// Equal logs thus stay equal. The entries are uncommitted until the next epoch begins, and the snapshot leaves no log
// that another replica could copy or this one could truncate, so unequal logs are replaced whole.
import { resetTimeOf, type ClusterId, type Index } from '@coppice/protocol'
import { firstIndexAbove } from './restored.ts'

/** The prefix of the id of such a snapshot. */
export const SKIPPED = 'skipped.'

/** No epoch has this many entries, unless it ends with an earlier skip. */
export const MAX_EPOCH_ENTRIES = 2 ** 36

/** A watch may start this far in the future of a log that has skipped. One that is further ahead is from another rollback. */
export const MAX_FUTURE_ENTRIES = 2 ** 20

/**
 * Returns the end of a log after its skip, or undefined if no indexes are left. The log continues where that of a restore
 * would at the time in the new cluster id. That time and `epochStart`, the first index of the log's last epoch, are the
 * same at all members, so they skip equally far.
 */
export function indexAfterRollback(end: Index, epochStart: Index, clusterId: ClusterId): Index | undefined {
  const entries = (end - epochStart) % MAX_EPOCH_ENTRIES
  const first = firstIndexAbove(end - entries, resetTimeOf(clusterId) ?? 0, 0)
  return first === undefined ? undefined : first + entries
}
