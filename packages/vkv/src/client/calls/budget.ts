// A budget applies the deadline and the signal of one call to each of its requests to the clerk and to the pauses
// between them, and builds the call's errors.
import {
  within,
  CoppiceError,
  Deadline,
  whenAborted,
  type AbortSignalLike,
  type Epoch,
  type Duration,
} from '@coppice/protocol'
import { unlessUnreachable, type CallKind, type ClerkLike, type SubmitOptions } from '@coppice/clerk/core'
import { durationMs } from './duration.ts'
import { invalid, kindOf } from '../values/codecs.ts'
import type { KvPorts } from '../ports.ts'

/** Options of every call. */
export interface Options {
  readonly signal?: AbortSignalLike | undefined
  /** The timeout of the whole call, including connecting and retries. Default: the connection's timeout (10 s). */
  readonly timeout?: Duration | undefined
  /**
   * If true, the call fails at once with UNAVAILABLE while no member of the group can serve it, unless its write has
   * already been sent. Default: the connection's option, or false.
   */
  readonly failFast?: boolean | undefined
}

/** The details of a call that its errors report. */
export interface Tried {
  /** The number of requests that the call has started. */
  readonly attempts: number
  /** The newest known epoch, if any. */
  readonly epoch: Epoch | undefined
}

export class Budget {
  readonly signal: AbortSignalLike | undefined
  readonly deadline: Deadline
  readonly failFast: boolean
  /**
   * The `ordered` option that the caller gave for a write. It is undefined for a read, and for a write that uses the
   * connection's default.
   */
  readonly ordered: boolean | undefined
  readonly #clerk: ClerkLike
  readonly #hold: KvPorts['hold']
  /** The number of requests to the clerk that the user's call has started. */
  #calls = 0

  constructor(clerk: ClerkLike, ports: KvPorts, options: Options & { readonly ordered?: unknown } = {}, extraMs = 0) {
    this.#clerk = clerk
    this.#hold = ports.hold
    this.signal = options.signal
    const { ordered, failFast = clerk.failFast ?? false } = options
    if (typeof failFast !== 'boolean') throw invalid(`failFast must be true or false, not ${kindOf(failFast)}`)
    this.failFast = failFast
    if (ordered !== undefined && typeof ordered !== 'boolean')
      throw invalid(`ordered must be true or false, not ${kindOf(ordered)}`)
    this.ordered = ordered
    const timeoutMs = options.timeout === undefined ? clerk.timeoutMs : durationMs(options.timeout, 'timeout')
    this.deadline = new Deadline(clerk.clock, timeoutMs + extraMs)
  }

  /** Calls made so far. */
  get attempts(): number {
    return this.#calls
  }

  /** The details that an error of this call reports. */
  get tried(): Tried {
    return { attempts: this.#calls, epoch: this.#clerk.configuration?.epoch }
  }

  /**
   * Returns the options of the next clerk call. Throws TIMEOUT after the deadline; `what` names the operation in the
   * error.
   */
  next(what: string): SubmitOptions {
    const timeoutMs = this.deadline.leftMs
    if (timeoutMs === 0) throw this.timedOut(what)
    this.#calls++
    return { signal: this.signal, timeoutMs, ordered: this.ordered, failFast: this.failFast }
  }

  /** Like `next`, but returns the options for a nested call of this SDK's public API instead of a clerk call. */
  rest(what: string): Options {
    const { timeoutMs } = this.next(what)
    return { signal: this.signal, timeout: timeoutMs, failFast: this.failFast }
  }

  /**
   * Waits for work that is shared with other calls. If this call is aborted or times out first, rejects with ABORTED or
   * TIMEOUT (with `failFast`, also UNAVAILABLE), and the work continues.
   */
  within<T>(work: Promise<T>, what: string, kind: CallKind = 'write'): Promise<T> {
    // If this caller gives up, a later failure of the work must not be an unhandled rejection.
    work.catch(() => undefined)
    const fail = (cause: 'timeout' | 'abort'): never => {
      throw cause === 'abort' ? aborted(this.#clerk, this.signal, what, this.#calls) : this.timedOut(what)
    }
    try {
      if (this.signal?.aborted === true) fail('abort')
      const waiting = within(this.#clerk.clock, this.next(what).timeoutMs!, work, fail, this.signal)
      return this.failFast ? unlessUnreachable(this.#clerk, waiting, (error) => Promise.reject(error), kind) : waiting
    } catch (error) {
      return Promise.reject(error as Error)
    }
  }

  /** Waits for `ms`. Rejects early with ABORTED if the signal is aborted, or with TIMEOUT at the deadline. */
  pause(ms: number, what: string): Promise<void> {
    const left = this.deadline.leftMs
    return pause(this.#clerk, this.#hold, Math.min(ms, left), this.signal, what, this.#calls).then(() => {
      if (ms >= left) throw this.timedOut(what)
    })
  }

  /** Returns the error for a call that timed out before any part of it could have been applied. */
  timedOut(what: string): CoppiceError {
    const details = { code: 'TIMEOUT', outcome: 'not-applied', retryable: true, ...this.tried } as const
    return new CoppiceError(`${what}: the timeout has expired`, details)
  }
}

/** The error of a call whose signal was aborted. `attempts` is the number made so far. */
export function aborted(
  clerk: ClerkLike,
  signal: AbortSignalLike | undefined,
  what: string,
  attempts: number,
): CoppiceError {
  const epoch = clerk.configuration?.epoch
  const details = { code: 'ABORTED', outcome: 'not-applied', attempts, epoch, cause: signal?.reason } as const
  return new CoppiceError(`${what}: aborted`, details)
}

/** Returns a function that throws ABORTED once the signal is aborted. A loop calls it before each item of a page. */
export function abortCheck(clerk: ClerkLike, options: Options | undefined, what: string): () => void {
  return () => {
    if (options?.signal?.aborted === true) throw aborted(clerk, options.signal, what, 0)
  }
}

/** Waits for `ms`, or rejects with an AbortError when the signal is aborted. The error reports `attempts`. */
export function pause(
  clerk: ClerkLike,
  hold: KvPorts['hold'],
  ms: number,
  signal: AbortSignalLike | undefined,
  what: string,
  attempts = 0,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(aborted(clerk, signal, what, attempts))
    const release = hold?.()
    const cancel = clerk.clock.after(ms, () => {
      stopListening()
      release?.()
      resolve()
    })
    const stopListening = whenAborted(signal, () => {
      cancel()
      release?.()
      reject(aborted(clerk, signal, what, attempts))
    })
  })
}
