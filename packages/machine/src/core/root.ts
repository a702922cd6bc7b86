// The root of a group's replicated state: the application's state, and the data that Coppice keeps with it.
import type { Index, Millis } from '@coppice/protocol'
import type { Data } from './data/data.ts'

/** The names and the order of these properties are part of the snapshot format. */
export interface Root {
  /** The version of the definition that `state` belongs to. */
  version: number
  state: unknown
  timers: Map<string, Timer>
  outbox: Outbox
  /** The Unix time in milliseconds at which the log's time was 0. Undefined until the first client sets it. */
  clock: Millis | undefined
  /** Absent until another group has called this one. */
  received?: Map<string, Caller>
  /**
   * The names of commands that exceeded a time or memory limit during replay, keyed by log index. Each blocks the group
   * until an operator skips it.
   */
  poisoned?: Map<Index, string>
  /** Absent before log format 6. */
  stamp?: Stamp
  /** The replies of commands by idempotency key, oldest first. Absent until a call has had a key. */
  keys?: Map<string, RememberedReply>
}

/** The values that the primary has contributed to the state from its own clock and randomness. */
export interface Stamp {
  /** Added to the log's time. Timers and `context.now` use the sum. */
  readonly shiftMs: Millis
  /** Distinguishes this group from every other group, and from every restore of its backups. */
  readonly identity: string
  /** The range of 2^44 indexes in which `identity` was chosen, or -1 after a restore. */
  readonly restores: number
}

/** A scheduled command. */
export interface Timer {
  /** The time at which the timer is due, in milliseconds since `Root.clock`. Infinity for a dead timer. */
  readonly at: Millis
  readonly command: string
  readonly input: Data
  /** The period, or 0 if the timer runs once. */
  readonly everyMs: Millis
  /**
   * True if `input` is stored unparsed, as it is since log format 5. The input is then parsed when the timer fires,
   * with the schema of the machine version that is running at that time.
   */
  readonly isRaw?: true
  /** The number of consecutive failures, and the message of the last one. */
  readonly tries?: number
  readonly error?: string
}

/** An effect that is not complete yet. */
export interface Effect {
  readonly name: string
  readonly payload: Data
  /** The number of failed attempts. */
  readonly tries: number
  /**
   * The time before which no worker may take the effect: the end of its current lease or backoff. It uses the same
   * clock as `context.now`.
   */
  readonly notBefore: Millis
  /** True from the start of an attempt until its worker reports the result. Absent before log format 7. */
  readonly isLeased?: true
  /** How many of `tries` were lost with their workers since the last report. */
  readonly losses?: number
  /** Until when the present attempt is the only one in its process. */
  readonly aloneUntil?: Millis
  /** The message of the last failure. */
  readonly error?: string
}

export interface Outbox {
  readonly waiting: Map<string, Effect>
  /** Effects that have exhausted their attempts and wait for an operator. */
  readonly dead: Map<string, Effect>
  /** Absent until this group calls another one. */
  calls?: SentCalls
  /** The process that runs lost effects alone, or waits to become idle for that (work/leases.ts). */
  isolation?: { readonly process: number; readonly until: Millis; readonly isRunning: boolean }
}

/** A call from one group to another. */
export interface GroupCall {
  /** The target group, or OWN_GROUP. */
  readonly group: string
  readonly command: string
  readonly input: Data
  /** The caller's command that receives the reply. */
  readonly then?: string
}

/** A queued call. */
export interface SentCall {
  /**
   * The encoded call. It is encoded in advance, so that the message in which it is delivered does not count against the
   * nesting limit of its input.
   */
  readonly call: Uint8Array
  readonly then?: string
}

export interface SentCalls {
  /** The number of the newest call. */
  last: number
  /** The queues by target group. The property names here are part of the snapshot format. */
  readonly rows: Map<string, Map<number, SentCall>>
  /**
   * An index that identifies the group's latest restore from a backup file. A restored group
   * reuses call numbers, so other groups must treat it as a new caller. Absent if the group was never restored.
   */
  born?: Index
  /** Set once a restore or a recovery has brought `born` up to date. Until then, `born` follows from the log's index. */
  isBornExact?: true
}

/** The deduplication state for one calling group. */
export interface Caller {
  /** The number of the last call that has run. */
  readonly number: number
  /** The replies that the caller may not have received yet, by call number. */
  readonly replies: ReadonlyMap<number, Uint8Array>
}

export interface RememberedReply {
  readonly command: string
  readonly reply: Uint8Array
  /** The fingerprints of the call's input, joined by commas. Absent if the call had none. */
  readonly inputs?: string
  /** The value of `context.now` at which the key expires. */
  readonly until: Millis
}
