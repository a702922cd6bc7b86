// The I/O dependencies of portable client code (clerk, locks, cache, bank). Production provides real sockets and
// clocks, and the simulator simulated ones.
import type { Millis } from '../cluster/ids.ts'

/** Monotonic time and timers. */
export interface Clock {
  /**
   * A monotonic lower bound of elapsed time, in ms (fractions allowed). Time for which the host slept is included only
   * as far as the clocks confirm it. Use this bound for anything that must not expire early.
   */
  now(): Millis
  /**
   * An upper bound of elapsed time, computed by comparing the host's clocks during this call. Use this bound for
   * anything that must not be trusted too long, such as a lease or a lock. Count the lease's duration from when the
   * lease request was sent. If this method is absent, `now` is used instead, and a sleep of the host goes undetected.
   */
  latest?(): Millis
  /**
   * The difference between `latest` and `now` when the clocks were last compared, in ms. The difference grows with each
   * jump of a clock.
   */
  readonly doubtMs?: Millis
  /** @internal The part of `doubtMs` that a test has skipped. Servers do not count it against client sessions. */
  readonly skippedMs?: Millis
  /**
   * Calls `run` soon after a clock has jumped, and returns a function that unsubscribes. Timers are late by the time
   * that the host slept.
   */
  onJump?(run: () => void): () => void
  /**
   * Calls `run` once after `delayMs`, and returns a function that cancels the timer. Timers never keep the process
   * alive.
   */
  after(delayMs: number, run: () => void): () => void
  /**
   * Calls `run` once after the inputs of the current event loop turn have been processed, before the loop waits for
   * I/O. Batches are closed at this point.
   */
  endOfTurn(run: () => void): void
}

/** Uniform numbers in [0, 1). */
export type Random = () => number

/** The part of AbortSignal the client code uses, so that it needs no DOM types. */
export interface AbortSignalLike {
  readonly aborted: boolean
  readonly reason?: unknown
  addEventListener(type: 'abort', listener: () => void, options?: { once?: boolean }): void
  removeEventListener(type: 'abort', listener: () => void): void
}

/**
 * Conversions between bytes and strings. They are injected, so that production can use the native Buffer while cores do
 * not depend on Node.
 */
export interface BytesPort {
  /** Decodes each byte as one character. Such strings sort in the same order as their bytes. */
  latin1(bytes: Uint8Array, start: number, end: number): string
  /** Writes a latin1 string; returns the number of bytes. */
  writeLatin1(target: Uint8Array, text: string, offset: number): number
  utf8(bytes: Uint8Array, start: number, end: number): string
  writeUtf8(target: Uint8Array, text: string, offset: number): number
  utf8Length(text: string): number
  crc32(bytes: Uint8Array, start: number, end: number): number
}

/**
 * A client's link to one server, made by `Dialer.dial`. Messages are queued until the link is open, and dropped after
 * the link has closed. The caller sets `onMessage` and `onClose` once, in the event loop turn in which it dials.
 */
export interface ClientLink<Out, In> {
  send(message: Out): void
  /**
   * The number of bytes that `send` has accepted but not yet passed to the kernel. Backpressure is based on this
   * number.
   */
  readonly queuedBytes: number
  /**
   * The number of bytes received so far, including fragments of unfinished messages. It lets the caller distinguish a
   * large reply in transit from a silent server. Optional.
   */
  readonly receivedBytes?: number
  /** A count that grows while a slow message makes progress in either direction, at any bandwidth. Optional. */
  readonly progress?: number
  /** Whether the link is open, and leads to a server in this process. Optional. */
  readonly isLocal?: boolean
  /** True while the attempt to connect waits behind others of this process, and so says nothing about the server. */
  readonly isQueued?: boolean
  readonly open: boolean
  /**
   * The negotiated protocol version, once the link is open. Messages and fields that were added in a later version (see
   * since.ts) are not sent on the link.
   */
  readonly version: number
  /** While this returns true, the handshake may take longer than usual, because the caller watches the time itself. */
  isPatient?: (() => boolean) | undefined
  onOpen: (() => void) | undefined
  onMessage: ((message: In) => void) | undefined
  /**
   * Called once, when the link closes. `reason` is a human-readable message. If the server rejected the handshake,
   * `refusal` is the code of that rejection.
   */
  onClose: ((reason: string, refusal?: string) => void) | undefined
  /** `isSurplus`: the client closes the link because it needs fewer, and not because the server has failed or left. */
  close(isSurplus?: boolean): void
}
/** Makes links to servers. */
export interface Dialer<Out, In> {
  /**
   * Starts to connect. A failure is reported through `onClose`, and the caller is responsible for reconnecting (with
   * jitter). `id` is the id of the intended server. With the id `*`, a replica at that address may relay the connection
   * to any config server.
   */
  dial(address: string, id?: string): ClientLink<Out, In>
}

/** What a server knows about its cluster now. All clients in the server's process share it. */
export interface ServerList {
  /** The addresses of the config servers. */
  configServers(): readonly string[]
  /** The address of the group's replica in this process, which is reached in memory. */
  localReplica?(group: string): string | undefined
}

/** UTF-8 conversion, injected by the runtime because pure code has no TextEncoder. */
export interface TextPort {
  encode(text: string): Uint8Array
  decode(bytes: Uint8Array): string
}

/** One call of a client, as subscribers of the tracing channel `coppice:call` see it. It never has values or tokens. */
export interface CallEvent {
  /** The method, such as `put` or `lock`, or the name of a machine's command or query. */
  readonly operation: string
  /** The stored key, the prefix, or the name of the lock or the queue. It is undefined if the call has none. */
  readonly key: string | undefined
  /** The group, once the client has connected. */
  readonly group: string | undefined
  /**
   * The first address in the client's URL, as HOST:PORT. Another server of that cluster may serve the call. The
   * property is not enumerable.
   */
  readonly server?: string
  /** Set if the call has failed. The error's message is left out, because it can quote a value. */
  error?: { readonly name: string; readonly code: string | undefined; readonly outcome: string | undefined }
  /** @internal Whether the call does nothing but enqueue a job. The property is not enumerable. */
  readonly isEnqueue?: boolean
  /** @internal A tracer may add it when the call starts. It is stored with each job that the call enqueues. */
  readonly traceContext?: Uint8Array | undefined
}

/** @internal An attempt at a job that is about to start, as subscribers of the channel `coppice:attempt` see it. */
export interface AttemptEvent {
  readonly queue: string
  readonly id: string
  readonly attempt: number
  readonly group: string | undefined
  readonly server?: string | undefined
  /** That of the call that has enqueued the job, or empty. */
  readonly traceContext: Uint8Array
  /** A tracer sets it. */
  span?: AttemptSpan
}

/** @internal */
export interface AttemptSpan {
  /** Calls the handler with this span as the active one. */
  run<T>(handler: () => T): T
  fail(error: unknown): void
  end(): void
}

/** Reports a client's calls and warnings to its process. */
export interface Diagnostics {
  /** Whether anything subscribes to calls. */
  readonly isTracing: boolean
  trace<T>(event: CallEvent, run: () => Promise<T>): Promise<T>
  /** @internal Returns the span that a tracer has started for the attempt, if any. */
  traceAttempt?(event: AttemptEvent): AttemptSpan | undefined
  warn(message: string): void
  /** @internal Returns a function that calls `run` in the present async context, where the platform has one. */
  bind?<Args extends unknown[], Result>(run: (...args: Args) => Result): (...args: Args) => Result
  /** The diagnostics of one client, whose events have this `server`. */
  of(server: string | undefined): Diagnostics
}
