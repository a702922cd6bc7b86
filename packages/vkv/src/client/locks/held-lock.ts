// A held lock (PROTOCOL 9). It has a fencing token that the store enforces, a signal that is aborted before another
// client can hold the lock, and renewals in the background.
import {
  CoppiceError,
  EMPTY_BYTES,
  isPermanent,
  latestOf,
  type AbortSignalLike,
  type Duration,
  type Index,
  type Millis,
} from '@coppice/protocol'
import { observed, drainOf, withoutStackTrace, type ClerkLike } from '@coppice/clerk/core'
import { encodeRelease, encodeRenew } from '../../core/wire/operations/lock-operations.ts'
import type { Guard } from '../../core/wire/operation-parts.ts'
import { decodeDone } from '../../core/wire/replies/replies.ts'
import { giveUpDoubtful, heldResourcesOf, FAREWELL_MS, type Send } from '../calls/held-resources.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { Hold, type HoldState, type SuspendOptions } from '../calls/hold.ts'
import type { LinePlace } from './local-line.ts'
import { lockTtlMs } from './lock-ttl.ts'
import { paramsOf, safeTtlMs } from '../calls/safe-time.ts'
import { textKv, type Kv } from '../kv/kv.ts'
import type { KvPorts } from '../ports.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'

/** The number of renewals per ttl. */
const RENEWALS = 4
const LOST = { code: 'LOCK_LOST', outcome: 'unknown' } as const

/**
 * The state in which the lock was found. `expired` means that the former holder did not release it, so its work can be
 * incomplete.
 */
export type Taken = 'free' | 'expired' | 'own'

/** Identifies one acquisition of a lock. */
export interface Holding extends SuspendOptions {
  readonly lock: Uint8Array
  /** The random id of this acquisition. */
  readonly owner: Uint8Array
  readonly ttlMs: Millis
  /** Names the lock in errors. */
  readonly what: string
  /** Describes the holder to observers. */
  readonly value?: Uint8Array | undefined
}

/**
 * A lock that this process holds. Release it when you are done. If the process dies, the lock is
 * free after its ttl.
 */
export class HeldLock {
  /** The fencing token. It stays the same while the lock is held, and increases with every acquisition. */
  readonly token: Index
  /** `expired` means that the former holder did not release the lock, so its work can be incomplete. */
  readonly taken: Taken
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #holding: Holding
  /**
   * Called when the connection closes while the lock is held. The lock is abandoned instead of released, which tells
   * the next holder that the work may be incomplete.
   */
  readonly #giveBack = (): Promise<void> => this.#abandon('its connection was closed', { timeout: FAREWELL_MS })
  readonly #sendAbandon: Send = (options) =>
    this.#clerk.submit(encodeRenew(this.name, this.#holding.owner, this.token, 0), options)
  readonly #hold: Hold
  #place: LinePlace | undefined
  #cancelRenewal: () => void = () => undefined
  /** Ends this lock's part in a drain of the connection. */
  #leaveDrain: () => void
  #renewing = false
  #hasJumped = false
  /** Whether the lock was handed over to another process, which keeps using the same owner id and fencing token. */
  #detached = false
  /** Whether `release` was called while the lock was held. A failed release can then be retried. */
  #releasedInTime = false
  #abandonedInTime = false
  /** Whether the release has shown that the store had ended the lock before its deadline, as `releaseLock` does. */
  #wasTakenAway = false
  /**
   * Whether the lock was lost through a permanent connection error. In that case no further request can be sent to the
   * store.
   */
  #failed = false
  #ttlMs: Millis
  #value: Uint8Array
  /** Whether the program will release the lock even after a suspension. Otherwise it may assume that the lock is lost. */
  #isKept = false
  /** Set while the lock has resumed, and the program has not used it since. */
  #cancelUnused: (() => void) | undefined

