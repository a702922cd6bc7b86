// The four verbs of a replicated state machine (Grove §3): apply, read, getState, setState.
// Deterministic and synchronous; it never looks at a clock, at randomness or at anything but its
// arguments (R5).
import type { Index, Millis, Scope, Writer } from '@coppice/protocol'
import type { Supervision } from './supervision.js'

/**
 * A consistent image of the state at the moment of `getState`, given out in pieces while apply goes
 * on.
 */
export interface StateCapture {
  /**
   * The next piece, about `maxBytes` long (one value may make it longer); undefined at the end.
   * Never takes over 5 ms. The bytes are lent until the next call.
   */
  next(maxBytes: number): Uint8Array | undefined
  /** Ends the capture early or late; idempotent. */
  release(): void
}

/** The hash of the state at the moment of `hashing`, taken in slices while apply goes on. */
export interface StateHashing {
  /** Takes the next slice, of a few milliseconds at the most; false: all is taken. */
  next(): boolean
  /** The hash, once all is taken. */
  readonly value: string
  /** Ends it early or late; idempotent. */
  release(): void
}

/** Takes the pieces of a capture in their order. The machine answers nothing until `finish`. */
export interface StateLoader {
  /** The bytes are the caller's again afterwards. Throws DecodeError on malformed input. */
  add(piece: Uint8Array): void
  finish(): void
}

/**
 * Where a machine says what an entry changed, for those who watch. Watchers choose by stream and
 * topic; what they get is every committed change once, in the order of the log. The bytes are
 * copied.
 */
