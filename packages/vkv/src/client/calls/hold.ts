// A hold is a lock or a session that the store keeps for as long as this process renews it. Each read of `aborted` on
// the hold's signal checks the clock, so an expiry is seen at once. A timer also notifies the signal's listeners of the
// expiry, even after the host has slept.
import {
  latestOf,
  LeaseDeadline,
  type AbortSignalLike,
  type Clock,
  type CoppiceError,
  type Millis,
} from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { AbortHandle, KvPorts } from '../ports.js'
import { plainAbort } from './abort.js'

/** The owner of a hold. */
export interface HoldOwner {
  /** The hold has expired by the local clock, and the owner must end it. */
  late(): void
  /** The connection has met a permanent error: the owner must end the hold with that error. */
  failed(error: CoppiceError): void
  /** The host's clocks have jumped, so less time can remain than expected. The owner should renew now. */
  hurry?(): void
}

/** A held resource, with a signal that is aborted before another client can acquire it. */
export class Hold {
  readonly #clock: Clock
  readonly #owner: HoldOwner
  readonly #abort: AbortHandle
  readonly #deadline = new LeaseDeadline()
  #over = false
  #cancelTimer: () => void = () => undefined
  readonly #cancelJumps: () => void
  readonly #cancelFailure: (() => void) | undefined

  /**
   * `sentAt` is an upper bound on the time at which the request that acquired the resource was sent. The resource is
   * held for `forMs` from that time.
   */
  constructor(clerk: ClerkLike, ports: KvPorts, owner: HoldOwner, sentAt: Millis, forMs: Millis) {
    const { clock } = clerk
    this.#clock = clock
    this.#owner = owner
    this.#abort = (ports.newAbort ?? plainAbort)(() => void this.valid)
    this.#deadline.prolong(sentAt, forMs)
    this.#cancelJumps = clock.onJump?.(() => this.#onJump()) ?? (() => undefined)
    this.#cancelFailure = clerk.onPermanentError?.((error) => owner.failed(error))
    this.#arm()
  }

  get signal(): AbortSignalLike {
    return this.#abort.signal
  }

  /** Whether the resource is certainly held now. If the hold has expired, reading this property also ends the hold. */
  get valid(): boolean {
    if (!this.#over && !this.#deadline.holds(latestOf(this.#clock))) this.#owner.late()
    return !this.#over
  }

  /** The time for which the resource is certainly held without a renewal, or 0 if it is not held. */
  get leftMs(): Millis {
    return this.valid ? Math.max(0, this.#deadline.until - latestOf(this.#clock)) : 0
  }

  /** The local time (as returned by `latestOf`) until which the resource is certainly held. */
  get until(): Millis {
    return this.#deadline.until
  }

  /** Records a renewal that was sent at `sentAt`. */
  prolong(sentAt: Millis, forMs: Millis): void {
    this.#deadline.prolong(sentAt, forMs)
  }

  /** Ends the hold and aborts its signal. */
  end(reason: unknown): void {
    if (this.#over) return
    this.#over = true
    this.#cancelTimer()
    this.#cancelJumps()
    this.#cancelFailure?.()
    this.#abort.abort(reason)
  }

  /**
   * Sets a timer for the time at which the hold expires. If the hold has been renewed when the timer fires, the timer
   * is set again.
   */
  #arm(): void {
    const leftMs = Math.max(0, this.#deadline.until - latestOf(this.#clock))
    this.#cancelTimer = this.#clock.after(leftMs, () => {
      if (this.valid) this.#arm()
    })
  }

  #onJump(): void {
    if (!this.valid) return
    this.#cancelTimer()
    this.#arm()
    this.#owner.hurry?.()
  }
}
