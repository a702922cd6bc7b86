// The optional capabilities of a state machine. The interfaces only group related methods and fields. A replica uses
// each method or field on its own, and falls back to the documented default if it is absent.
import type { Index, Millis } from '@coppice/protocol'
import type {
  Allowed,
  ChangeSink,
  EntryHashes,
  MachineSize,
  NotAllowed,
  OperationNames,
  StateCapture,
  StateHashing,
  TimerRun,
} from './machine-types.js'
import type { Supervision } from './supervision.js'

/** Support for several versions of the state machine's semantics, between which a group can switch without downtime. */
export interface VersioningCapability {
  /**
   * The digests of all versions that this program supports, oldest first. A new state machine starts with the first.
   * Default: only `digest`. Once every member's program supports a newer version, the group switches to that version
   * with a log entry, and `use` is called when the entry is applied. Before the switch, any member can be downgraded.
   * After the switch, a program that lacks the version is rejected with an error that names the version.
   */
  readonly versions: readonly string[]
  /**
   * Switches to one of `versions`, which `digest` must return from now on. The method is called in two situations:
   * - For the log entry at `index`. It must then keep the state and convert it if necessary, as deterministically as
   * `apply`.
   * - Right before `setState`. `version` is then the version of the state that is about to be loaded.
   *
   * A newer version must be able to apply every operation that an older one has admitted.
   */
  use(version: string, index?: Index): void
  /**
   * Whether this operation is rejected only because the group uses an older version. A switch prevents downgrades, so a
   * group whose state machine has this method switches only when the first such operation arrives. Without this method,
   * the group switches as soon as all members support the newer version.
   */
  needsNewer?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Returns the reason why the current state rejects this valid operation, if older clients would not understand the
   * regular reply. An older client then gets this message, and the operation does not enter the log. If the result is
   * undefined, older clients get the regular reply.
   */
  legacyRejection?(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * If true, the group switches as soon as all members can, even though `needsNewer` is defined.
   * @internal
   */
  readonly switchesEagerly?: boolean
}

/** Operations that read the log's time, and work that is due at a time, such as expiry and timers. */
export interface TimeCapability {
  /**
   * The log time at which the state machine next needs a `tick`. Infinity, or no such field, means never. It is read
   * after every apply and tick, so it must be cheap. The primary logs a tick entry at that time, so an expiry happens
   * at the same index on every replica.
   */
  readonly dueAt: Millis
  /**
   * Reports that the log's time is `elapsedMs` at entry `index`. It must do a bounded amount of work, and keep `dueAt`
   * in the past if work remains.
   */
  tick(index: Index, elapsedMs: Millis, changes: ChangeSink): void
  /**
   * Whether this valid operation depends on the log's time. If it does, its entry gets a time no earlier than the
   * operation's arrival. All entries of a record share the time at which the record was opened, so the primary first
   * closes any record that was opened earlier. Without this method, no operation depends on the time.
   */
  readsTime?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Whether the answer to this valid query would show data that expired before the log time `elapsedMs`, although no
   * tick has recorded the expiry yet. The method is called while a tick is overdue because the group has no primary. If
   * it returns true, the read is retried later. Without this method, the result is always false.
   */
  readsExpired?(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean
  /**
   * The commands that the last tick has run, in order. No client waits for their replies, so the primary logs an event
   * for each failure. Without this field, a tick runs no commands.
   */
  readonly timerRuns?: readonly TimerRun[]
}

/** Access control that is finer than the scopes `read` and `write`. */
export interface AuthorizationCapability {
  /**
   * Returns the reason why a token may not run this valid operation or query in its entirety, or undefined. The result
   * depends only on the bytes. Without this method, operations need `write`, queries need `read`, and a token with
   * prefixes may do nothing.
   */
  denialOf(
    what: 'operation' | 'query',
    buffer: Uint8Array,
    start: number,
    end: number,
    allowed: Allowed,
  ): NotAllowed | undefined
  /**
   * Like `denialOf`, for a watch (see `ChangeSink`). Without this method, a watch needs `read` and a token without
   * prefixes.
   */
  denialOfWatch?(stream: number, exact: boolean, topic: Uint8Array, allowed: Allowed): NotAllowed | undefined
}

/** Support for the replica's handling of a disk or memory that is nearly full. */
export interface CapacityCapability {
  /**
   * The size of the state. It is read once a second, so it must be cheap. Without this field, the size is estimated
   * from the last snapshot and the log after it.
   */
  readonly size?: MachineSize
  /**
   * Whether this valid operation is admitted while the disk or memory is nearly full, because it removes data or only
   * preserves existing data. The result depends only on the bytes. Without this method, no operation is admitted then.
   */
  allowedWhenFull?(buffer: Uint8Array, start: number, end: number): boolean
}

/** Data that is stored in snapshots, but is not part of the replicated state. */
export interface HistoryCapability {
  /**
   * Starts a capture of auxiliary data that only queries use, such as a history of earlier values. Members need not
   * have the same auxiliary data. The method is called right before `getState`, and only one capture is open at a time.
   * The data is included in snapshots.
   */
  getHistory(): StateCapture
  /** Receives a piece of a capture from `getHistory`. It is called between `setState` and the loader's `finish`. */
  addHistory(piece: Uint8Array): void
}

/** Cheaper ways to detect that the members' states have diverged. */
export interface IntegrityCapability {
  /**
   * Computes the same hash as `hash`, but in slices. Without this method, `hash` is called, which blocks the replica
   * until it returns.
   */
  hashing?(): StateHashing
  /** Hashes that the members compare continuously. Without this field, their states are compared only on request. */
  readonly entryHashes?: EntryHashes | undefined
}

/** Information for metrics and for `coppice doctor`. */
export interface MonitoringCapability {
  /** The names of operations and queries, for metrics. Without this field, calls are counted but not distinguished. */
  readonly names?: { readonly operations: OperationNames; readonly queries: OperationNames }
  /** The number of objects in the state by kind, for metrics. The set of kinds is fixed. Must be cheap to read. */
  readonly counts?: Readonly<Record<string, number>>
  /** A problem with the group's state that an operator must know about. All members report the same. */
  readonly problem?: string | undefined
}

/** Protection against commands that never finish or that end the process. */
export interface SupervisionCapability {
  /** Present if the machine runs untrusted code. The primary then applies entries before it replicates them. */
  readonly supervision: Supervision
  /** Describes a log entry that does not finish, and that an operator must skip before the group serves again. */
  readonly poisonedEntry?: { readonly index: Index; readonly message: string } | undefined
}
