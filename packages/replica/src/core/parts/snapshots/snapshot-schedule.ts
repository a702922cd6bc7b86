// Decides how much log justifies a snapshot (PROTOCOL 7). A snapshot costs time in proportion to the state, and saves a
// restart the replay of the log. Replay costs time for each byte and, above all, for each entry.
import { SNAPSHOT_EVERY_BYTES } from '@coppice/protocol'
import type { ReplicaOptions } from '../../options.ts'
import { SNAPSHOT } from '../../tuning.ts'

type Intervals = Pick<ReplicaOptions, 'snapshotEveryBytes' | 'snapshotEveryEntries'>

/** The part of the log that a restart would replay. */
export interface Replay {
  readonly bytes: number
  readonly entries: number
}

/**
 * Returns the log growth after which the next snapshot is due, in bytes. That is the size of the state, or less if the
 * entries are so small that replaying them would take longer than loading the state. `stateBytes` excludes the
 * `valueBytes` in the value files, which a snapshot does not write.
 */
export function intervalBytes(
  options: Intervals,
  stateBytes: number,
  { bytes, entries }: Replay,
  valueBytes = 0,
): number {
  const every = options.snapshotEveryBytes
  const withValues = Math.min(valueBytes, SNAPSHOT.logPerWrittenByte * stateBytes, SNAPSHOT.maxWaitWithValues * every)
  const interval = Math.max(every, Math.min(stateBytes, SNAPSHOT.maxWait * every), withValues)
  return entries > 0 ? Math.min(interval, (intervalEntries(options, stateBytes) * bytes) / entries) : interval
}

/**
 * Whether a snapshot that disturbs no client is worth its writes. The threshold grows with the state without a limit, so
 * that a large state is not rewritten after a few writes.
 */
export function isWorthEarlySnapshot(options: Intervals, stateBytes: number, { bytes, entries }: Replay): boolean {
  return (
    bytes >= SNAPSHOT.earlyFraction * Math.max(options.snapshotEveryBytes, stateBytes) ||
    entries >= SNAPSHOT.earlyFraction * intervalEntries(options, stateBytes)
  )
}

function intervalEntries({ snapshotEveryBytes, snapshotEveryEntries }: Intervals, stateBytes: number): number {
  const every = snapshotEveryEntries ?? Math.max(snapshotEveryBytes, SNAPSHOT_EVERY_BYTES) / SNAPSHOT.smallEntryBytes
  return Math.max(every, stateBytes / SNAPSHOT.snapshotBytesPerEntry)
}
