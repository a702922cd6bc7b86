// The holder's side of a lease (PROTOCOL 3, L1, L3). A lease is kept in memory only, and any doubt
// ends it.
import { holderLeaseMs, Tenure } from '@coppice/protocol'
import type { Epoch, Millis } from '@coppice/protocol'
import type { Shared } from './shared.js'

/**
 * A clock that jumps by more than this ends the lease; what is less only shortens it, for a wall
 * clock may be off by a little all the time.
 */
const JUMP_MS = 5
/** Lease requests that may be outstanding; the oldest is forgotten first. */
const MAX_OUTSTANDING = 16

export class Lease {
  /** Grants for lower epochs are refused (RELINQUISH). */
  noLeaseBelow: Epoch = 0
  readonly #s: Shared
  /** By nonce: the latest that it could be just before the request was sent. */
  readonly #asked = new Map<string, Millis>()
  readonly #tenure = new Tenure()
  /** Of the lease that is held; undefined: none. */
  #epoch: Epoch | undefined
  /** How much more than H_p says may have passed, as the driver told last. */
  #doubtMs: Millis = 0
  #nonces = 0
  readonly #incarnation: string

  constructor(shared: Shared) {
    this.#s = shared
    const word = (): string => Math.floor(shared.random() * 0x1_0000_0000).toString(36)
    this.#incarnation = `${shared.meta.storeId.slice(0, 16)}.${word()}${word()}`
  }

  /** L1: a nonce, unique across restarts, whose request is sent in this very step. */
  ask(): string {
    const nonce = `${this.#incarnation}.${++this.#nonces}`
    if (this.#asked.size >= MAX_OUTSTANDING) this.#asked.delete(this.#asked.keys().next().value!)
    this.#asked.set(nonce, this.#s.now + this.#doubtMs)
    return nonce
  }

  /**
   * L3: accepted iff the nonce is outstanding, the epoch is the own, it runs, and it was not
   * relinquished.
   */
  onGrant(epoch: Epoch, nonce: string): void {
    const s = this.#s
    const sentAt = this.#asked.get(nonce)
    if (sentAt === undefined || epoch !== s.meta.epoch || !s.activated || epoch < this.noLeaseBelow) return
    this.#asked.delete(nonce)
    if (this.#epoch !== epoch) this.#tenure.end()
    this.#epoch = epoch
    this.#tenure.prolong(sentAt, holderLeaseMs(s.params))
  }

  /**
   * Whether reads may rely on it at `now`: the own epoch, not expired, and the primary accepted
   * what this store holds.
   */
  valid(now: Millis): boolean {
    const s = this.#s
    const epoch = this.#epoch
    if (epoch === undefined || epoch !== s.meta.epoch || !s.activated || s.reloading) return false
    return this.#tenure.holds(now + this.#doubtMs) && s.acceptedByPrimary && epoch >= this.noLeaseBelow
  }

  /** Milliseconds it still holds; 0: none. */
  left(now: Millis): Millis {
    return this.valid(now) ? this.#tenure.until - now - this.#doubtMs : 0
  }

  /** RELINQUISH(r). */
  relinquish(epoch: Epoch): void {
    this.noLeaseBelow = Math.max(this.noLeaseBelow, epoch)
    if (this.#s.meta.epoch < epoch) this.drop('relinquished')
  }

  /** Drops the lease and every request for one. */
  drop(reason: string): void {
    this.#asked.clear()
    if (this.#epoch === undefined) return
    this.#epoch = undefined
    this.#tenure.end()
    this.#s.event('leaseLost', { reason })
  }

  /**
   * Guards: a process that slept, or one of whose clocks has jumped, holds no lease until the
   * config service has confirmed it again.
   */
  onHealth(doubtMs: Millis, sleptMs: Millis): void {
    const jumpedMs = doubtMs - this.#doubtMs
    this.#doubtMs = doubtMs
    if (sleptMs > this.#s.params.leaseMs / 2) this.drop(`the process was stopped for ${Math.round(sleptMs)} ms`)
    if (jumpedMs > JUMP_MS) this.drop(`a clock of this host jumped by ${Math.round(jumpedMs)} ms`)
  }
}
