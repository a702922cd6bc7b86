// The four operations of a replicated state machine (Grove §3): apply, read, getState and setState. A state machine is
// deterministic and synchronous. It never uses a clock, randomness, or anything other than its arguments (R5).
import type { Index, Millis, Scope, Writer } from '@coppice/protocol'
import type { Supervision } from './supervision.js'

/** A consistent image of the state at the moment of `getState`, which is read in pieces while `apply` continues. */
export interface StateCapture {
  /**
   * Returns the next piece, or undefined at the end. A piece has about `maxBytes`, unless one value makes it longer.
   * The call must not take more than 5 ms. The bytes are valid until the next call.
   */
  next(maxBytes: number): Uint8Array | undefined
  /** Ends the capture, whether or not it is complete. Idempotent. */
  release(): void
}

/** The hash of the state at the moment of `hashing`, which is computed in slices while `apply` continues. */
export interface StateHashing {
  /** Hashes the next slice, in a few milliseconds at most. Returns false when the hash is complete. */
  next(): boolean
  /** The hash, once it is complete. */
  readonly value: string
  /** Ends the hashing, whether or not it is complete. Idempotent. */
  release(): void
}

/** Receives the pieces of a capture in order. The state machine is not used until `finish`. */
export interface StateLoader {
  /** The caller may reuse the bytes after the call. Throws a DecodeError for malformed input. */
  add(piece: Uint8Array): void
  finish(): void
}

/**
 * Receives the changes that an entry makes, for watchers. A watcher selects changes by stream and topic, and receives
 * every committed change once, in log order. The sink copies the bytes.
 */
export interface ChangeSink {
  /**
   * Reports one change. `stream` (0–255) is a family of topics, and `kind` (0–255) is the type of change; the state
   * machine defines both. `topic` and `payload` are byte ranges, and a watcher receives both.
   */
  change(
    stream: number,
    kind: number,
    topic: Uint8Array,
    topicStart: number,
    topicEnd: number,
    payload: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
  ): void
}

/** The permissions of an access token, against which a state machine checks an operation. */
export interface Allowed {
  readonly read: boolean
  readonly write: boolean
  /** Locks, elections and sessions. */
  readonly lock: boolean
  /** Keys and names must start with one of these prefixes. An empty list allows all of them. */
  readonly prefixes: readonly Uint8Array[]
}

/** The access token with which an operation was submitted. */
export interface Asker {
  /** Identifies the token permanently, even when its secrets change. */
  readonly serial: Index
  readonly scopes: readonly Scope[]
}

/** The reason why a token does not allow something, with a message that names the scope or the key. */
export interface NotAllowed {
  readonly why: 'scope' | 'prefix'
  readonly message: string
}

/** The position of the log at the replica that answers a query. */
export interface LogPosition {
  /** All entries below this index have been applied. */
  readonly nextIndex: Index
  /** A lower bound on the log's current time. */
  readonly elapsedMs: Millis
}

/** The names of operations or queries, by their first byte. */
export type OperationNames = Readonly<Record<number, string>>

/** Hashes of the effects of the newest entries, which members compare to detect divergence. */
export interface EntryDeeds {
  /** Identifies the hash algorithm. Only hashes of the same format can be compared. */
  readonly format: number
  /** The first entry whose hash is known, or undefined if none is. */
  readonly first: Index | undefined
  /**
   * Returns a hash for each entry in [from, to), which is 0 if the state machine did nothing there. Returns undefined
   * if any of them is unknown.
   */
  hashesOf(from: Index, to: Index): Uint32Array | undefined
  /** Returns the name of the entry's command, without any keys or values. */
  nameOf(index: Index): string
}

/** A command that a timer has run. */
export interface TimerRun {
  readonly command: string
  /** The error message, or undefined if the command succeeded. */
  readonly failure: string | undefined
}

/** The size of a state. */
export interface MachineSize {
  /** The approximate size of a snapshot of the state. */
  readonly bytes: number
  /** Memory that the state machine has allocated but does not use, and that it will reuse before allocating more. */
  readonly spareBytes: number
}

