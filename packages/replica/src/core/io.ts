// The inputs and effects of a replica's core (PROTOCOL 2–5, 7).
import type {
  ClientToReplica,
  ClusterId,
  CommonEffect,
  CommonInput,
  ConfigServerEntry,
  Epoch,
  FromReplicaServer,
  GroupName,
  Index,
  Lineage,
  MemoryRoom,
  Millis,
  NodeId,
  ReplicaToClient,
  StoreId,
  ToReplicaServer,
} from '@coppice/protocol'
import type { ChangeLog } from './state/change-log.js'
import type { ClerkTable } from './state/exactly-once.js'
import type { TokenTable } from './access/token-table.js'
import type { Counts } from './counts.js'
import type { StateMachine } from './state/state-machine.js'

/** A replica's durable metadata, which is written as one value. */
export interface ReplicaMeta {
  /** Empty until the config service has assigned it, and fixed from then on. */
  readonly clusterId: ClusterId
  readonly group: GroupName
  readonly id: NodeId
  readonly storeId: StoreId
  /** Epoch entered last; 0 after formatting. */
  readonly epoch: Epoch
  /** checkpointId with which `epoch` was entered; '' for 0. */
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
   * The last truncation that an ENTER ordered. `epoch` is the epoch that was chosen at that time, and `at` is the index
   * at which the log was truncated. The removed entries are part of no later epoch, so their absence is not a data
   * loss. Every report includes this field, because the config leader that ordered the truncation may have been
   * replaced.
   */
  readonly cut?: { readonly epoch: Epoch; readonly at: Index }
  /**
   * The version that the group has switched to. A program that lacks this version must not open the store. The field is
   * absent as long as any program may open the store.
   */
  readonly version?: string
  /**
   * The value that `epoch` had when the store last shortened or replaced its log in order to catch up. Until the store
   * enters another epoch, it may lack entries that it once acknowledged (P8).
   */
  readonly rewoundIn?: Epoch
  /**
   * Set if this replica's state has differed from that of a majority of the members since this entry. The field is
   * removed once a snapshot has replaced the state.
   */
  readonly diverged?: { readonly index: Index; readonly command: string } | undefined
  /**
   * Set if the state was restored from a backup file: the id of the cluster that was backed up, and the index at which
   * the backup ended.
   */
  readonly restored?: { readonly cluster: ClusterId; readonly index: Index }
}

/** A snapshot of all entries below `index`; usable once committed to disk. */
export interface SnapshotHeader {
  readonly snapshotId: string
  readonly index: Index
  /** Lineage of the entries below `index`. */
  readonly lineage: Lineage
  readonly chunks: number
  readonly totalBytes: number
  readonly digest: string
}

/** The record of the log's time that a host keeps outside the store, for the next core. */
export interface KeptTime {
  /** The epoch of the primary that the time came from. */
  readonly epoch: Epoch
  readonly elapsedMs: Millis
  /** A lower bound on the age of this record. */
  readonly agoMs: Millis
  /**
   * True if the age was measured by one process's clock, and false if it was measured by the host's clocks across a
   * restart.
   */
  readonly sure: boolean
}

/** Identifies another replica's snapshot that is being copied here. */
export type SnapshotOrigin = Omit<SnapshotHeader, 'digest'>

/** The part of a snapshot that was on this disk when the process exited during its transfer. */
export interface UnfinishedSnapshot {
  /** Name under which it is stored here. */
  readonly snapshotId: string
  readonly origin: SnapshotOrigin
  /** The numbers of the chunks that are on the disk. */
  readonly have: readonly number[]
}

/** The state of a snapshot that is committed on this disk. */
export interface Rebuilt {
  readonly header: SnapshotHeader
  readonly machine: StateMachine
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: ChangeLog
  /** The log's time at the snapshot's index. */
  readonly elapsedMs: Millis
}

/**
 * The writes of one effect are atomic: after a crash, either all of them are present or none. The exception is an
 * effect that contains only records, whose last records may be missing after a crash. Records come first in their
 * effect, and never follow a truncation.
 */
