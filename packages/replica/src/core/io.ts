// What goes into a replica core and what comes out (PROTOCOL 2–5, 7).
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

/** Durable marks of a replica, written as one value. */
export interface ReplicaMeta {
  /** '' until the config service told it; from then on fixed. */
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
  /** Highest epoch promised by SEAL; no append of a lower epoch is acked. */
  readonly sealedFor: Epoch
  /**
   * Epoch in which this store's server has proposed as primary; one incarnation only (PROTOCOL
   * 2.7).
   */
  readonly claim: Epoch
  readonly lineage: Lineage
  /**
   * Config servers of the newest configuration heard of: where to ask after a restart, whatever the
   * command line says.
   */
  readonly configServers?: readonly ConfigServerEntry[]
  /**
   * The last cut that an ENTER ordered: entries of this log at or above `at` were in no history
   * that follows `epoch`, the epoch chosen then, so lacking them is no loss. Said with every
   * report, for the leader that ordered it may be no more.
   */
  readonly cut?: { readonly epoch: Epoch; readonly at: Index }
  /**
   * The version that the group changed to: a program without it must not open this store. Absent
   * while every one may.
   */
  readonly version?: string
  /**
   * The store shortened or replaced its log to catch up while `epoch` had this value. Until it enters another epoch it
   * may lack entries that it once acknowledged (P8).
   */
  readonly rewoundIn?: Epoch
  /** A majority of the members has had a different state since this entry. Absent again once a snapshot replaces it. */
  readonly diverged?: { readonly index: Index; readonly command: string } | undefined
  /** Its state was restored from a backup of this cluster, which ended at this index. */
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

/** What a host keeps of the log's time beside the store, for the core that comes after this one. */
export interface KeptTime {
  /** Epoch of the primary whose time it was. */
  readonly epoch: Epoch
  readonly elapsedMs: Millis
  /** How long ago, at the least. */
  readonly agoMs: Millis
  /** Measured by one clock of one process; false: by clocks of the machine, across a restart. */
  readonly sure: boolean
}

/** A snapshot of another replica that is brought here. */
export type SnapshotOrigin = Omit<SnapshotHeader, 'digest'>

/** What is on this disk of a snapshot that was being brought when the process ended. */
export interface UnfinishedSnapshot {
  /** Name under which it is stored here. */
  readonly snapshotId: string
  readonly origin: SnapshotOrigin
  /** Numbers of its chunks that are here. */
  readonly have: readonly number[]
}

/** The state of a snapshot that is committed on this disk. */
export interface Rebuilt {
  readonly header: SnapshotHeader
  readonly machine: StateMachine
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: ChangeLog
  /** The log's time at its end. */
  readonly elapsedMs: Millis
}

/**
 * Writes of one effect are atomic: after a crash all of them are there or none; of an effect that
 * holds only records, those at its end may be missing. Records stand before everything else of
 * their effect, and never behind a cut.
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
   * The chunks of the snapshot `origin` will be brought under the name `snapshotId`, and outlive
   * this process. `resumes`: the name of what was brought of it before; it goes on under the new
   * one.
   */
  | {
      readonly kind: 'snapshotBegin'
      readonly snapshotId: string
      readonly origin: SnapshotOrigin
      readonly resumes?: string
    }
  /** One piece of a snapshot that is not usable yet. */
  | { readonly kind: 'snapshotChunk'; readonly snapshotId: string; readonly chunk: number; readonly bytes: Uint8Array }
  /** The snapshot is complete: it becomes the one used at recovery; all others are dropped. */
  | { readonly kind: 'snapshotCommit'; readonly header: SnapshotHeader }
  /** Drop an unfinished snapshot. */
  | { readonly kind: 'snapshotDrop'; readonly snapshotId: string }

/** What a replica's core is given. */
export type ReplicaInput =
  | CommonInput<ToReplicaServer, ClientToReplica>
  /** The turn's inputs are consumed: close the batch. Given when `wantsFlush`. */
  | { readonly kind: 'flush' }
  /**
   * Answer to `readLog`: whole records [from, next), concatenated; empty when `from` is not a
   * boundary or not there.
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
   * What the turn made has left: apply what is due, tell watchers what is committed. Given when
   * `wantsApply`.
   */
  | { readonly kind: 'apply' }
  /** The process is about to end, and waits a little for `left`. */
  | { readonly kind: 'leave' }
  /**
   * The driver has idle time: continue a running capture by one piece. Given when `wantsCapture`,
   * at most one a turn.
   */
  | { readonly kind: 'capture' }
  /**
   * About the process itself, every 100 ms and first thing after a stall or a jump of a clock.
   * `doubtMs`: how much more may have passed than its clock says, a sleep of the machine for
   * instance; `sleptMs`: how long the event loop was late (0: on time).
   */
  | {
      readonly kind: 'health'
      readonly wallMs: Millis
      /**
       * The core's own clock just before the wall clock was looked at. Default: the time of this
       * step.
       */
      readonly wallAfter?: Millis
      /** Default: none. */
      readonly doubtMs?: Millis
      readonly sleptMs: Millis
      /** Free on the disk, with all that the store holds beside the log and its newest snapshot. */
      readonly freeDiskBytes: number
      /** Undefined: not known. */
      readonly memory?: MemoryRoom | undefined
      /** What a small durable write takes; undefined: not known. */
      readonly diskMs?: Millis | undefined
    }

/** What it asks its driver to do. */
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
   * The log's time now, by what is known here. The host remembers it with the time of its clocks,
   * and need not wait for a disk.
   */
  | { readonly kind: 'keepTime'; readonly epoch: Epoch; readonly elapsedMs: Millis }
  /** Answer to `leave`: the group goes on without this server, or has no use for its waiting. */
  | { readonly kind: 'left'; readonly reason: string }
  /**
   * The store was changed under the state (suffix cut, snapshot installed), or the state was given
   * up: build a new core from disk, drop this one. `rebuilt`: what the snapshot on the disk holds;
   * only the log behind it is read.
   */
  | { readonly kind: 'reload'; readonly rebuilt?: Rebuilt }

/** What the host knows before recovery. */
export interface ReplicaOptions {
  readonly id: NodeId
  readonly address: string
  readonly zone?: string
  /**
   * Config servers as given on the command line; the list that was heard of or stored counts before
   * it.
   */
  readonly configServers: readonly { readonly id: NodeId; readonly address: string }[]
  /** How many members its group shall have; undefined: as many as the config servers give a new one. */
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
   * Log bytes after which a snapshot begins, and kept behind it (limits.ts in production; small in
   * the simulator).
   */
  readonly snapshotEveryBytes: number
  readonly minLogBytesKept: number
  /**
   * Bytes of the newest changes kept for watchers; the same at all members. Default:
   * CHANGE_LOG_BYTES; small in the simulator.
   */
  readonly changeLogBytes?: number
  /** Where it goes on counting what the core before it has counted. Default: it begins anew. */
  readonly counts?: Counts
  /** How wrong this machine's wall clock can be, ms; undefined: nobody vouches for it. */
  readonly clockErrorMs?: Millis
  /** Newest log format that this program has; default: the newest there is. */
  readonly newestLogFormat?: number
}