  /**
   * `sentAt` is an upper bound on the time at which the client sent the request that obtained the lock: either the
   * acquire, or the renewal that confirmed a grant.
   * @internal
   */
  constructor(clerk: ClerkLike, ports: KvPorts, holding: Holding, token: Index, taken: Taken, sentAt: Millis) {
    this.#clerk = clerk
    this.#ports = ports
    this.#holding = holding
    this.#ttlMs = holding.ttlMs
    this.#value = holding.value ?? EMPTY_BYTES
    this.token = token
    this.taken = taken
    const owner = {
      late: () => this.#lose('it could not be renewed in time'),
      suspension: () => new CoppiceError(`${holding.what} is suspended: it could not be renewed in time`, LOST),
      failed: (error: CoppiceError) => this.#fail(error),
      hurry: () => this.#renewAtOnce(),
      resumedUnobserved: () => this.#awaitUse(),
    }
    this.#hold = new Hold(clerk, ports, owner, sentAt, this.#safe(holding.ttlMs))
    heldResourcesOf(clerk).add(this.#giveBack)
    this.#leaveDrain = heldResourcesOf(clerk).locks.enter()
    // Count the ttl from the time at which the request was sent, however late the reply arrived.
    const firstMs = Math.max(0, sentAt + holding.ttlMs / 3 - latestOf(clerk.clock))
    this.#renewIn(firstMs)
  }

  /**
   * Aborted when the lock is released or lost. If the lock is lost, the signal is aborted before any other client can
   * hold the lock. After a permanent error, such as WRONG_CLUSTER, that error is the signal's reason. Reading `aborted`
   * checks the clock, so an expiry is seen at once. A suspension aborts the signal too, and a resumed lock has a new one.
   */
  get signal(): AbortSignalLike {
    this.#noteUse()
    return this.#hold.signal
  }

  /** Whether the lock is certainly held now, by this process's clock. */
  get valid(): boolean {
    this.#noteUse()
    return this.#hold.valid
  }

  /** `held`, `ended`, or with the option `suspend` also `suspended`. Reading it checks the clock. */
  get state(): HoldState {
    this.#noteUse()
    return this.#hold.state
  }

  /** Calls `listener` with each new state. Returns a function that ends the calls. */
  onState(listener: (state: HoldState) => void): () => void {
    this.#noteUse()
    return this.#hold.onState(listener)
  }

  /** @internal See `Hold.handOut`. */
  handOut(suspend: boolean | undefined): boolean {
    this.#isKept = suspend === true
    return this.#hold.handOut(suspend ?? this.#ports.suspend ?? false)
  }

  /** @internal The lock keeps this place among the calls of its connection until it ends. */
  occupy(place: LinePlace): void {
    this.#place = place
    place.advance()
  }

  /** @internal See `Hold.signalState`. */
  get signalState(): { readonly isAborted: boolean } {
    return this.#hold.signalState
  }

  /** @internal Declares that the caller will release the lock, whatever its signal says. */
  keep(): void {
    this.#isKept = true
  }

  /** @internal Throws LOCK_LOST unless the lock was held until the program gave it up. Call it after the release. */
  checkNotLost(): void {
    const isGivenUp = this.#releasedInTime || this.#abandonedInTime || this.#detached
    if (!isGivenUp || this.#wasTakenAway) throw lost(this.#holding.what, 'it was lost before its function returned')
  }

  /** @internal A leader's work has no end of its own, so a drain aborts its signal instead of waiting for a release. */
  interruptOnDrain(): void {
    if (this.#hold.state === 'ended') return
    const drain = drainOf(this.#clerk)
    this.#leaveDrain()
    this.#leaveDrain = drain.onBegin(() => this.#hold.interrupt(drain.error(this.#holding.what)))
  }

  /** @internal Asks the holder to stop, by aborting the signal. The lock stays held. */
  interrupt(reason: CoppiceError): void {
    this.#hold.interrupt(reason)
  }

  /**
   * The time in ms for which the lock is certainly held without another renewal. It is 0 once the lock is lost or
   * released.
   */
  get leftMs(): Millis {
    this.#noteUse()
    return this.#hold.leftMs
  }

  get name(): Uint8Array {
    return this.#holding.lock
  }

  /** The guard that makes the store reject a write once this lock has been lost. */
  get guard(): Guard {
    this.#noteUse()
    const { token } = this
    const noteUse = (): void => this.#noteUse()
    return {
      lock: this.#holding.lock,
      // Every guarded write reads this, also through a view that was created before a suspension.
      get fence() {
        noteUse()
        return token
      },
    }
  }

  /** A view of the store whose writes the server rejects with FENCED once the lock has been lost. */
  get kv(): Kv {
    return textKv(this.#clerk, this.#ports).guarded([this.guard])
  }

  /**
   * Sets the value that describes the lock's holder to observers. Rejects with LOCK_LOST once the lock has been lost.
   */
  async say(value: Uint8Array, options?: Options): Promise<void> {
    await this.#renewNow(this.#ttlMs, value, options)
    this.#value = value
  }

  /**
   * Renews the lock now. If `ttl` is given, it becomes the lock's ttl for this and all later renewals. A shorter ttl
   * does not reduce the time that was already granted. Rejects with LOCK_LOST once the lock has been lost.
   */
  extend(ttl?: Duration, options?: Options): Promise<void> {
    return this.#extend(ttl, undefined, options)
  }

  async #extend(ttl: Duration | undefined, value: Uint8Array | undefined, options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'extend')
    const ttlMs = ttl === undefined ? this.#ttlMs : lockTtlMs(ttl)
    await observed(
      this.#clerk,
      'extend',
      () => this.#ports.text.decode(this.name),
      () => this.#renewNow(ttlMs, value, options),
    )
    this.#ttlMs = ttlMs
    this.#renewIn(ttlMs / RENEWALS)
    if (this.#hold.state !== 'ended' || this.#detached || this.#releasedInTime) return
    // The store has renewed the lock, but this process has meanwhile given the lock up as lost. Abandon the lock, or
    // the store would keep it unused for the whole new ttl. If the abandon request fails, the lock expires with that
    // ttl.
    await giveUpDoubtful(this.#clerk, this.#sendAbandon)
    throw lost(this.#holding.what, 'it expired or was released before the renewal was acknowledged')
  }

  /**
   * Hands the lock over to another process, and returns the fencing token. The other process must take the lock over
   * with `db.lock(name, { token })` within the ttl. In this process the signal is aborted and renewals stop, but the
   * store continues to accept writes with the token.
   */
  async detach(options?: Options): Promise<Index> {
    // A renewal with a value tells the store that the lock is no longer plain (rule G2).
    await this.#extend(undefined, this.#value, options)
    // Check again, because the lock may have been released since the renewal above.
    if (!this.#detached && this.#hold.state === 'ended')
      throw lost(this.#holding.what, 'the lock expired before it could be detached')
    this.#detached = true
    this.#lose('it was detached for another process')
    return this.token
  }

  /** Renews the lock, and does so again for as long as it stays suspended. */
  async #renewNow(ttlMs: Millis, value: Uint8Array | undefined, options: Options | undefined): Promise<void> {
    const { lock, owner, what } = this.#holding
    const budget = new Budget(this.#clerk, this.#ports, options)
    this.#noteUse()
    if (this.#hold.state === 'ended') throw lost(what, 'the lock had already been lost')
    try {
      const renewal = encodeRenew(lock, owner, this.token, ttlMs, value)
      for (;;) {
        const sentAt = latestOf(this.#clerk.clock)
        if (!decodeDone(await this.#clerk.submit(renewal, budget.next(what)))) break
        this.#hold.prolong(sentAt, this.#safe(ttlMs))
        this.#noteUse()
        if (this.#hold.state !== 'suspended') return
      }
    } catch (error) {
      if (isPermanent(error)) this.#fail(error)
      throw error
    }
    this.#lose('another client has acquired the lock')
    throw lost(what, 'another client has acquired the lock')
  }

  /**
   * Releases the lock. If it is already lost, this neither waits nor fails, and if it is suspended, it waits for at
   * most a second. It fails only if the store has not answered while the lock still lasts, and can then be repeated.
   */
  async release(options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'release')
    // Do not release a detached lock. Another process now holds it with the same token, so the request would release
    // that process's lock.
    if (this.#detached || this.#failed) return
    const isFirst = !this.#releasedInTime
    this.#releasedInTime ||= this.valid
    // A lock that this process considers lost may still be held in the store. Abandon the lock instead of releasing it.
    // That tells the next holder that the work may be incomplete, because the aborted signal may have interrupted it.
    if (!this.#releasedInTime) return this.abandon(options)
    const { lock, owner, what } = this.#holding
    const budget = new Budget(this.#clerk, this.#ports, options)
    const end = (): void => this.#end(() => withoutStackTrace(() => lost(what, 'it was released')))
    await this.#hold.giveUp(end, budget, what, async (call) => {
      const reply = await observed(
        this.#clerk,
        'release',
        () => this.#ports.text.decode(lock),
        () => this.#clerk.submit(encodeRelease(lock, owner, this.token), call),
      )
      // A repeated or late release also finds the lock gone, which says nothing about the time before it.
      if (isFirst && !decodeDone(reply)) this.#wasTakenAway = latestOf(this.#clerk.clock) < this.#hold.until
    })
  }

  /** Like `release`, but never fails: a lock that could not be released expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => undefined)
  }

  /**
   * Gives the lock up as if it had expired, so that the next holder learns that the lock was not released normally.
   * This has no effect after `detach`.
   */
  abandon(options?: Options): Promise<void> {
    this.#abandonedInTime ||= this.valid
    return this.#abandon('it was abandoned', options)
  }

  async #abandon(why: string, options?: Options): Promise<void> {
    if (this.#detached || this.#failed) return
    const budget = new Budget(this.#clerk, this.#ports, options)
    await this.#hold.giveUp(() => this.#lose(why), budget, this.#holding.what, this.#sendAbandon)
  }

  /** Gives up a resumed lock unless the program uses it within a ttl. If the request fails, the lock expires. */
  #awaitUse(): void {
    if (this.#isKept) return
    this.#cancelUnused ??= this.#clerk.clock.after(this.#ttlMs, () => {
      this.#abandon('the program did not use it after it had resumed').catch(() => undefined)
    })
  }

  #noteUse(): void {
    this.#cancelUnused?.()
    this.#cancelUnused = undefined
  }

  /** A renewal in flight was sent before the clock jumped, so another must follow it. */
  #renewAtOnce(): void {
    this.#hasJumped = this.#renewing
    if (this.#renewing) return
    this.#cancelRenewal()
    void this.#renew()
  }

  #renewIn(ms: Millis): void {
    if (this.#renewing || this.#hold.state === 'ended') return
    this.#cancelRenewal()
    this.#cancelRenewal = this.#clerk.clock.after(ms, () => void this.#renew())
  }

  async #renew(): Promise<void> {
    if (this.#hold.state === 'ended') return
    const { lock, owner } = this.#holding
    const ttlMs = this.#ttlMs
    const sentAt = latestOf(this.#clerk.clock)
    let nextMs = ttlMs / RENEWALS
    this.#renewing = true
    try {
      // A renewal must not wait for the application's writes.
      const timeoutMs = this.#hold.renewalTimeoutMs(ttlMs)
      const options = {
        signal: this.#hold.ended,
        timeoutMs,
        renewal: true,
        periodic: true,
        suspends: this.#hold.suspends,
      }
      const held = decodeDone(await this.#clerk.submit(encodeRenew(lock, owner, this.token, ttlMs), options))
      if (!held) return this.#lose('another client has acquired the lock')
      // Use the ttl that this renewal requested, because `extend` may have changed the lock's ttl while the renewal was
      // in flight.
      this.#hold.prolong(sentAt, this.#safe(ttlMs))
      // The ttl counts from the request, so the pause before the next renewal must too.
      nextMs = Math.max(0, nextMs - (latestOf(this.#clerk.clock) - sentAt))
    } catch (error) {
      if (isPermanent(error)) return this.#fail(error)
      // Any other failure may be transient, so retry. If no renewal succeeds, the signal is aborted when the lock's
      // deadline passes.
      nextMs = Math.min(ttlMs / 10, 250)
    } finally {
      this.#renewing = false
    }
    if (this.#hasJumped) this.#renewAtOnce()
    else this.#renewIn(nextMs)
  }

  #safe(ttlMs: Millis): Millis {
    return safeTtlMs(ttlMs, paramsOf(this.#clerk))
  }

  #fail(error: CoppiceError): void {
    this.#failed = true
    this.#end(() => error)
  }

  #lose(why: string): void {
    const reason = lost(this.#holding.what, why)
    this.#end(() => reason)
  }

  #end(reason: () => CoppiceError): void {
    this.#cancelRenewal()
    this.#cancelUnused?.()
    this.#leaveDrain()
    this.#place?.leave(this.#releasedInTime)
    heldResourcesOf(this.#clerk).delete(this.#giveBack)
    this.#hold.end(reason)
  }
}

function lost(what: string, why: string): CoppiceError {
  return new CoppiceError(`${what} is no longer held: ${why}`, LOST)
}
