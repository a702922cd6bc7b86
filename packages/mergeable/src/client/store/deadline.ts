// Applies the `timeout` and the `signal` of one call to all of its phases: waiting for earlier calls, connecting, saving,
// running `onConflict`, and each request to the store. Its failures are CopiesErrors.
import { CopiesError, refuseOptions } from '../copies-error.ts'
import type { CallOptions, CallSignal } from './merge-store.ts'
import type { CopyPorts } from '../ports.ts'

/** A timer with a longer delay would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 }

export class Deadline {
  readonly signal: CallSignal | undefined
  readonly #ports: CopyPorts
  /** The end of the call on the monotonic clock, or Infinity if the call has no timeout. */
  readonly #endMs: number

  constructor(ports: CopyPorts, { signal, timeout, ...unknown }: CallOptions) {
    refuseOptions(unknown)
    this.signal = checkedSignal(signal)
    this.#ports = ports
    this.#endMs = timeout === undefined ? Infinity : ports.monotonicMs() + timeoutMsOf(timeout)
  }

  /** Returns the options of the next request to the store. Throws if the call has been aborted or has timed out. */
  remaining(phase: string): { readonly signal: CallSignal | undefined; readonly timeout: number | undefined } {
    const { signal } = this
    if (signal?.aborted === true) throw new CallEndedError('ABORTED', phase, signal.reason)
    if (this.#endMs === Infinity) return { signal, timeout: undefined }
    const timeout = this.#endMs - this.#ports.monotonicMs()
    if (timeout <= 0) throw new CallEndedError('TIMEOUT', phase)
    return { signal, timeout: Math.min(timeout, MAX_TIMER_MS) }
  }

  /** Waits for work that cannot be cancelled. If the call ends first, this rejects and the work continues. */
  within<T>(phase: string, work: Promise<T>): Promise<T> {
    if (this.signal === undefined && this.#endMs === Infinity) return work
    return new Promise<T>((resolve, reject) => {
      work.then(resolve, reject)
      const { signal, timeout } = this.remaining(phase)
      const end = (code?: 'ABORTED' | 'TIMEOUT') => (): void => {
        cancelTimer?.()
        stopListening()
        if (code !== undefined) reject(new CallEndedError(code, phase, signal?.reason))
      }
      const cancelTimer = timeout === undefined ? undefined : this.#ports.after(timeout, end('TIMEOUT'))
      const stopListening = onAbort(signal, end('ABORTED'))
      work.then(end(), end())
    })
  }
}

/**
 * The error of a call that ended while no request to the store was in flight. It has the fields and the brand of a
 * CoppiceError, which this package does not import, so that callers handle a timeout in every phase alike.
 */
class CallEndedError extends Error {
  readonly code: 'ABORTED' | 'TIMEOUT'
  readonly outcome = 'not-applied'
  readonly retryable: boolean
  readonly attempts = 0

  constructor(code: CallEndedError['code'], phase: string, cause?: unknown) {
    const event = code === 'ABORTED' ? 'the call was aborted' : 'the timeout expired'
    super(`${event} while ${phase}; unsent edits stay in the copy`, cause === undefined ? undefined : { cause })
    this.name = code === 'ABORTED' ? 'AbortError' : 'CoppiceError'
    this.code = code
    Object.defineProperty(this, Symbol.for('@coppice/protocol: CoppiceError'), { value: true })
    this.retryable = code === 'TIMEOUT'
  }
}

function timeoutMsOf(timeout: unknown): number {
  const [, amount, unit = ''] = (typeof timeout === 'string' && /^\s*([\d.]+)\s*(ms|[smhd])\s*$/.exec(timeout)) || []
  const ms = typeof timeout === 'number' ? timeout : Number(amount) * UNIT_MS[unit]!
  if (ms > 0) return ms
  throw new CopiesError(
    'INVALID_ARGUMENT',
    `timeout must be a positive number of milliseconds or a duration such as '5s', not ${String(timeout)}`,
  )
}

export function checkedSignal(signal: CallSignal | undefined): CallSignal | undefined {
  if (signal === undefined || typeof signal?.addEventListener === 'function') return signal
  throw new CopiesError('INVALID_ARGUMENT', 'signal must be an AbortSignal, such as `controller.signal`')
}

const subscriptions = new WeakMap<CallSignal, { readonly listeners: Set<() => void>; readonly notify: () => void }>()

/**
 * Calls `listener` when the signal aborts, and returns a function that unsubscribes. All subscribers of a signal share
 * one event listener, because many copies can use one signal, and Node warns of a leak at the eleventh listener.
 */
export function onAbort(signal: CallSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => undefined
  if (!subscriptions.has(signal)) {
    const listeners = new Set<() => void>()
    subscriptions.set(signal, { listeners, notify: () => listeners.forEach((each) => each()) })
  }
  const { listeners, notify } = subscriptions.get(signal)!
  if (listeners.size === 0) signal.addEventListener('abort', notify)
  listeners.add(listener)
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', notify)
  }
}
