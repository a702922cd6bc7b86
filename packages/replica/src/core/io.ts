// The inputs and effects of a replica's core (PROTOCOL 2–5, 7).
import type {
  ClientToReplica,
  ClusterId,
  CommonEffect,
  CommonInput,
  ConfigServerEntry,
  Configuration,
  Epoch,
  FromReplicaServer,
  GroupName,
  Index,
  Lineage,
  MemoryRoom,
  ListHistory,
  Millis,
  NodeId,
  Release,
  ReplicaToClient,
  StoreId,
  TimelineSpan,
  ToReplicaServer,
} from '@coppice/protocol'
import type { Journal } from './journal/journal.js'
import type { Position } from './journal/record.js'
import type { JournalDone, JournalEffect } from './journal/requests.js'
import type { Block } from './journal/mark.js'
import type { NamedGap } from './journal/values/ports.js'
import type { FileDamage, ScrubOptions } from './journal/scrub-ports.js'
import type { ValueMark, ValueOptions } from './journal/values/ports.js'
import type { ClerkTable } from './state/exactly-once.js'
import type { TokenTable } from './state/tokens/token-table.js'
import type { Counts } from './counts.js'
import type { StateMachine } from './state/state-machine.js'

/** @internal A replica's durable metadata, which is written as one value. */
export interface ReplicaMeta {
  /** The cluster's id. It is empty until the config service has assigned it, and never changes afterwards. */
  readonly clusterId: ClusterId
  readonly group: GroupName
  readonly id: NodeId
  readonly storeId: StoreId
  /** The epoch that the replica entered last, or 0 for a new store. */
  readonly epoch: Epoch
  /** The id of the checkpoint (starting state) with which the replica entered `epoch`, or '' for epoch 0. */
  readonly checkpointId: string
  /** First index of `epoch`. */
  readonly start: Index
  /** The highest epoch that was promised in response to SEAL. The replica acknowledges no append of a lower epoch. */
  readonly sealedFor: Epoch
  /**
   * The epoch that this store's server has claimed as the primary. After a restart, the server may not propose in that
   * epoch again (PROTOCOL 2.7).
   */
  readonly claim: Epoch
  readonly lineage: Lineage
  /**
   * The config servers of the newest known configuration. After a restart the replica contacts these servers even if
   * the command line names others.
   */
  readonly configServers?: readonly ConfigServerEntry[]
  /**
   * The last log truncation that an ENTER ordered. `epoch` is the epoch that was being replaced, and `at` is the index
   * at which the log was truncated. The removed entries belong to no later epoch, so their absence is not a data loss.
   * Every report includes this field, because a new config leader would not otherwise know about the truncation.
   */
  readonly cut?: { readonly epoch: Epoch; readonly at: Index }
  /**
   * The version of the state machine and log format that the group has switched to. A program that does not support
   * this version must not open the store. The field is absent as long as any program may open the store.
   */
  readonly version?: string
  /**
   * The epoch in which the replica last truncated or replaced its log in order to catch up. Until the replica enters
   * another epoch, the store may lack entries that it once acknowledged (P8).
   */
  readonly rewoundIn?: Epoch
  /**
   * The log entry at which this replica's state began to differ from the state of a majority of the members, if that
   * has happened. The field is removed once a snapshot has replaced the state.
   */
  readonly diverged?: { readonly index: Index; readonly command: string } | undefined
  /**
   * Set if the state was restored from a backup file: the id of the cluster that was backed up, and the index at which
   * the backup ended.
   */
  readonly restored?: { readonly cluster: ClusterId; readonly index: Index }
  /** Set if the cluster was started from older copies of its directories, so that clients may have seen later indexes. */
  readonly isRolledBack?: true
  /** The epoch of the copy, until the log has skipped those indexes (storage/rollback.ts). */
  readonly rolledBackIn?: Epoch
  /**
   * Present from the time that a standby has caught up until it is no standby any more. The store has every write that
   * was acknowledged before `currentAtMs`, by this host's wall clock (F4, F5).
   */
  readonly standby?: { readonly currentAtMs: Millis; readonly configuration: Configuration } | undefined
}

/** @internal A snapshot of all entries below `index`; usable once committed to disk. */
export interface SnapshotHeader {
  readonly snapshotId: string
  readonly index: Index
  /** The epochs of the entries below `index`, each with its start index. */
  readonly lineage: Lineage
  readonly chunks: number
  /** The size of the chunks, including the values that they name. */
  readonly totalBytes: number
  readonly digest: string
  /**
   * The journal's mark at `index` (journal/mark.ts). It is absent if the chunks hold the history themselves, as they do
   * in a backup file and in the snapshots of releases up to 0.3.0.
   */
  readonly journal?: Uint8Array
  /** The summaries of the mark's blocks (journal/summary.ts). They are not sent to other replicas. */
  readonly summaries?: Uint8Array
  /** Present if the store has value files. It is not sent to other replicas. */
  readonly values?: ValueMark
}

