// The option `failFast`: a call does not wait for a cluster that is out of reach. A write that has been sent keeps
// waiting, because it may have been applied.
import { CoppiceError } from '@coppice/protocol'
import type { ClerkLike } from '../api.js'
import type { Routing } from '../routing/routing.js'
import type { Call } from './call.js'
import type { OpenCalls } from './open-calls.js'

interface FailFastPorts {
  readonly calls: OpenCalls
  readonly routing: Routing
  /** Schedules a call of `check`. */
  readonly schedule: () => void
  readonly fail: (call: Call, message: string) => void
}

export class FailFast {
  readonly #ports: FailFastPorts
  /** The value tells whether a standby would do. */
  readonly #listeners = new Map<(error: CoppiceError) => void, boolean>()
  /** False if no open call can fail fast, which spares `check` a scan. */
  #mayHaveCalls = false

  constructor(ports: FailFastPorts) {
    this.#ports = ports
  }

  add(call: Call, kind: NonNullable<Call['failsFast']>): void {
    call.failsFast = kind
    this.#mayHaveCalls = true
    this.onChange()
  }

  listen(listener: (error: CoppiceError) => void, isStale: boolean): () => void {
    this.#listeners.set(listener, isStale)
    this.onChange()
    return () => void this.#listeners.delete(listener)
  }

  onChange(): void {
    if (this.#isDue) this.#ports.schedule()
  }

  check(): void {
    if (!this.#isDue) return
    const { calls, routing, fail } = this.#ports
    const message = `no member of the group can be reached, and failFast is set; ${routing.describe()}`
    const { hasStandby } = routing
    this.#mayHaveCalls = false
    for (const call of calls.all()) {
      if (call.settled || call.failsFast === undefined || (call.failsFast === 'write' && call.attempts > 0)) continue
      if (call.failsFast === 'staleRead' && hasStandby) this.#mayHaveCalls = true
      else fail(call, message)
    }
    for (const [listener, isStale] of this.#listeners) {
      if ((isStale && hasStandby) || !this.#listeners.delete(listener)) continue
      listener(new CoppiceError(message, { code: 'UNAVAILABLE', outcome: 'not-applied', retryable: true }))
    }
  }

  get #isDue(): boolean {
    return (this.#mayHaveCalls || this.#listeners.size > 0) && this.#ports.routing.isUnreachable
  }
}

/** @internal Settles like `work`, or like `otherwise` as soon as no member of the group can be reached. */
export function unlessUnreachable<T, Other = undefined>(
  clerk: ClerkLike,
  work: Promise<T>,
  otherwise?: (error: CoppiceError) => Other | Promise<Other>,
): Promise<T | Other> {
  let cancel: (() => void) | undefined
  const unreachable = new Promise<CoppiceError>((resolve) => (cancel = clerk.onUnreachable?.(resolve)))
  return Promise.race([work, unreachable.then((error) => otherwise?.(error) as Other)]).finally(cancel)
}
