// Acquires locks (PROTOCOL 9). A client that finds a lock busy joins the lock's queue in the store, and is woken by the
// change that grants it the lock. The waiter confirms the grant with a renewal, and counts the ttl from just before it
// sent that renewal. A waiter behind a holder of its own connection repeats its request instead (local-line.ts).
import { CoppiceError, latestOf, type Index, type Millis, type Duration } from '@coppice/protocol'
import { observed, drainOf, type ClerkLike } from '@coppice/clerk/core'
import {
  encodeAcquire,
  encodeLeave,
  encodeRenew,
  PLAIN_OWNER_PREFIX,
} from '../../core/wire/operations/lock-operations.ts'
import { MAX_LOCK_VALUE_BYTES, type OP_ACQUIRE_PERMIT } from '../../core/wire/operations/operations.ts'
import { decodeAcquireReply, decodeConfirmation, type AcquireReply } from '../../core/wire/replies/replies.ts'
import { heldResourcesOf, closedError, type HeldResources } from '../calls/held-resources.ts'
import type { Budget, Options } from '../calls/budget.ts'
import type { SuspendOptions } from '../calls/hold.ts'
import { byteName } from '../../core/wire/byte-name.ts'
import { checkFunction, invalid, nameBytes, nameText, shown, textBytes } from '../values/codecs.ts'
import { admitted } from './admission.ts'
import { HeldLock, type Holding, type Taken } from './held-lock.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import { grantOf, type Grant } from './lock-grant.ts'
import type { KvPorts } from '../ports.ts'
import { LinePlace, type Demand } from './local-line.ts'
import { lockTtlMs } from './lock-ttl.ts'
import { takeOver } from './take-over.ts'
import type { Turn } from '../calls/turns.ts'
import { Failures, hasCode, waitBudget, waitMsOf } from './wait-rules.ts'
import { waitingOf, type WaitingSession } from './waiting-session.ts'

export { HeldLock } from './held-lock.ts'

/** Options of acquiring a lock. */
export interface LockOptions extends Options, SuspendOptions {
  /** The lock expires this long after its last renewal. It is renewed every quarter of this time. Default 10 s. */
  readonly ttl?: Duration | undefined
  /** How long to wait for the lock; 0 makes one attempt. Default: until `timeout`. */
  readonly wait?: Duration | undefined
  /**
   * The name of the holder in the list of locks, up to 1 KiB. Default: the process's name, as for a session. An
   * election shows its `value` instead.
   */
  readonly owner?: string | undefined
  /**
   * The fencing token of a lock that another process has detached. If given, the call takes that lock over. The call
   * does not wait, and fails with LOCK_LOST if the lock is no longer held with this token.
   */
  readonly token?: Index
}

const OWNER_BYTES = 16

/**
 * Acquires a lock. `value` describes the holder. Only the deadline, the signal or a permanent error ends the wait. The
 * error at the deadline is that of the last attempt, such as NO_SPACE, or else LOCK_BUSY after `wait`. After an error, the
 * caller neither holds the lock nor remains in its queue.
 */
export async function acquireLock(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: LockOptions = {},
  value?: Uint8Array,
): Promise<HeldLock> {
  checkOptions(options, value === undefined ? KNOWN.lock : KNOWN.elect, value === undefined ? 'lock' : 'elect')
  const request = lockRequest(clerk, ports, name, options, value)
  const { token } = options
  return admitted(clerk, request.what, options, () =>
    token === undefined
      ? requestLock(clerk, ports, request, options)
      : heldResourcesOf(clerk).track(takeOver(clerk, ports, request, token, options)),
  )
}

/** What one acquisition asks of the store. */
export interface LockRequest extends Holding {
  readonly demand: Demand
  /** Default: an ordinary lock. */
  readonly kind?: typeof OP_ACQUIRE_PERMIT
  /** Orders the requests of a call for a permit. The caller holds the turn, and passes it when the acquisition ends. */
  readonly turn?: Turn | undefined
}