export interface ChangeSink {
  /**
   * One change. `stream`: 0–255, a family of topics that the machine names. `kind`: 0–255, the
   * machine's word for what happened. `topic` and `payload`: byte ranges; a watcher gets both.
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

/** What a token allows, for a machine to judge an operation by. */
export interface Allowed {
  readonly read: boolean
  readonly write: boolean
  /** Locks, elections and sessions. */
  readonly lock: boolean
  /** What the keys and names must begin with; none: all are allowed. */
  readonly prefixes: readonly Uint8Array[]
}

/** With which token an operation is asked. */
export interface Asker {
  /** Names the token for ever, also when its secrets change. */
  readonly serial: Index
  readonly scopes: readonly Scope[]
}

/** Why a token does not allow something, in words that name the scope or the key. */
export interface NotAllowed {
  readonly why: 'scope' | 'prefix'
  readonly message: string
}

/** How far the log has come where a query is answered. */
export interface LogPosition {
  /** All entries below are in the state. */
  readonly nextIndex: Index
  /** The log's time now, at the least. */
  readonly elapsedMs: Millis
}

/** The first byte of operations or queries, and what they are called. */
export type OperationNames = Readonly<Record<number, string>>

/** What the newest entries have done, for members to compare. */
export interface EntryDeeds {
  /** How the hashes are made: only equal ones can be compared. */
  readonly format: number
  /** What entries have done is known from this one on; undefined: of none. */
  readonly first: Index | undefined
  /**
   * A hash for each entry in [from, to); 0: the machine had nothing to do there. Undefined: not all of them are
   * known here.
   */
  hashesOf(from: Index, to: Index): Uint32Array | undefined
  /** What was to be done at this entry, in a word that says nothing of keys and values. */
  nameOf(index: Index): string
}

/** A command that was due at some time. */
export interface TimerRun {
  readonly command: string
  /** Why it has failed, in words; undefined: it has not. */
  readonly failure: string | undefined
}

/** How much room a state takes. */
export interface MachineSize {
  /** Bytes of a snapshot of it, about. */
  readonly bytes: number
  /** Bytes of memory that it holds, does not need, and will use before it takes more. */
  readonly spareBytes: number
}

/** What of a machine does not depend on its state. */
export interface MachineRules {
  /**
   * Names the machine and the version of its semantics; members with different digests never share
   * a log (D1).
   */
  readonly digest: string
  /**
   * All versions of the machine that this program has, oldest first, each as a digest; a new
   * machine goes by the first of them. No such field: only `digest`. Once the programs of all
   * members have a newer one, the group changes to it by an entry of its log, and `use` is called
   * there. Until then every member can go back to an older program; afterwards one that lacks the
   * version is refused by name.
   */
  readonly versions?: readonly string[]
  /**
   * What begins with which byte, for metrics that count by these names. No such field: calls are
   * counted, and not told apart.
   */
  readonly names?: { readonly operations: OperationNames; readonly queries: OperationNames }
  /**
   * Why the operation in [start, end) may not enter the log, or undefined. Depends on the bytes
   * only, never on the state.
   */
  validateOperation(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Whether this operation is refused only because the group goes by an older version. With this
   * method a group changes its version when the first such operation comes, for there is no way back
   * to older programs; without it, as soon as all members can.
   */
  needsNewer?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * True: the group changes its version as soon as all members can, although there is `needsNewer`.
   * @internal
   */
  readonly switchesEagerly?: boolean
  /**
   * Whether what this valid operation does depends on the log's time: then its entry is stamped
   * with no time before it arrived. All entries of a record have the time at which that was begun,
   * so an older one is closed first. No such method: no operation does.
   */
  readsTime?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * Whether this valid operation is taken while disks or memory are nearly full: it removes something,
   * or keeps what is there. Depends on the bytes only. No such method: none is.
   */
  needsNoRoom?(buffer: Uint8Array, start: number, end: number): boolean
  /**
   * For a machine that may tell a client to repeat an operation. The primary then holds back the later
   * writes of that client, so that they keep their order.
   * @internal
   */
  readonly repeats?: RepeatRules | undefined
  /** Why the query in [start, end) cannot be answered, or undefined. */
  validateQuery(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Why a token may not do this valid operation or ask this valid query, every part of it, or
   * undefined. Depends on the bytes only. No such method: operations need `write` and queries `read`,
   * and a token that is bound to prefixes may do nothing.
   */
  denialOf?(
    what: 'operation' | 'query',
    buffer: Uint8Array,
    start: number,
    end: number,
    allowed: Allowed,
  ): NotAllowed | undefined
  /** The same for a watch, see `ChangeSink`. No such method: it needs `read`, and no prefixes. */
  denialOfWatch?(stream: number, exact: boolean, topic: Uint8Array, allowed: Allowed): NotAllowed | undefined
}

/**
 * What is replicated: deterministic, synchronous, without a clock or randomness. Every member
 * applies the same operations in the same order.
 */
export interface StateMachine extends MachineRules {
  /**
   * Why the present state refuses this valid operation, if older clients do not know that answer: they
   * are told in words, before it enters the log. Where this says nothing they get the answer.
   */
  refusalInWords?(buffer: Uint8Array, start: number, end: number): string | undefined
  /**
   * Applies the operation of entry `index` and writes its reply to `out`. Never throws on user
   * data: the entry is durable at all members by then, and would stop them again at every recovery.
   * The bytes are a view that is overwritten later: what is kept must be copied. `elapsedMs` is the
   * log's time: milliseconds since genesis, the same at every replica, never going back. `asker`:
   * undefined in an open cluster, and for an operator on a machine of the cluster.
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
  /** How much the state holds, by fixed words, for metrics. Must be cheap. */
  readonly counts?: Readonly<Record<string, number>>
  /**
   * When the machine wants to be told the log's time next; Infinity or no such field: never. Asked
   * after every apply and tick, so it must be cheap. The primary then logs an entry of its own:
   * what ends by time ends at one index, identically everywhere.
   */
  readonly dueAt?: Millis
  /**
   * The log's time is `elapsedMs` at entry `index`. Does a bounded amount of work; whatever is left
   * over keeps `dueAt` in the past.
   */
  tick?(index: Index, elapsedMs: Millis, changes: ChangeSink): void
  /**
   * The commands that the newest tick ran, in their order. Nobody waits for an answer there, so the primary
   * tells as an event which have failed. No such field: a tick runs none.
   */
  readonly timerRuns?: readonly TimerRun[]
  /**
   * Answers a query from the present state and returns the version of what was read: the index of
   * the newest entry the answer depends on (also when it says that nothing is there); 0: never
   * written. An upper bound is allowed: the read waits longer.
   */
  read(buffer: Uint8Array, start: number, end: number, out: Writer, position?: LogPosition): Index
  /**
   * Whether the answer to this valid query would show what ended before the log's time was
   * `elapsedMs`, though no tick has said so yet. Asked while one is overdue, because nobody leads:
   * the read is then put off. No such method: it never is.
   */
  isOver?(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean
  /**
   * The machine goes by this one of its `versions` from now on, and `digest` names it. After an
   * entry: its state stays, and what an older version made is the newer one's, converted if need
   * be; deterministic as `apply`. Right before `setState`: the state to be loaded is of this
   * version. What an older version admitted a newer one must apply, too. Needed where there are
   * several. `index`: of the entry that says so.
   */
  use?(version: string, index?: Index): void
  /** What an operator must know, of the group's state: all members say the same. */
  readonly problem?: string | undefined
  /** Describes a log entry that does not finish, and that an operator must skip before the group serves again. */
  readonly poisonedEntry?: { readonly index: Index; readonly message: string } | undefined
  /** Present if the machine runs untrusted code. The primary then applies entries before it replicates them. */
  readonly supervision?: Supervision
  /**
   * How large the state is. Asked once a second, so it must be cheap. No such field: it is judged by
   * the last snapshot and the log behind it.
   */
  readonly size?: MachineSize
  /**
   * Members tell each other of these while the group serves. No such field: their states are compared only when
   * somebody asks for it.
   */
  readonly deeds?: EntryDeeds | undefined
  /** Begins a capture. One at a time. */
  getState(): StateCapture
  /** Discards the state and begins to load another. */
  setState(): StateLoader
  /**
   * What the machine remembers beside its state, for queries alone: of what was before, for instance.
   * Members need not remember the same. Begins a capture of it, right before `getState`; it travels
   * with snapshots. One at a time.
   */
  getMemories?(): StateCapture
  /** Takes a piece of such a capture, between `setState` and the `finish` of its loader. */
  addMemories?(piece: Uint8Array): void
  /** Hash of the whole state, for comparing members at one index (I9). */
  hash(): string
  /**
   * The same hash, in slices. No such method: `hash` is called, and everything else waits for it.
   */
  hashing?(): StateHashing
}

/**
 * Which operations are not finished by their reply (PROTOCOL 6, rule O3). Only the primary asks, and the
 * answers are no part of the replicated state.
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