/**
 * A saved reading of the log's time. The host keeps it outside the store, and passes it to the next core after a
 * restart or reload.
 * @internal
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

/** @internal A commit index, and the epoch of the entry before it. */
export type CommitPoint = readonly [index: Index, epoch: Epoch]

/** @internal Identifies another replica's snapshot that is being copied here. */
export type SnapshotOrigin = Omit<SnapshotHeader, 'digest' | 'journal' | 'summaries' | 'values'>

/** @internal The part of a snapshot that was on this disk when the process exited during its transfer. */
export interface UnfinishedSnapshot {
  /** The name under which the partial snapshot is stored on this disk. */
  readonly snapshotId: string
  readonly origin: SnapshotOrigin
  /** The numbers of the chunks that are on the disk. */
  readonly have: readonly number[]
}

/** @internal The in-memory state that was built from a snapshot that is committed on this disk. */
export interface Rebuilt {
  readonly header: SnapshotHeader
  readonly machine: StateMachine
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: Journal
  /** The steps that remain to fill the journal from a history within the snapshot. */
  readonly historyImport?: Iterator<void, void> | undefined
  /** The log's time at the snapshot's index. */
  readonly elapsedMs: Millis
}

/**
 * One change to a replica's store. The writes of one effect are atomic: after a crash, either all of them are present
 * or none. The exception is an effect that contains only log records, of which the last ones may be missing after a
 * crash. Log records come first in their effect, and never follow a truncation.
 * @internal
 */
export type DiskWrite =
  /** Append a whole record. The store keeps the highest `commitIndex` for the next start, in the same write (M9). */
  | {
      readonly kind: 'record'
      readonly firstIndex: Index
      readonly entries: number
      readonly bytes: Uint8Array
      readonly commitIndex?: Index
    }
  | { readonly kind: 'meta'; readonly meta: ReplicaMeta }
  /**
   * Drop all records at or above `from` (a record boundary). A store on disk first saves a copy of the records from
   * `setAsideFrom` on (M10).
   */
  | { readonly kind: 'cutSuffix'; readonly from: Index; readonly setAsideFrom?: Index | undefined }
  /**
   * Drop records that lie wholly below `below`. The log must already be durable up to `below`, because this write does
   * not wait for earlier records (disk-lanes.ts).
   */
  | { readonly kind: 'cutPrefix'; readonly below: Index }
  /**
   * Starts copying the snapshot `origin` from another replica. Its chunks are stored under the name `snapshotId`, and
   * survive a restart. `resumes` names an earlier partial copy, which is continued under the new name.
   */
  | {
      readonly kind: 'snapshotBegin'
      readonly snapshotId: string
      readonly origin: SnapshotOrigin
      readonly resumes?: string
    }
  /** One piece of a snapshot that is not usable yet. */
  | { readonly kind: 'snapshotChunk'; readonly snapshotId: string; readonly chunk: number; readonly bytes: Uint8Array }
  /** Commits a complete snapshot. Recovery uses it from now on, and all other snapshots are dropped. */
  | { readonly kind: 'snapshotCommit'; readonly header: SnapshotHeader }
  /** Drop an unfinished snapshot. */
  | { readonly kind: 'snapshotDrop'; readonly snapshotId: string }