/** Validates the arguments of an acquisition, and draws its owner id. */
export function lockRequest(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: LockOptions,
  value?: Uint8Array,
): LockRequest {
  const lock = nameBytes(name, 'lock name', ports.text)
  const ownName = options.owner ?? ports.processName
  if (value === undefined && ownName !== undefined) value = textBytes(ownName, 'owner', ports.text)
  if (value !== undefined && value.length > MAX_LOCK_VALUE_BYTES) {
    throw invalid(`a value of ${value.length} bytes is above the limit of ${MAX_LOCK_VALUE_BYTES}`)
  }
  const ttlMs = lockTtlMs(options.ttl)
  const owner = new Uint8Array(OWNER_BYTES)
  // A takeover keeps the id of the former holder.
  if (options.token === undefined) for (let i = 0; i < OWNER_BYTES; i++) owner[i] = Math.floor(clerk.random() * 256)
  if (!(options.suspend ?? ports.suspend)) owner.set(PLAIN_OWNER_PREFIX)
  const demand = { line: `lock ${byteName(lock)}`, weight: 1, limit: 1 }
  return { lock, owner, ttlMs, what: `lock ${shown(lock, ports.text)}`, demand, value, suspend: options.suspend }
}

/** Acquires the lock of a request, within the `wait`, the `timeout` and the `signal` of the options. */
export function requestLock(
  clerk: ClerkLike,
  ports: KvPorts,
  request: LockRequest,
  options: LockOptions,
): Promise<HeldLock> {
  const waitMs = waitMsOf(options) ?? Infinity
  return heldResourcesOf(clerk).track(new Attempt(clerk, ports, request, options, waitMs).run())
}

/** One acquisition, from its first request to the held lock. */
class Attempt {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #holding: LockRequest
  readonly #budget: Budget
  readonly #waitMs: Millis
  readonly #waitUntil: Millis
  readonly #waiting: WaitingSession
  readonly #held: HeldResources
  readonly #failures: Failures
  /** The session under which this attempt may be in the lock's queue, or 0. */
  #session: Index = 0
  /** Whether the store may have recorded this attempt, either as the lock's holder or as a waiter in its queue. */
  #unsure = false
  /** Whether the latest attempt has waited in the queue until its session ended. The next one then needs no pause. */
  #hasLostPlace = false
  /** Set from the store's first reply until the attempt fails, or the held lock takes the place over. */
  #place: LinePlace | undefined

  constructor(clerk: ClerkLike, ports: KvPorts, holding: LockRequest, options: LockOptions, waitMs: Millis) {
    this.#clerk = clerk
    this.#ports = ports
    this.#holding = holding
    this.#budget = waitBudget(clerk, ports, options)
    this.#failures = new Failures(this.#budget)
    this.#waitMs = waitMs
    this.#waitUntil = clerk.clock.now() + waitMs
    this.#waiting = waitingOf(clerk, ports)
    this.#held = heldResourcesOf(clerk)
  }

