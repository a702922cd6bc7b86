// The durable state of a replica, and the writes that change it (PROTOCOL 7).
import type {
  ClusterId,
  ConfigServerEntry,
  Configuration,
  Epoch,
  GroupName,
  Index,
  Lineage,
  Millis,
  NodeId,
  StoreId,
  TimelineSpan,
} from '@coppice/protocol'
import type { Journal } from './journal/journal.ts'
import type { ValueMark } from './journal/values/ports.ts'
import type { ClerkTable } from './state/exactly-once.ts'
import type { StateMachine } from './state/state-machine.ts'
import type { TokenTable } from './state/tokens/token-table.ts'

/** A replica's durable metadata, which is written as one value. */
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
   * The index ranges that restores and rollbacks have skipped. A client that names such an index has seen lost writes, so
   * the ranges are durable no later than the snapshot that follows them.
   */
  readonly skips?: readonly TimelineSpan[]
  /**
   * Present from the time that a standby has caught up until it is no standby any more. The store has every write that
   * was acknowledged before `currentAtMs`, by this host's wall clock (F4, F5).
   */
  readonly standby?: { readonly currentAtMs: Millis; readonly configuration: Configuration } | undefined
}

/** A snapshot of all entries below `index`; usable once committed to disk. */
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

/** Identifies another replica's snapshot that is being copied here. */
export type SnapshotOrigin = Omit<SnapshotHeader, 'digest' | 'journal' | 'summaries' | 'values'>

/** The part of a snapshot that was on this disk when the process exited during its transfer. */
export interface UnfinishedSnapshot {
  /** The name under which the partial snapshot is stored on this disk. */
  readonly snapshotId: string
  readonly origin: SnapshotOrigin
  /** The numbers of the chunks that are on the disk. */
  readonly have: readonly number[]
}

/** The in-memory state that was built from a snapshot that is committed on this disk. */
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
