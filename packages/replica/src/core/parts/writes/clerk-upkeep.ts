// Keeps the sessions of connected clerks alive and expires idle sessions (PROTOCOL 6). Three times per session TTL, the
// primary logs a Touch entry for its connected clerks, and an Expire entry for the clerks that have been idle for
// longer than the TTL. Idle time is measured in log time. An outage does not count as idle time, because no clerk could
// have reached a primary during the outage.
import type { ClerkId, ConnectionId, Millis } from '@coppice/protocol'
import type { Proposer } from './proposer.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { UPKEEP } from '../../tuning.ts'

type Needs = Pick<Services, 'due' | 'role' | 'state' | 'step' | 'time'>

export class ClerkUpkeep implements Task {
  readonly #s: Needs
  readonly #proposer: Proposer
  /** The time of each connection's last message. */
  readonly #connected = new Map<ConnectionId, Millis>()
  /** The time at which this replica last checked the clerks. */
  #checkedAt: Millis = -Infinity

  constructor(s: Needs, proposer: Proposer) {
    this.#s = s
    this.#proposer = proposer
  }

  onContact(connection: ConnectionId): void {
    this.#connected.set(connection, this.#s.step.now)
  }

  hasHeardFrom(connection: ConnectionId): boolean {
    return this.#connected.has(connection)
  }

  /** Up to `count` of the connections, those that have sent a message most recently. */
  recentConnections(count: number): ConnectionId[] {
    const all = [...this.#connected]
    if (all.length > count) all.sort((a, b) => b[1] - a[1])
    return all.slice(0, count).map(([connection]) => connection)
  }

  clientGone(connection: ConnectionId): void {
    this.#connected.delete(connection)
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  get wakeAt(): Millis {
    const s = this.#s
    // If no more entries enter the log in this epoch, the next primary will check the sessions.
    if (!this.#proposer.mayPropose || s.due.isBehind) return Infinity
    return Math.max(this.#checkedAt, this.#proposer.since.at) + s.role.params.clerkTtlMs / 3
  }

  tick(): void {
    const s = this.#s
    if (s.step.now < this.wakeAt || !s.due.advance()) return
    this.#checkedAt = s.step.now
    const elapsed = s.time.elapsedMs
    // Clerks could not reach this primary before it began, so their idle time counts from then at the earliest.
    const begunAt = this.#proposer.since.elapsedMs
    const touch: ClerkId[] = []
    const expire: ClerkId[] = []
    for (const session of s.state.table.sessions()) {
      if (this.#connected.has(session.connection)) touch.push(session.clerkId)
      else if (Math.max(session.lastSeenMs, begunAt) + s.role.params.clerkTtlMs < elapsed) expire.push(session.clerkId)
    }
    this.#log('touch', touch)
    this.#log('expire', expire)
    if (expire.length > 0) s.step.event('clerkExpired', { clerks: expire.length })
  }

  #log(kind: 'touch' | 'expire', clerkIds: readonly ClerkId[]): void {
    for (let i = 0; i < clerkIds.length; i += UPKEEP.maxClerksInEntry) {
      this.#proposer.clerks(kind, clerkIds.slice(i, i + UPKEEP.maxClerksInEntry))
    }
  }
}
