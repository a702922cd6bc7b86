// The arguments and the deadlines of one call for a permit, which may take several attempts.
import type { CoppiceError, Millis } from '@coppice/protocol'
import { callName, type ClerkLike } from '@coppice/clerk/core'
import { OP_ACQUIRE_PERMIT } from '../../core/wire/operations/operations.ts'
import { PERMIT_ID_CHARS, PERMIT_INFIX } from '../../core/wire/operations/permit-names.ts'
import type { Budget } from '../calls/budget.ts'
import { lockBusy, lockRequest, type HeldLock, type LockOptions, type LockRequest } from '../locks/lock.ts'
import { Turn } from '../calls/turns.ts'
import { waitBudget, waitMsOf } from '../locks/wait-rules.ts'
import type { KvPorts } from '../ports.ts'
import { invalid } from '../values/codecs.ts'
import { isIntegerFrom } from '../values/integers.ts'

export class PermitCall {
  readonly clerk: ClerkLike
  readonly ports: KvPorts
  /** The name of the semaphore. */
  readonly name: string
  readonly options: LockOptions
  readonly budget: Budget
  readonly turn: Turn
  /** Undefined if the call waits until its timeout. */
  readonly waitMs: Millis | undefined
  readonly #limit: number
  readonly #weight: number
  readonly #waitUntil: Millis

  constructor(
    clerk: ClerkLike,
    ports: KvPorts,
    { name, limit }: { readonly name: string; readonly limit: number },
    options: LockOptions & { readonly weight?: number | undefined },
  ) {
    const { weight = 1 } = options
    if (!isIntegerFrom(1, weight) || weight > limit)
      throw invalid(`semaphore: weight must be an integer from 1 to the limit of ${limit}, not ${weight}`)
    this.clerk = clerk
    this.ports = ports
    this.name = name
    this.options = options
    this.waitMs = waitMsOf(options)
    this.budget = waitBudget(clerk, ports, options)
    this.turn = new Turn(clerk, name, this.budget)
    this.#limit = limit
    this.#weight = weight
    this.#waitUntil = this.waitMs === undefined ? this.budget.deadline.at : clerk.clock.now() + this.waitMs
  }

  /** The time for which the call may still wait for room. */
  get leftMs(): Millis {
    return Math.max(0, this.#waitUntil - this.clerk.clock.now())
  }

  /** Returns the request for a permit with a new name. */
  request(): LockRequest {
    let id = `${this.#weight}-of-${this.#limit}-`
    while (id.length < PERMIT_ID_CHARS) id += Math.floor(this.clerk.random() * 2 ** 30).toString(32)
    const name = this.name + PERMIT_INFIX + id.slice(0, PERMIT_ID_CHARS)
    const request = lockRequest(this.clerk, this.ports, name, this.options)
    const demand = { line: `semaphore ${this.name}`, weight: this.#weight, limit: this.#limit }
    return { ...request, what: callName('semaphore', this.name), demand, kind: OP_ACQUIRE_PERMIT }
  }

  /** The options with which a lock is awaited for the rest of this call. */
  patience(): LockOptions {
    const { signal, timeout } = this.options
    const { failFast } = this.budget
    return this.waitMs === undefined ? this.budget.rest('semaphore') : { signal, timeout, failFast, wait: this.leftMs }
  }

  /** The error of a call that has no time left. */
  expired(): CoppiceError {
    if (this.waitMs === undefined) return this.budget.timedOut('semaphore')
    const message = `${callName('semaphore', this.name)} has no room for a weight of ${this.#weight}, or earlier callers are still waiting`
    return lockBusy(message)
  }
}

/** A failure is ignored, because the lock then expires after its ttl. */
export async function release(lock: HeldLock | undefined): Promise<void> {
  await lock?.release().catch(() => undefined)
}
