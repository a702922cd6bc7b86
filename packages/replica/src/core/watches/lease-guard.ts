// Watchers with a token are told under a valid lease, or once in each round of pings (PROTOCOL 10):
// a member that the group goes on without would not hear that the token was revoked.
import type { Millis } from '@coppice/protocol'
import type { Lease } from '../lease.js'
import type { Ping } from '../reads/ping.js'
import type { Shared } from '../shared.js'

/** After a round that failed the next one begins so much later, ms. */
const PAUSE_MS = 100

export class WatchLeaseGuard {
  readonly #s: Shared
  readonly #lease: Lease
  readonly #ping: Ping
  #state: 'none' | 'asked' | 'confirmed' = 'none'
  #askAt: Millis = -Infinity

  constructor(shared: Shared, lease: Lease, ping: Ping) {
    this.#s = shared
    this.#lease = lease
    this.#ping = ping
  }

  /** It is not worth a try now: a round is under way, or has just failed. */
  get waits(): boolean {
    return this.#state === 'asked' || this.#s.now < this.#askAt
  }

  /** When to try again after a failure; Infinity: there was none. */
  get wakeAt(): Millis {
    return this.#askAt > this.#s.now ? this.#askAt : Infinity
  }

  /** Nothing is told at once: a round says nothing of what comes later. */
  drop(): void {
    if (this.#state === 'confirmed') this.#state = 'none'
  }

  /** Whether something may be told now; if not, a round begins. */
  take(): boolean {
    const s = this.#s
    if (!s.access.callers.anyAsked || this.#lease.valid(s.now)) return true
    if (this.#state === 'none' && !this.waits) {
      this.#state = 'asked'
      this.#ping.join((outcome) => {
        this.#state = outcome === 'confirmed' ? 'confirmed' : 'none'
        if (outcome !== 'confirmed') this.#askAt = this.#s.now + PAUSE_MS
      })
    }
    const confirmed = this.#state === 'confirmed'
    if (confirmed) this.#state = 'none'
    return confirmed
  }
}