/** @internal An input to a replica's core. */
export type ReplicaInput =
  | CommonInput<ToReplicaServer, ClientToReplica>
  | JournalDone
  /**
   * All inputs of this event loop turn have been processed, so the batch can be closed. Sent when `wantsFlush` is true.
   */
  | { readonly kind: 'flush' }
  /**
   * The answer to `readLog`: the whole records in [from, next), concatenated. It is empty if `from` is not a record
   * boundary in the log.
   */
  | {
      readonly kind: 'logRead'
      readonly token: number
      readonly from: Index
      readonly next: Index
      readonly records: Uint8Array
    }
  /** Answer to `readSnapshot`; undefined when there is no such snapshot or chunk. */
  | {
      readonly kind: 'snapshotRead'
      readonly token: number
      readonly header: SnapshotHeader | undefined
      readonly chunk: number
      readonly bytes: Uint8Array | undefined
    }
  /**
   * The messages of this event loop turn have been sent, so the core can now apply a slice of pending entries and notify
   * watchers of committed changes. The driver sends this input when `wantsApply` is true.
   */
  | { readonly kind: 'apply' }
  /** The process is shutting down. It waits up to `withinMs` for the effect `left` before it exits. */
  | { readonly kind: 'leave'; readonly withinMs?: Millis }
  /**
   * The process is about to exit, and waits a limited time for the effect `mayStop`. The host sends this input when
   * `wantsFinalSnapshot` is true.
   */
  | { readonly kind: 'stop' }
  /** A test moves the log's time forward to `toMs`. Only an idle primary follows (see `ReplicaNode.idleTime`). */
  | { readonly kind: 'skipTime'; readonly toMs: Millis }
  /** A backup needs a snapshot of the entries below `index`, so that it can leave them out. */
  | { readonly kind: 'snapshotWanted'; readonly index: Index }
  /**
   * The driver is idle, so the core can serialize one more piece of a snapshot or hash one more slice of the state. The
   * driver sends this input when `wantsCapture` is true, at most once per event loop turn.
   */
  | { readonly kind: 'capture' }
  /**
   * The health of the process, sent every 100 ms and immediately after a stall or a clock jump. `doubtMs` is the amount
   * by which the real elapsed time may exceed what the process's clock shows, for example because the host was
   * suspended. `sleptMs` is the delay of the event loop, or 0.
   */
  | {
      readonly kind: 'health'
      readonly wallMs: Millis
      /** The core's clock just before the wall clock was read. Default: the time of this step. */
      readonly wallAfter?: Millis
      /** The amount by which the real elapsed time may exceed what the process's clock shows, in ms. Default: 0. */
      readonly doubtMs?: Millis
      readonly sleptMs: Millis
      /** The delay of this check's timer, or the process's wait for a processor if greater. Default: `sleptMs`. */
      readonly lateMs?: Millis
      /** The fraction of one processor that the process has lately used. Default: 0. */
      readonly cpuUsage?: number
      /** The processor time that the process has used since it started. */
      readonly cpuMs?: Millis
      /**
       * The free disk space in bytes. Space that the store occupies beyond the log, its newest snapshot and the changes
       * for watchers counts as free.
       */
      readonly freeDiskBytes: number
      /** The free disk space without any of the store's. Default: `freeDiskBytes`. */
      readonly bareDiskBytes?: number | undefined
      /** The reason why the disk takes no new data whatever its free space. The disk then counts as full. */
      readonly diskRefusal?: string | undefined
      /** The size of the ballast, which a snapshot that frees space may use. Default: 0. */
      readonly ballastBytes?: number | undefined
      /** The free memory and the memory limit, or undefined if they are unknown. */
      readonly memory?: MemoryRoom | undefined
      /** The duration of a small durable write, or undefined if unknown. */
      readonly diskMs?: Millis | undefined
      /** Whether clients have lately had to wait for their connections or logins. */
      readonly hasBacklog?: boolean
      /** Whether that backlog is a reconnection storm. */
      readonly hasStorm?: boolean
      /** Whether clients hold etcd leases through this process. */
      readonly hasLeases?: boolean
    }
  /**
   * A backup file needs these damaged values, or a whole damaged block of the journal. The core fills in the copies that
   * it finds, and starts the repair.
   */
  | {
      readonly kind: 'loadValues'
      readonly token: number
      readonly into: Uint8Array
      readonly damaged: readonly NamedGap[] | Block
    }
  | { readonly kind: 'fileDamaged'; readonly damage: FileDamage }
  /** A slow message to or from another replica has made progress (R6). */
  | { readonly kind: 'progress'; readonly peer: NodeId }

/** @internal A request from a replica's core to its driver. */
export type ReplicaEffect =
  | CommonEffect<FromReplicaServer, ReplicaToClient, DiskWrite>
  | JournalEffect
  /**
   * Reads whole log records in the range [from, to). The read returns about `maxBytes`, but at least one record. The
   * driver answers with `logRead`.
   */
  | {
      readonly kind: 'readLog'
      readonly token: number
      readonly from: Index
      readonly to: Index
      readonly maxBytes: number
    }
  /** Read one chunk of a snapshot ('' = the newest committed one); answered by `snapshotRead`. */
  | { readonly kind: 'readSnapshot'; readonly token: number; readonly snapshotId: string; readonly chunk: number }
  /**
   * Asks the host to save the current estimate of the log's time, together with the readings of the host's clocks. The
   * host need not wait until the data is on disk. `commit` covers the last record, which no later one confirms (M9).
   */
  | { readonly kind: 'keepTime'; readonly epoch: Epoch; readonly elapsedMs: Millis; readonly commit: CommitPoint }
  /** Asks the host to save the timeline, which it passes to the next core. Sent only with the option `timeline`. */
  | { readonly kind: 'keepTimeline'; readonly spans: TimelineSpan[] }
  /** The answer to `leave`: the group continues without this server, or waiting would not help. */
  | { readonly kind: 'left'; readonly reason: string }
  /** The answer to `stop`: all writes of the last snapshot have been started, or that snapshot cannot be completed. */
  | { readonly kind: 'mayStop' }
  /** The answer to `loadValues`. It waits for as long as a member that may have a copy is silent. */
  | { readonly kind: 'valuesLoaded'; readonly token: number }
  /**
   * Asks the host to replace this core with a new one that is built from the disk. The state in memory no longer
   * matches the store, because the log was truncated, a snapshot was installed, or the state was discarded. `rebuilt`,
   * if given, is the already loaded state of the snapshot on the disk. The host then needs to read only the log after
   * that snapshot.
   */
  | { readonly kind: 'reload'; readonly rebuilt?: Rebuilt }

/** @internal The settings that the host knows before recovery. */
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
  /** The spans of the last `keepTimeline`. Without this option, the history is dated by log time alone. */
  readonly timeline?: readonly TimelineSpan[] | undefined
}
