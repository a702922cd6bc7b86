// The I/O dependencies of portable client code (clerk, locks, cache, bank). Production provides real sockets and
// clocks, and the simulator simulated ones.
import type { Millis } from './ids.js'

/** Monotonic time and timers. */
export interface Clock {
  /**
   * A monotonic lower bound of elapsed time, in ms (fractions allowed), including any sleep of the host that it can
   * confirm. Use it for anything that must not expire early.
   */
  now(): Millis
  /**
   * An upper bound of `now`, from comparing the host's clocks during this call. Use it for anything that must not be
   * trusted too long (a lease, a lock), counting from when the confirmed request was sent. If it is absent, `now` is
   * used, and a sleep of the host goes undetected.
   */
  latest?(): Millis
  /**
   * By how much `latest` was ahead of `now` when the clocks were compared last. It grows with each
   * jump of a clock.
   */
  readonly doubtMs?: Millis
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
   * Calls `run` once when the current turn's inputs are consumed, before waiting for I/O: where
   * batches are closed.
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
 * Bytes and strings, injected so that the real one is native (Buffer) and cores stay free of Node.
 */
export interface BytesPort {
  /** One char per byte. Order of such strings is the order of the bytes. */
  latin1(bytes: Uint8Array, start: number, end: number): string
  /** Writes a latin1 string; returns the number of bytes. */
  writeLatin1(target: Uint8Array, text: string, offset: number): number
  utf8(bytes: Uint8Array, start: number, end: number): string
  writeUtf8(target: Uint8Array, text: string, offset: number): number
  utf8Length(text: string): number
  crc32(bytes: Uint8Array, start: number, end: number): number
}

/**
 * A client's link to one server, made by `Dialer.dial`. Messages to it are queued until it is open;
 * `send` after close is dropped. `onMessage` and `onClose` are set once, before the first turn
 * ends.
 */
export interface ClientLink<Out, In> {
  send(message: Out): void
  /** Bytes accepted by `send` and not yet handed to the kernel: what backpressure looks at. */
  readonly queuedBytes: number
  /**
   * Bytes received so far, including fragments of unfinished messages. Distinguishes a large reply in transit from
   * silence. Optional.
   */
  readonly receivedBytes?: number
  readonly open: boolean
  /**
   * The negotiated protocol version, once the link is open. Anything that since.ts lists under a later version is not
   * transmitted.
   */
  readonly version: number
  onOpen: (() => void) | undefined
  onMessage: ((message: In) => void) | undefined
  /**
   * Called once. `reason` is a message for people; `refusal` is the code with which the server rejected the handshake,
   * if it did.
   */
  onClose: ((reason: string, refusal?: string) => void) | undefined
  close(): void
}
/** Makes links to servers. */
export interface Dialer<Out, In> {
  /**
   * Begins to connect; failures come as `onClose`. Reconnecting is the caller's affair (with
   * jitter). `id` names the server that is meant; `*` lets a replica at that address relay to any config
   * server.
   */
  dial(address: string, id?: string): ClientLink<Out, In>
}

/** UTF-8 conversion, injected by the runtime because pure code has no TextEncoder. */
export interface TextPort {
  encode(text: string): Uint8Array
  decode(bytes: Uint8Array): string
}
