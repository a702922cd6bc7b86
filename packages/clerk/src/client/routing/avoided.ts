// Tracks replicas that rejected reads or did not reply, and the backoff during which each is avoided.
import { backoffMs } from '@coppice/protocol'
import type { Clock, Millis, NodeId, Random } from '@coppice/protocol'

const AVOID_MAX_MS = 1_000

export class Avoided {
  readonly #clock: Clock
  readonly #random: Random
  /** The end of each replica's backoff, and its number of consecutive failures. */
  readonly #byId = new Map<NodeId, { until: Millis; times: number }>()

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  has(id: NodeId): boolean {
    const avoided = this.#byId.get(id)
    return avoided !== undefined && this.#clock.now() < avoided.until
  }

  add(id: NodeId, baseMs: number): void {
    const times = this.#byId.get(id)?.times ?? 0
    const ms = backoffMs(times, baseMs, Math.max(AVOID_MAX_MS, baseMs * 8), this.#random)
    this.#byId.set(id, { until: this.#clock.now() + ms, times: times + 1 })
  }

  /** Resets the backoff of a replica that has replied. */
  forgive(id: NodeId): void {
    this.#byId.delete(id)
  }

  /**
   * The time from `now` until the first backoff expires, in ms. Infinity if no replica is avoided. `now` must precede the
   * calls of `has` that made the caller wait, or a backoff that has expired in between would be missed.
   */
  untilNextMs(now: Millis): number {
    let first = Infinity
    for (const { until } of this.#byId.values()) if (until > now && until < first) first = until
    return first - now
  }
}
