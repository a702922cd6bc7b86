// Watchers that use a token are notified only while the replica has a valid lease, or once after each successful ping
// round (PROTOCOL 10). Without this check, a replica that has been removed from the group would keep notifying them,
// because it would not learn that a token was revoked. A standby applies the tokens as it knows them (F4).
import type { Millis } from '@coppice/protocol'
import type { Lease } from '../lease.ts'
import type { Ping } from '../reads/ping.ts'
import type { Services } from '../../services/services.ts'
import { WATCHES } from '../../tuning.ts'

type Needs = Pick<Services, 'access' | 'role' | 'step'>

export class WatchLeaseGuard {
  readonly #s: Needs
  readonly #lease: Lease
  readonly #ping: Ping
  #state: 'none' | 'asked' | 'confirmed' = 'none'
  #askAt: Millis = -Infinity

  constructor(s: Needs, lease: Lease, ping: Ping) {
    this.#s = s
    this.#lease = lease
    this.#ping = ping
  }

  /** True if `take` cannot succeed now, because a ping round is in flight or has just failed. */
  get waits(): boolean {
    return this.#state === 'asked' || this.#s.step.now < this.#askAt
  }

  /** Whether a ping round is in flight, or has succeeded and not been used. */
  get hasRound(): boolean {
    return this.#state !== 'none'
  }

  /** The time of the next attempt after a failure, or Infinity if there was none. */
  get wakeAt(): Millis {
    return this.#askAt > this.#s.step.now ? this.#askAt : Infinity
  }

  /** Discards an unused confirmation, because a ping round proves nothing about token changes that happen after it. */
  drop(): void {
    if (this.#state === 'confirmed') this.#state = 'none'
  }

  /**
   * Returns true if watchers may be notified now. Otherwise starts a ping round, unless one is in flight or has just
   * failed.
   */
  take(): boolean {
    const s = this.#s
    if (!s.access.callers.anyAsked || s.role.isStandby || this.#lease.valid(s.step.now)) return true
    if (this.#state === 'none' && !this.waits) {
      this.#state = 'asked'
      this.#ping.join((outcome) => {
        this.#state = outcome === 'confirmed' ? 'confirmed' : 'none'
        if (outcome !== 'confirmed') this.#askAt = this.#s.step.now + WATCHES.pingPauseMs
      })
    }
    const confirmed = this.#state === 'confirmed'
    if (confirmed) this.#state = 'none'
    return confirmed
  }
}
