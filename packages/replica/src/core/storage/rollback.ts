// A cluster that was started from older copies of its directories must not reuse the indexes that clients have seen since
// (PROTOCOL P7). Each replica therefore extends its log by the same number of empty entries, and saves the result as a snapshot.
// Equal logs thus stay equal. The entries are uncommitted until the next epoch begins, and the snapshot leaves no log
// that another replica could copy or this one could truncate, so unequal logs are replaced whole.
import type { Index } from '@coppice/protocol'

/** The prefix of the id of such a snapshot. */
export const SKIPPED = 'skipped.'

/** The assumed maximum number of entries that were written after the copies were taken. */
const MIN_SKIP = 2 ** 36
const SKIP_STEP = 2 ** 8

/** A watch may start this far in the future of a log that has skipped. One that is further ahead is from another rollback. */
export const MAX_FUTURE_ENTRIES = 2 ** 20

/** The 32-bit checksum of the new cluster id separates two rollbacks to the same copies. */
export const indexAfterRollback = (end: Index, checksum: number): Index => end + MIN_SKIP + checksum * SKIP_STEP
