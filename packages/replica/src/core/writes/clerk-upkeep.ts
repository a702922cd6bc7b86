// Keeps the sessions of connected clerks alive and expires idle sessions (PROTOCOL 6). Three times per session TTL, the
// primary logs a Touch entry for its connected clerks, and an Expire entry for the clerks that have been idle for
// longer than the TTL. Idle time is measured in log time. An outage does not count as idle time, because no clerk could
// have reached a primary during the outage.
import type { ClerkId, ConnectionId, Millis } from '@coppice/protocol'
import type { Primary } from './primary.js'
import type { Shared } from '../shared.js'

/** The maximum number of clerks in one entry. */
const MAX_CLERKS_IN_ENTRY = 8_192

export class ClerkUpkeep {
  readonly #s: Shared
  readonly #primary: Primary
  readonly #connected = new Set<ConnectionId>()
  /**
   * The time at which this replica last checked the clerks, or became the primary. Infinity if it is not the primary.
   */
  #lookedAt: Millis = Infinity
  /**
   * The log time at which this replica became the primary. Idle time is counted from this time at the earliest, because
   * clerks could not reach this primary earlier.
   */
  #begunAt: Millis = 0

  constructor(shared: Shared, primary: Primary) {
    this.#s = shared
    this.#primary = primary
  }

  heard(connection: ConnectionId): void {
    this.#connected.add(connection)
  }

  /** The connections that have sent any message. */
  get connections(): ReadonlySet<ConnectionId> {
    return this.#connected
  }

  clientGone(connection: ConnectionId): void {
    this.#connected.delete(connection)
  }

  get wakeAt(): Millis {
    const s = this.#s
    if (!s.leading) this.#lookedAt = Infinity
    else if (this.#lookedAt === Infinity) {
      this.#lookedAt = s.now
      this.#begunAt = this.#primary.elapsed()
    }
    // No more entries enter the log in this epoch. The next primary will check the sessions.
    if (!s.running || s.draining) return Infinity
    return this.#lookedAt + s.params.clerkTtlMs / 3
  }

  tick(): void {
    const s = this.#s
    if (!s.leading || !s.running || s.now < this.wakeAt) return
    this.#lookedAt = s.now
    const elapsed = this.#primary.elapsed()
    const touch: ClerkId[] = []
    const expire: ClerkId[] = []
    for (const session of s.table.sessions()) {
      if (this.#connected.has(session.connection)) touch.push(session.clerkId)
      else if (Math.max(session.lastSeenMs, this.#begunAt) + s.params.clerkTtlMs < elapsed) expire.push(session.clerkId)
    }
    this.#log('touch', touch)
    this.#log('expire', expire)
    if (expire.length > 0) s.event('clerkExpired', { clerks: expire.length })
  }

  #log(kind: 'touch' | 'expire', clerkIds: readonly ClerkId[]): void {
    for (let i = 0; i < clerkIds.length; i += MAX_CLERKS_IN_ENTRY) {
      this.#primary.clerks(kind, clerkIds.slice(i, i + MAX_CLERKS_IN_ENTRY))
    }
  }
}
