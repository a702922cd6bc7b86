// Applies the `timeout` and the `signal` of one call to all of its phases: waiting for earlier calls, connecting, saving,
// running `onConflict`, and each request to the store.
import {
  CoppiceError,
  Deadline,
  MAX_TIMER_MS,
  positiveDuration,
  shownDuration,
  within,
  type Duration,
} from '@coppice/protocol/internal/calls'
import { CopiesError, refuseOptions } from '../copies-error.ts'
import type { CallOptions, CallSignal } from './merge-store.ts'
import type { CopyPorts } from '../ports.ts'

export class Call {
  readonly signal: CallSignal | undefined
  readonly #ports: CopyPorts
  /** Undefined if the call has no timeout. */
  readonly #deadline: Deadline | undefined

  constructor(ports: CopyPorts, { signal, timeout = Infinity, ...unknown }: CallOptions) {
    refuseOptions(unknown)
    this.signal = checkedSignal(signal)
    this.#ports = ports
    const clock = { now: () => ports.monotonicMs(), after: ports.after.bind(ports) }
    this.#deadline = timeout === Infinity ? undefined : new Deadline(clock, checkedTimeoutMs(timeout))
  }

  /** Returns the options of the next request to the store. Throws if the call has been aborted or has timed out. */
  remaining(phase: string): { readonly signal: CallSignal | undefined; readonly timeout: number | undefined } {
    const { signal } = this
    const timeout = this.#timeoutMs
    if (signal?.aborted === true || timeout === 0) this.#fail(phase)
    return { signal, timeout }
  }

  /** Waits for work that cannot be cancelled. If the call ends first, this rejects and the work continues. */
  within<T>(phase: string, work: Promise<T>): Promise<T> {
    const timeout = this.#timeoutMs
    if (this.signal === undefined && timeout === undefined) return work
    if (timeout !== 0) return within(this.#ports, timeout ?? Infinity, work, () => this.#fail(phase), this.signal)
    // The call has timed out already, so it fails even if the work is done.
    work.catch(() => undefined)
    return new Promise(() => this.#fail(phase))
  }

  get #timeoutMs(): number | undefined {
    return this.#deadline && Math.min(this.#deadline.leftMs, MAX_TIMER_MS)
  }

  /** No request to the store is in flight. The error is the store's own, so that callers handle every phase alike. */
  #fail(phase: string): never {
    const isAborted = this.signal?.aborted === true
    const event = isAborted ? 'the call was aborted' : 'the timeout expired'
    throw new CoppiceError(`${event} while ${phase}; unsent edits stay in the copy`, {
      code: isAborted ? 'ABORTED' : 'TIMEOUT',
      outcome: 'not-applied',
      retryable: !isAborted,
      cause: this.signal?.reason,
    })
  }
}

function checkedTimeoutMs(timeout: Duration): number {
  const ms = positiveDuration(timeout)
  if (ms !== undefined) return ms
  throw new CopiesError(
    'INVALID_ARGUMENT',
    `timeout must be a positive number of milliseconds or a duration such as '5s', not ${shownDuration(timeout)}`,
  )
}

export function checkedSignal(signal: CallSignal | undefined): CallSignal | undefined {
  if (signal === undefined || typeof signal?.addEventListener === 'function') return signal
  throw new CopiesError('INVALID_ARGUMENT', 'signal must be an AbortSignal, such as `controller.signal`')
}
