// The option `failFast`: a call does not wait for a cluster that cannot serve it. A write that has been sent keeps
// waiting, because it may have been applied.
import { CoppiceError } from '@coppice/protocol'
import type { CallKind, ClerkLike } from '../api.ts'
import type { Outage } from '../routing/outage.ts'
import type { Routing } from '../routing/routing.ts'
import type { Call } from './call.ts'
import type { OpenCalls } from './open-calls.ts'

interface FailFastPorts {
  readonly calls: OpenCalls
  readonly routing: Routing
  readonly outage: Outage
  /** Schedules a call of `check`. */
  readonly schedule: () => void
  readonly fail: (call: Call, message: string) => void
}

export class FailFast {
  readonly #ports: FailFastPorts
  readonly #listeners = new Map<(error: CoppiceError) => void, CallKind>()
  /** False if no open call can fail fast, which spares `check` a scan. */
  #mayHaveCalls = false

  constructor(ports: FailFastPorts) {
    this.#ports = ports
  }

  add(call: Call, kind: CallKind): void {
    this.#ports.outage.isWanted = true
    call.failsFast = kind
    this.#mayHaveCalls = true
    this.onChange()
  }

  listen(listener: (error: CoppiceError) => void, kind: CallKind): () => void {
    this.#listeners.set(listener, kind)
    this.onChange()
    return () => void this.#listeners.delete(listener)
  }

  onChange(): void {
    if (this.#isDue) this.#ports.schedule()
  }

  check(): void {
    if (!this.#isDue) return
    const { calls, routing, outage, fail } = this.#ports
    const { isUnreachable, hasStandby } = routing
    const why = isUnreachable ? 'can be reached' : 'has been able to serve for longer than a failover takes'
    const message = `no member of the group ${why}, and failFast is set; ${routing.describe()}`
    const fails = { write: true, read: isUnreachable || outage.stopsReads, staleRead: isUnreachable && !hasStandby }
    this.#mayHaveCalls = false
    for (const call of calls.all()) {
      if (call.settled || call.failsFast === undefined || (call.failsFast === 'write' && call.attempts > 0)) continue
      if (fails[call.failsFast]) fail(call, message)
      else this.#mayHaveCalls = true
    }
    for (const [listener, kind] of this.#listeners) {
      if (!fails[kind] || !this.#listeners.delete(listener)) continue
      listener(new CoppiceError(message, { code: 'UNAVAILABLE', outcome: 'not-applied', retryable: true }))
    }
  }

  get #isDue(): boolean {
    const { outage, routing } = this.#ports
    return (this.#mayHaveCalls || this.#listeners.size > 0) && (outage.stopsWrites || routing.isUnreachable)
  }
}

/** Settles like `work`, or like `otherwise` as soon as nobody can serve a call of this kind. */
export function unlessUnreachable<T, Other = undefined>(
  clerk: ClerkLike,
  work: Promise<T>,
  otherwise?: (error: CoppiceError) => Other | Promise<Other>,
  kind: CallKind = 'write',
): Promise<T | Other> {
  let cancel: (() => void) | undefined
  const unreachable = new Promise<CoppiceError>((resolve) => (cancel = clerk.onUnreachable?.(resolve, kind)))
  return Promise.race([work, unreachable.then((error) => otherwise?.(error) as Other)]).finally(cancel)
}
