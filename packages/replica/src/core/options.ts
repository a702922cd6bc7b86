// The options of a new core: its settings, and the time that the previous core has saved.
import type { Epoch, Index, ListHistory, Millis, NodeId, Release, TimelineSpan } from '@coppice/protocol'
import type { Counts } from './counts.ts'
import type { Position } from './journal/record.ts'
import type { ScrubOptions } from './journal/scrub-ports.ts'
import type { ValueOptions } from './journal/values/ports.ts'

/** The settings that the host knows before recovery. */
export interface ReplicaOptions {
  readonly id: NodeId
  readonly address: string
  readonly zone?: string
  /**
   * The config servers from the command line. A list that the replica has received from the config service, or has
   * stored earlier, takes precedence.
   */
  readonly configServers: readonly { readonly id: NodeId; readonly address: string }[]
  /** Tells an outdated `configServers` from a new one (M4). */
  readonly listHistory?: ListHistory
  /** The desired number of members of the group. Default: the config servers' setting for a new group. */
  readonly wanted?: number
  /** Whether the replica is a standby that never becomes a member by itself (F3). */
  readonly nonVoting?: boolean | undefined
  /**
   * For an additional group: after this long without work, the replica stops all heartbeats and lease renewals.
   * Default: never.
   */
  readonly restAfterMs?: Millis
  /**
   * For the first group of a process: after this long without work, the replica stops renewing its lease and slows
   * its heartbeats. Default: never.
   */
  readonly idleAfterMs?: Millis
  /** @internal The ranges that gateways may watch at this replica. Default: as many as other watches. */
  readonly maxFeeds?: number
  readonly pid: number
  /** When the process started. */
  readonly startedAt: Millis
  readonly version: string
  /**
   * The seed for the core's jitter and nonces. It is random in production, and derived from the simulation's seed in
   * the simulator.
   */
  readonly seed: number
  /**
   * `snapshotEveryBytes` is the log growth that triggers a snapshot. `minLogBytesKept` is the amount of log that
   * compaction retains. Production uses the values in limits.ts, and the simulator uses small values.
   */
  readonly snapshotEveryBytes: number
  readonly minLogBytesKept: number
  /** The number of entries that triggers a snapshot. Default: about a million. The simulator uses a small value. */
  readonly snapshotEveryEntries?: number
  /**
   * The size limit of the recent changes that are kept for watchers, in bytes. Default: CHANGE_LOG_BYTES. The
   * simulator uses a small value.
   */
  readonly changeLogBytes?: number
  /** The work that the state machine does in one slice. Default: SLICE.work. The simulator uses small values. */
  readonly sliceWork?: number
  /**
   * Present if the host executes `journal` effects. It is the position from which the disk has the journal that the
   * snapshot names. Without it, the journal stays in memory, and snapshots hold the history.
   */
  readonly journalStart?: Position
  /** Present if the host has value files. Without it, all values stay in memory. */
  readonly values?: ValueOptions | undefined
  /** Present if the host executes the requests of the scrub. */
  readonly scrub?: ScrubOptions | undefined
  /** The highest commit index that the store has kept with a record. Default: none. */
  readonly storedCommitIndex?: Index | undefined
  /** The statistics of the previous core, which this one continues. Default: new statistics. */
  readonly counts?: Counts
  /** The maximum error of this host's wall clock in milliseconds, or undefined if no bound is guaranteed. */
  readonly clockErrorMs?: Millis
  /** The newest log format that this program supports. Default: the newest one defined. */
  readonly newestLogFormat?: number
  /** The replica agrees to no data format that this release cannot read. Default: no limit. */
  readonly holdVersion?: Release | undefined
  /**
   * The spans of the last `keepTimeline`, and the wall clock minus the core's clock. A transfer needs that offset even if
   * it precedes the first health report. Without this option, the history is dated by log time alone.
   */
  readonly timeline?: { readonly spans: readonly TimelineSpan[]; readonly wallOffsetMs: Millis } | undefined
}

/**
 * A saved reading of the log's time. The host keeps it outside the store, and passes it to the next core after a
 * restart or reload.
 */
export interface KeptTime {
  /** The epoch of the primary that the time came from. */
  readonly epoch: Epoch
  readonly elapsedMs: Millis
  /** A lower bound on the time that has passed since the reading was saved, in ms. */
  readonly agoMs: Millis
  /**
   * True if `agoMs` was measured by one process's clock, and false if it was measured by the host's clocks across a
   * restart.
   */
  readonly sure: boolean
  readonly commit?: CommitPoint | undefined
}

/** A commit index, and the epoch of the entry before it. */
export type CommitPoint = readonly [index: Index, epoch: Epoch]
