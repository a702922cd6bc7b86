// Renewals go before watch events. After a delivery to a fleet, input has the process to itself for a while, and the next
// changes accumulate. The pause is longer while the fleet reconnects.
import type { Millis } from '@coppice/protocol'
import { FLEET_PAUSE } from '../../tuning.js'

export class FleetPause {
  /** The earliest and the latest end of the pause. */
  #earliest: Millis = -Infinity
  #latest: Millis = -Infinity
  #busyUntil: Millis = -Infinity

  /** The time from which changes may be delivered. */
  get endsAt(): Millis {
    return Math.max(this.#earliest, Math.min(this.#busyUntil, this.#latest))
  }

  onDelivered(now: Millis, clients: number): void {
    const { fromClients, perClientMs, maxMs } = FLEET_PAUSE
    if (clients < fromClients) return
    this.#earliest = now + clients * perClientMs.least
    this.#latest = now + Math.min(clients * perClientMs.most, maxMs)
  }

  /** Called when a clerk has moved to this member, and while clients wait to be served. */
  prolong(now: Millis, cause: keyof typeof FLEET_PAUSE.busyMs): void {
    const { busyMs } = FLEET_PAUSE
    this.#busyUntil = Math.min(Math.max(this.#busyUntil, now) + busyMs[cause], now + busyMs.backlog)
  }

  /** Called when an application waits for the next delivery. */
  shorten(): void {
    this.#latest = -Infinity
  }
}