export type DiskWrite =
  /** Append a whole record. */
  | { readonly kind: 'record'; readonly firstIndex: Index; readonly entries: number; readonly bytes: Uint8Array }
  | { readonly kind: 'meta'; readonly meta: ReplicaMeta }
  /** Drop all records at or above `from` (a record boundary). */
  | { readonly kind: 'cutSuffix'; readonly from: Index }
  /** Drop records that lie wholly below `below`. */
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

/** An input to a replica's core. */
export type ReplicaInput =
  | CommonInput<ToReplicaServer, ClientToReplica>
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
   * The turn's messages have been sent, so the core can apply pending entries and notify watchers of committed changes.
   * Sent when `wantsApply` is true.
   */
  | { readonly kind: 'apply' }
  /** The process is shutting down, and waits briefly for `left`. */
  | { readonly kind: 'leave' }
  /**
   * The driver is idle, so the core can capture one more piece. Sent when `wantsCapture` is true, at most once per
   * turn.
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
      /** Default: none. */
      readonly doubtMs?: Millis
      readonly sleptMs: Millis
      /**
       * The free disk space in bytes. Space that the store occupies beyond the log and its newest snapshot counts as
       * free.
       */
      readonly freeDiskBytes: number
      /** Undefined if unknown. */
      readonly memory?: MemoryRoom | undefined
      /** The duration of a small durable write, or undefined if unknown. */
      readonly diskMs?: Millis | undefined
    }

/** A request from a replica's core to its driver. */
export type ReplicaEffect =
  | CommonEffect<FromReplicaServer, ReplicaToClient, DiskWrite>
  /**
   * Read whole records from `from` up to `to` (exclusive) or about maxBytes, at least one record;
   * answered by `logRead`.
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
   * The current estimate of the log's time. The host records it together with its own clocks' readings, and need not
   * wait for the disk.
   */
  | { readonly kind: 'keepTime'; readonly epoch: Epoch; readonly elapsedMs: Millis }
  /** The answer to `leave`: the group continues without this server, or waiting would not help. */
  | { readonly kind: 'left'; readonly reason: string }
  /**
   * Asks the host to replace this core with a new one that is built from the disk. The state in memory no longer
   * matches the store, because the log was truncated, a snapshot was installed, or the state was discarded. If
   * `rebuilt` is given, it is the state of the snapshot on the disk, so that the host needs to read only the log after
   * that snapshot.
   */
  | { readonly kind: 'reload'; readonly rebuilt?: Rebuilt }

/** The settings that the host knows before recovery. */
export interface ReplicaOptions {
  readonly id: NodeId
  readonly address: string
  readonly zone?: string
  /** The config servers from the command line. A list that was received or stored takes precedence. */
  readonly configServers: readonly { readonly id: NodeId; readonly address: string }[]
  /** The desired number of members of the group. Default: the config servers' setting for a new group. */
  readonly wanted?: number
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
  readonly pid: number
  /** When the process started. */
  readonly startedAt: Millis
  readonly version: string
  /**
   * Seed of the core's own jitter and nonces: random in production, from the run's seed in the
   * simulator.
   */
  readonly seed: number
  /**
   * The log bytes after which a snapshot starts, and the log bytes that are kept before a snapshot (from limits.ts in
   * production, small in the simulator).
   */
  readonly snapshotEveryBytes: number
  readonly minLogBytesKept: number
  /**
   * Bytes of the newest changes kept for watchers; the same at all members. Default:
   * CHANGE_LOG_BYTES; small in the simulator.
   */
  readonly changeLogBytes?: number
  /** The statistics of the previous core, which this one continues. Default: new statistics. */
  readonly counts?: Counts
  /** The maximum error of this host's wall clock in milliseconds, or undefined if no bound is guaranteed. */
  readonly clockErrorMs?: Millis
  /** The newest log format that this program supports. Default: the newest one defined. */
  readonly newestLogFormat?: number
}
