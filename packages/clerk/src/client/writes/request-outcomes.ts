// The outcomes of abandoned requests, for `resolve`. Only the newest ones are remembered.
import { CoppiceError } from '@coppice/protocol'
import type { ClerkId, Outcome, RequestId } from '@coppice/protocol'
import type { Resolution } from '../api.ts'
import type { Call, CallOwner } from '../calls/call.ts'
import type { OpenCalls } from '../calls/open-calls.ts'

export const MAX_OUTCOMES = 1_024
/** Larger replies are not kept with an outcome. */
const MAX_KEPT_REPLY_BYTES = 4_096

export class RequestOutcomes implements CallOwner {
  readonly #calls: OpenCalls
  /** Keyed by requestId, then by clerkId, because each session of a clerk numbers its own requests. */
  readonly #byRequestId = new Map<RequestId, Map<ClerkId, Resolution>>()
  readonly #order: [RequestId, ClerkId][] = []
  #oldest = 0
  /** The request for whose outcome each pending `resolve` call waits. */
  readonly #targetByWaiter = new Map<Call, Call>()

  constructor(calls: OpenCalls) {
    this.#calls = calls
  }

  get size(): number {
    return this.#order.length - this.#oldest
  }

  /**
   * Delivers a request's outcome to the `resolve` calls that wait for it. If `remember` is true, also stores the
   * outcome, because the original caller did not receive it.
   */
  settle(clerkId: ClerkId, target: Call, resolution: Resolution, remember: boolean): void {
    if (remember) this.#remember(clerkId, target.id, resolution)
    const { waiters } = target
    if (waiters === undefined) return
    target.waiters = undefined
    for (const waiter of waiters) {
      this.#targetByWaiter.delete(waiter)
      this.#calls.succeed(waiter, resolution)
    }
  }

  /** Settles `waiter` when the outcome of `target` is known. */
  await(waiter: Call, target: Call): void {
    this.#targetByWaiter.set(waiter, target)
    target.waiters ??= []
    target.waiters.push(waiter)
  }

  /** The remembered outcomes for this id. There are several if two sessions used the id and no clerkId is given. */
  find(requestId: RequestId, clerkId: ClerkId | undefined): Resolution[] {
    const byClerk = this.#byRequestId.get(requestId)
    if (byClerk === undefined) return []
    if (clerkId === undefined) return [...byClerk.values()]
    const one = byClerk.get(clerkId)
    return one === undefined ? [] : [one]
  }

  withdraw(waiter: Call): Outcome {
    const target = this.#targetByWaiter.get(waiter)
    this.#targetByWaiter.delete(waiter)
    if (target?.waiters !== undefined) target.waiters = target.waiters.filter((each) => each !== waiter)
    return 'unknown'
  }

  lastFailure(): string {
    return 'the outcome of the request is not known yet'
  }

  #remember(clerkId: ClerkId, requestId: RequestId, resolution: Resolution): void {
    const kept = (resolution.reply?.length ?? 0) > MAX_KEPT_REPLY_BYTES ? { outcome: resolution.outcome } : resolution
    let byClerk = this.#byRequestId.get(requestId)
    if (byClerk === undefined) {
      byClerk = new Map()
      this.#byRequestId.set(requestId, byClerk)
    }
    byClerk.set(clerkId, kept)
    this.#order.push([requestId, clerkId])
    if (this.size <= MAX_OUTCOMES) return
    const [oldId, oldClerk] = this.#order[this.#oldest++]!
    const old = this.#byRequestId.get(oldId)
    old?.delete(oldClerk)
    if (old?.size === 0) this.#byRequestId.delete(oldId)
    if (this.#oldest < MAX_OUTCOMES) return
    this.#order.splice(0, this.#oldest)
    this.#oldest = 0
  }
}

/** The error for a requestId that two sessions have used. */
export function ambiguous(requestId: RequestId): CoppiceError {
  return new CoppiceError(
    `request id ${requestId} is ambiguous, because two client sessions of this clerk used it; pass the error object instead of the id, or also pass the error's clerkId`,
    {
      code: 'INVALID_ARGUMENT',
      outcome: 'not-applied',
      requestId,
    },
  )
}
