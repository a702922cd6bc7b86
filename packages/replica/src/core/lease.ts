// The holder's side of a lease (PROTOCOL 3, L1, L3). A lease is kept in memory only, and is dropped whenever the
// replica cannot trust its clock.
import { holderLeaseMs, LeaseDeadline } from '@coppice/protocol'
import type { Epoch, Millis } from '@coppice/protocol'
import type { Shared } from './shared.js'

/**
 * A clock jump of more than this many ms ends the lease. A smaller jump only shortens the lease, because a wall clock
 * can be adjusted slightly at any time.
 */
const JUMP_MS = 5
/** The maximum number of outstanding lease requests. At the limit, the oldest request is forgotten. */
const MAX_OUTSTANDING = 16

export class Lease {
  /** The replica refuses lease grants for epochs below this one. RELINQUISH raises the value. */
  noLeaseBelow: Epoch = 0
  readonly #s: Shared
  /**
   * The outstanding lease requests by nonce. Each value is the time just before the request was sent, plus the clock
   * uncertainty `#doubtMs`.
   */
  readonly #asked = new Map<string, Millis>()
  readonly #deadline = new LeaseDeadline()
  /** The epoch of the current lease, or undefined if there is none. */
  #epoch: Epoch | undefined
  /**
   * The amount by which the real elapsed time may exceed what this process's clock shows, as last reported by the
   * driver.
   */
  #doubtMs: Millis = 0
  #nonces = 0
  readonly #incarnation: string

  constructor(shared: Shared) {
    this.#s = shared
    const word = (): string => Math.floor(shared.random() * 0x1_0000_0000).toString(36)
    this.#incarnation = `${shared.meta.storeId.slice(0, 16)}.${word()}${word()}`
  }

  /**
   * Returns a nonce for a lease request, which is unique across restarts (L1). The caller must send the request in the
   * same step.
   */
  ask(): string {
    const nonce = `${this.#incarnation}.${++this.#nonces}`
    if (this.#asked.size >= MAX_OUTSTANDING) this.#asked.delete(this.#asked.keys().next().value!)
    this.#asked.set(nonce, this.#s.now + this.#doubtMs)
    return nonce
  }

  /**
   * Handles a lease grant (L3). The grant is accepted only if it answers an outstanding request and is for this
   * replica's epoch. That epoch must be active, and the replica must not have relinquished its leases for it.
   */
  onGrant(epoch: Epoch, nonce: string): void {
    const s = this.#s
    const sentAt = this.#asked.get(nonce)
    if (sentAt === undefined || epoch !== s.meta.epoch || !s.activated || epoch < this.noLeaseBelow) return
    this.#asked.delete(nonce)
    if (this.#epoch !== epoch) this.#deadline.end()
    this.#epoch = epoch
    this.#deadline.prolong(sentAt, holderLeaseMs(s.params))
  }

  /**
   * Whether reads may rely on the lease at `now`: it is for this replica's epoch, it has not expired, and the primary
   * has accepted this store's log.
   */
  valid(now: Millis): boolean {
    const s = this.#s
    const epoch = this.#epoch
    if (epoch === undefined || epoch !== s.meta.epoch || !s.activated || s.reloading) return false
    return this.#deadline.holds(now + this.#doubtMs) && s.acceptedByPrimary && epoch >= this.noLeaseBelow
  }

  /** The remaining duration in milliseconds, or 0 if there is no lease. */
  left(now: Millis): Millis {
    return this.valid(now) ? this.#deadline.until - now - this.#doubtMs : 0
  }

  /** Handles RELINQUISH: gives up all leases of epochs below `epoch`. */
  relinquish(epoch: Epoch): void {
    this.noLeaseBelow = Math.max(this.noLeaseBelow, epoch)
    if (this.#s.meta.epoch < epoch) this.drop('relinquished')
  }

  /** Drops the lease and every request for one. */
  drop(reason: string): void {
    this.#asked.clear()
    if (this.#epoch === undefined) return
    this.#epoch = undefined
    this.#deadline.end()
    this.#s.event('leaseLost', { reason })
  }

  /** After a pause or a clock jump, the process holds no lease until the config service has granted a new one. */
  onHealth(doubtMs: Millis, sleptMs: Millis): void {
    const jumpedMs = doubtMs - this.#doubtMs
    this.#doubtMs = doubtMs
    if (sleptMs > this.#s.params.leaseMs / 2) this.drop(`the process was stopped for ${Math.round(sleptMs)} ms`)
    if (jumpedMs > JUMP_MS) this.drop(`a clock of this host jumped by ${Math.round(jumpedMs)} ms`)
  }
}