/** The part of a state machine that does not depend on its state. */
export interface MachineRules {
  /**
   * Identifies the state machine and the version of its semantics. Members with different digests never share a log
   * (D1).
   */
  readonly digest: string
  /**
   * The digests of all versions that this program has, oldest first. A new state machine starts with the first.
   * Default: only `digest`. Once every member's program has a newer version, the group switches to it with a log entry,
   * at which `use` is called. Until then any member can be downgraded. Afterwards, a program that lacks the version is
   * rejected with an error that names it.
   */
  readonly versions?: readonly string[]
  /** The names of operations and queries, for metrics. Without this field, calls are counted but not distinguished. */
  readonly names?: { readonly operations: OperationNames; readonly queries: OperationNames }
  /**
   * Returns the reason why the operation in [start, end) may not enter the log, or undefined. The result depends only
   * on the bytes, never on the state.
   */
  validateOperation(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Whether this operation is rejected only because the group uses an older version. A switch prevents downgrades, so
   * with this method a group switches only when the first such operation arrives. Without it, the group switches as
   * soon as all members can.
   */
  needsNewer?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * If true, the group switches as soon as all members can, even though `needsNewer` is defined.
   * @internal
   */
  readonly switchesEagerly?: boolean
  /**
   * Whether this valid operation depends on the log's time. If so, its entry gets a time no earlier than its arrival.
   * All entries of a record share the time at which the record was opened, so an older record is closed first. Without
   * this method, no operation depends on the time.
   */
  readsTime?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Whether this valid operation is admitted while the disk or memory is nearly full, because it removes data or only
   * preserves existing data. The result depends only on the bytes. Without this method, no operation is admitted then.
   */
  needsNoRoom?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * For a machine that may tell a client to repeat an operation. The primary then holds back the later
   * writes of that client, so that they keep their order.
   * @internal
   */
  readonly repeats?: RepeatRules | undefined
  /** Returns the reason why the query in [start, end) cannot be answered, or undefined. */
  validateQuery(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Returns the reason why a token may not run this valid operation or query in its entirety, or undefined. The result
   * depends only on the bytes. Without this method, operations need `write`, queries need `read`, and a token with
   * prefixes may do nothing.
   */
  denialOf?(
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

/**
 * A replicated state machine. It is deterministic and synchronous, and uses no clock or randomness. Every member
 * applies the same operations in the same order.
 */
export interface StateMachine extends MachineRules {
  /**
   * Returns the reason why the current state rejects this valid operation, if older clients would not understand the
   * regular reply. They then get this message before the operation enters the log. If the result is undefined, they get
   * the regular reply.
   */
  refusalInWords?(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Applies the operation of entry `index` and writes its reply to `out`. It must never throw because of user data: the
   * entry is durable on all members by then, and would stop them again at every recovery. The bytes are a view that is
   * overwritten later, so copy anything that you keep. `elapsedMs` is the log's time in milliseconds since genesis,
   * which is the same on every replica and never decreases. `asker` is undefined in an unsecured cluster, and for an
   * operator on one of the cluster's hosts.
   */
  apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    changes: ChangeSink,
    asker?: Asker,
  ): void
  /** The number of objects in the state by kind, for metrics. The set of kinds is fixed. Must be cheap to read. */
  readonly counts?: Readonly<Record<string, number>>
  /**
   * The log time at which the state machine next needs a `tick`. Infinity, or no such field, means never. It is read
   * after every apply and tick, so it must be cheap. The primary logs a tick entry at that time, so an expiry happens
   * at the same index on every replica.
   */
  readonly dueAt?: Millis
  /**
   * Reports that the log's time is `elapsedMs` at entry `index`. It must do a bounded amount of work, and keep `dueAt`
   * in the past if work remains.
   */
  tick?(index: Index, elapsedMs: Millis, changes: ChangeSink): void
  /**
   * The commands that the last tick has run, in order. No client waits for their replies, so the primary logs an event
   * for each failure. Without this field, a tick runs no commands.
   */
  readonly timerRuns?: readonly TimerRun[]
  /**
   * Answers a query from the current state. Returns the version of the data that was read: the index of the newest
   * entry that the answer depends on, even if the answer is that nothing exists, or 0 if the data was never written. An
   * upper bound is allowed, but makes the read wait longer.
   */
  read(buffer: Uint8Array, start: number, end: number, out: Writer, position?: LogPosition): Index
  /**
   * Whether the answer to this valid query would show data that expired before the log time `elapsedMs`, although no
   * tick has recorded that yet. It is called while a tick is overdue because there is no primary, and the read is then
   * retried later. Without this method, the answer is always false.
   */
  isOver?(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean
  /**
   * Switches to one of `versions`, which `digest` must return from now on. When called for a log entry, whose index is
   * `index`, it keeps the state and converts it if necessary, as deterministically as `apply`. When called right before
   * `setState`, it names the version of the state to be loaded. A newer version must apply every operation that an
   * older one has admitted. Required if there are several versions.
   */
  use?(version: string, index?: Index): void
  /** A problem with the group's state that an operator must know about. All members report the same. */
  readonly problem?: string | undefined
  /** Describes a log entry that does not finish, and that an operator must skip before the group serves again. */
  readonly poisonedEntry?: { readonly index: Index; readonly message: string } | undefined
  /** Present if the machine runs untrusted code. The primary then applies entries before it replicates them. */
  readonly supervision?: Supervision
  /**
   * The size of the state. It is read once a second, so it must be cheap. Without this field, the size is estimated
   * from the last snapshot and the log after it.
   */
  readonly size?: MachineSize
  /** Hashes that the members compare continuously. Without this field, their states are compared only on request. */
  readonly deeds?: EntryDeeds | undefined
  /** Begins a capture. One at a time. */
  getState(): StateCapture
  /** Discards the state and begins to load another. */
  setState(): StateLoader
  /**
   * Starts a capture of auxiliary data that only queries use, such as a history of earlier values. Members need not
   * have the same data. It is called right before `getState`, one capture at a time, and the data travels with
   * snapshots.
   */
  getMemories?(): StateCapture
  /** Receives a piece of such a capture, between `setState` and the loader's `finish`. */
  addMemories?(piece: Uint8Array): void
  /** Hash of the whole state, for comparing members at one index (I9). */
  hash(): string
  /** Computes the same hash in slices. Without this method, `hash` is called and blocks the replica meanwhile. */
  hashing?(): StateHashing
}

/**
 * Identifies operations that their reply does not finish (PROTOCOL 6, rule O3). Only the primary calls these methods,
 * and the results are not part of the replicated state.
 * @internal
 */
export interface RepeatRules {
  /**
   * Called for each valid operation, in log order, when it is given `index`. Earlier entries may not be
   * applied yet. Must be true if `isNeeded` can be; a false alarm costs a little throughput.
   */
  isPossible(index: Index, buffer: Uint8Array, start: number, end: number): boolean
  /** Whether this reply makes the client repeat or continue the operation that begins at `start`. */
  isNeeded(buffer: Uint8Array, start: number, reply: Uint8Array): boolean
}
