// The optional capabilities of a state machine. They only group its members: a replica calls each member directly, and
// falls back to the documented default where one is absent.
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

/** Several versions of the semantics, between which a group switches without downtime. */
export interface VersioningCapability {
  /**
   * The digests of all versions that this program has, oldest first. A new state machine starts with the first.
   * Default: only `digest`. Once every member's program has a newer version, the group switches to it with a log entry,
   * at which `use` is called. Until then any member can be downgraded. Afterwards, a program that lacks the version is
   * rejected with an error that names it.
   */
  readonly versions: readonly string[]
  /**
   * Switches to one of `versions`, which `digest` must return from now on. When called for a log entry, whose index is
   * `index`, it keeps the state and converts it if necessary, as deterministically as `apply`. When called right before
   * `setState`, it names the version of the state to be loaded. A newer version must apply every operation that an
   * older one has admitted.
   */
  use(version: string, index?: Index): void
  /**
   * Whether this operation is rejected only because the group uses an older version. A switch prevents downgrades, so
   * with this method a group switches only when the first such operation arrives. Without it, the group switches as
   * soon as all members can.
   */
  needsNewer?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Returns the reason why the current state rejects this valid operation, if older clients would not understand the
   * regular reply. They then get this message before the operation enters the log. If the result is undefined, they get
   * the regular reply.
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
   * Whether this valid operation depends on the log's time. If so, its entry gets a time no earlier than its arrival.
   * All entries of a record share the time at which the record was opened, so an older record is closed first. Without
   * this method, no operation depends on the time.
   */
  readsTime?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Whether the answer to this valid query would show data that expired before the log time `elapsedMs`, although no
   * tick has recorded that yet. It is called while a tick is overdue because there is no primary, and the read is then
   * retried later. Without this method, the answer is always false.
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
   * have the same data. It is called right before `getState`, one capture at a time, and the data travels with
   * snapshots.
   */
  getHistory(): StateCapture
  /** Receives a piece of such a capture, between `setState` and the loader's `finish`. */
  addHistory(piece: Uint8Array): void
}

/** Cheaper ways to detect that the members' states have diverged. */
export interface IntegrityCapability {
  /** Computes the same hash in slices. Without this method, `hash` is called and blocks the replica meanwhile. */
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
