// The whole interface of a replica's core (PROTOCOL 2–5, 7): `step(now, input)` returns effects. The core does no I/O. It
// asks for each message, write and read with an effect, and the host reports each result with a later input.
import type {
  ClientToReplica,
  CommonEffect,
  CommonInput,
  Epoch,
  FromReplicaServer,
  Index,
  Millis,
  NodeId,
  ReplicaToClient,
  TimelineSpan,
  ToReplicaServer,
} from '@coppice/protocol'
import type { HostHealth } from './host-health.ts'
import type { Block } from './journal/mark.ts'
import type { JournalDone, JournalEffect } from './journal/requests.ts'
import type { FileDamage } from './journal/scrub-ports.ts'
import type { NamedGap } from './journal/values/ports.ts'
import type { CommitPoint } from './options.ts'
import type { DiskWrite, Rebuilt, SnapshotHeader } from './stored.ts'

/** An input to a replica's core. */
export type ReplicaInput =
  /** A message from a server or a client, a change of a connection, a timer, or a write that is durable. */
  | CommonInput<ToReplicaServer, ClientToReplica>
  /** The answer to a request of the journal. */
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
  | HostHealth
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

/** A request from a replica's core to its driver. */
export type ReplicaEffect =
  /** Send a message, reply to a client, or write to the disk. */
  | CommonEffect<FromReplicaServer, ReplicaToClient, DiskWrite>
  /** Read or write the files of the journal and of large values. */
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