  async run(): Promise<HeldLock> {
    let entered = false
    try {
      // The first attempt uses no session, because acquiring a free lock needs none. While other calls are waiting, that
      // attempt is likely to be a wasted request. A call that has a turn holds up the later calls during such an attempt, so
      // only the first call of a burst makes one.
      const { turn } = this.#holding
      const queuesAtOnce =
        this.#waitMs > 0 && (turn === undefined ? this.#waiting.isInUse : turn.hasWaited || this.#waiting.isOpen)
      const first = queuesAtOnce ? undefined : await this.#try(() => Promise.resolve(0))
      if (first !== undefined) return first
      if (this.#waitMs === 0) throw this.#busy()
      this.#waiting.enter()
      entered = true
      for (;;) {
        if (this.#held.closing) throw closedError(this.#holding.what)
        const held = await this.#try(() => this.#waiting.id(this.#budget, this.#holding.what))
        if (held !== undefined) return held
        turn?.hold()
        if (this.#held.closing) continue
        const pauseMs = this.#failures.pauseMs(this.#clerk.random)
        if (!this.#hasLostPlace) await this.#budget.pause(Math.min(pauseMs, this.#left()), this.#holding.what)
        if (this.#left() <= 0) throw this.#busy()
      }
    } catch (error) {
      // After an error, this attempt must neither hold the lock nor stay in its queue, whether or not its requests were
      // applied.
      if (this.#unsure) this.#waiting.leave(this.#holding, this.#session)
      if (hasCode(error, 'CLOSED')) throw closedError(this.#holding.what, error)
      throw this.#failures.explain(error)
    } finally {
      if (entered) this.#waiting.exit()
    }
  }

  /** Makes one attempt. Returns undefined after a transient error too, unless the call does not wait. */
  async #try(session: () => Promise<Index>): Promise<HeldLock | undefined> {
    let id: Index | undefined
    this.#hasLostPlace = false
    try {
      id = await session()
      return await this.#ask(id)
    } catch (error) {
      // The call's own requests time out only at its deadline. The shared session is opened with a shorter timeout.
      const isOver = this.#budget.deadline.hasPassed || (id !== undefined && hasCode(error, 'TIMEOUT'))
      if (this.#waitMs === 0 || isOver) throw error
      // The next request opens a new client session, so this failure does not repeat.
      if (!hasCode(error, 'SESSION_EXPIRED')) this.#failures.add(error)
      return undefined
    } finally {
      this.#place?.leave()
      this.#place = undefined
    }
  }

  /** Requests the lock, and joins its queue if there is a session. Returns undefined if the lock was not acquired. */
  async #ask(session: Index): Promise<HeldLock | undefined> {
    const { lock, owner, ttlMs, what, value, kind, turn } = this.#holding
    // This is the signal of `session`. By the time of a reply, another waiter may have opened the next session.
    const { lapsed } = this.#waiting
    if (turn?.isFirst === false) await turn.wait(what)
    // The session under which this client waits has changed. The client gives up a session before the store ends it, so
    // this attempt may still be queued under the old session. Remove that queue entry first, or the lock would later be
    // granted to a waiter that no longer listens.
    if (this.#unsure && this.#session !== 0 && session !== this.#session)
      await this.#clerk.submit(encodeLeave(lock, owner, this.#session), this.#budget.next(what))
    let sentAt = latestOf(this.#clerk.clock)
    const operation = encodeAcquire(lock, owner, ttlMs, session, value, kind)
    const wasUnsure = this.#unsure
    this.#unsure = true
    this.#session = session
    const options = this.#budget.next(what)
    const answer = this.#clerk.submit(operation, turn === undefined ? options : { ...options, ordered: true })
    if (session !== 0 || this.#waitMs === 0) turn?.pass()
    let reply = await answer.then(decodeAcquireReply, (error: unknown) => {
      // A request that has failed fast was never sent, and an outage must not fill the queue with cleanups.
      if (hasCode(error, 'UNAVAILABLE') && error.outcome === 'not-applied') this.#unsure = wasUnsure
      throw error
    })
    if (reply.kind !== 'full') this.#failures.clear()
    while (reply.kind === 'queued') {
      const until = Math.min(this.#waitUntil, this.#budget.deadline.at)
      const { signal, attempts, failFast } = this.#budget
      const place = (this.#place ??= new LinePlace(this.#clerk, this.#holding.demand, reply.place))
      const patience = { place, until, signal, lapsed, attempts, failFast }
      const grant = await grantOf(this.#clerk, this.#ports, this.#holding, reply.index + 1, patience)
      this.#hasLostPlace = grant === undefined && lapsed.aborted
      if (grant !== 'released') return grant && this.#confirm(grant)
      sentAt = latestOf(this.#clerk.clock)
      reply = (await this.#askAgain(operation)) ?? reply
    }
    switch (reply.kind) {
      case 'acquired':
        return this.#hold(reply.fence, reply.taken, sentAt)
      case 'busy':
        this.#unsure = false
        return undefined
      case 'noSession':
        this.#unsure = false
        this.#waiting.ended(session)
        return undefined
      case 'full':
        this.#unsure = false
        throw new CoppiceError(`${what}: too many callers are waiting for locks`, {
          code: 'LIMIT_REACHED',
          outcome: 'not-applied',
          retryable: true,
        })
    }
  }

  /** Returns undefined if the servers refuse the request. They still accept the renewal that confirms a grant. */
  async #askAgain(operation: Uint8Array): Promise<AcquireReply | undefined> {
    try {
      return decodeAcquireReply(await this.#clerk.submit(operation, this.#budget.next(this.#holding.what)))
    } catch (error) {
      if (hasCode(error, 'NO_SPACE', 'OVERLOADED')) return undefined
      throw error
    }
  }

  async #confirm(grant: Grant): Promise<HeldLock | undefined> {
    const { lock, owner, ttlMs, what, value } = this.#holding
    const sentAt = latestOf(this.#clerk.clock)
    const renewal = encodeRenew(lock, owner, grant.fence, ttlMs, value)
    const options = { ...this.#budget.next(what), renewal: true }
    const fence = decodeConfirmation(await this.#clerk.submit(renewal, options), grant.fence)
    // The confirmation fails if it came too late and the next waiter has the lock.
    if (fence === 0) return undefined
    return this.#hold(fence, grant.inherited ? 'expired' : 'free', sentAt)
  }

  #hold(fence: Index, taken: Taken, sentAt: Millis): HeldLock | undefined {
    // The connection is closing, and all lock holders have already been notified. No new work may start under a lock
    // after that.
    if (this.#held.closing) throw closedError(this.#holding.what)
    const held = new HeldLock(this.#clerk, this.#ports, this.#holding, fence, taken, sentAt)
    held.occupy(this.#place ?? new LinePlace(this.#clerk, this.#holding.demand))
    this.#place = undefined
    // If the reply took longer than the ttl, the lock can no longer be relied on. Return undefined, so that the caller
    // requests the lock again. The fencing token stays the same unless another client takes the lock meanwhile.
    return held.handOut(this.#holding.suspend) ? held : undefined
  }

  #left(): Millis {
    return this.#waitUntil - this.#clerk.clock.now()
  }

  #busy(): CoppiceError {
    return lockBusy(`${this.#holding.what} is held by another client`)
  }
}

export const lockBusy = (message: string): CoppiceError =>
  new CoppiceError(message, { code: 'LOCK_BUSY', outcome: 'not-applied', retryable: true })

/** Runs `work` while holding the lock, and releases it whatever happens. Fails if the lock was lost meanwhile. */
export async function withLock<T>(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: LockOptions,
  work: (lock: HeldLock) => Promise<T> | T,
): Promise<T> {
  checkFunction(work, 'withLock')
  const lock = await observed(
    clerk,
    'lock',
    () => nameText(name, ports.text),
    () => acquireLock(clerk, ports, name, options),
  )
  lock.keep()
  const { signalState } = lock
  let wasInterrupted = false
  let result: T
  try {
    result = await drainOf(clerk).run(() => work(lock))
  } catch (error) {
    // The lock may have resumed after a suspension that left the work incomplete.
    wasInterrupted = lock.valid && signalState.isAborted
    throw error
  } finally {
    // Ignore a failed release. The work has already ended, and the only consequence is that other clients wait for the
    // ttl.
    await (wasInterrupted ? lock.abandon() : lock.release()).catch(() => undefined)
  }
  lock.checkNotLost()
  return result
}
