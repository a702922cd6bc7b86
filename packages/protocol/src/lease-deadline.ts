// The holder's deadline for a time-limited grant: a replica's lease (PROTOCOL 3), or a client's locks, sessions and
// cached values (PROTOCOL 9). The time counts from when the confirmed request was sent, by the upper bound of the
// clock, so it is safe even if the host has slept.
import type { Millis } from './ids.js'
import type { Clock } from './ports.js'

/** `Clock.latest` has a resolution of one millisecond, and a jump of less than one more goes undetected. */
const UNSEEN_MS = 2

/**
 * An upper bound of the current time. Use it only for lease deadlines and for times that are compared with them. Everything
 * else uses `clock.now()`, and the two are never mixed.
 */
export function latestOf(clock: Clock): Millis {
  return clock.latest === undefined ? clock.now() : clock.latest()
}

/**
 * The time until which to trust a grant that was requested at `sentAt` and lasts `forMs` from the request's arrival.
 */
export function trustedUntil(sentAt: Millis, forMs: Millis): Millis {
  return sentAt + forMs - UNSEEN_MS
}

/** A grant that expires at a deadline unless it is renewed. */
export class LeaseDeadline {
  #until: Millis = -Infinity

  /** The current deadline. */
  get until(): Millis {
    return this.#until
  }

  /** Records a renewal that was requested at `sentAt`. Replies that arrive out of order never shorten the tenure. */
  prolong(sentAt: Millis, forMs: Millis): void {
    this.#until = Math.max(this.#until, trustedUntil(sentAt, forMs))
  }

  /**
   * Whether the grant is certainly still valid. `latest` is the upper bound of the time, read after the work that
   * depends on the grant.
   */
  holds(latest: Millis): boolean {
    return latest < this.#until
  }

  end(): void {
    this.#until = -Infinity
  }
}

/** @deprecated Use `LeaseDeadline`. */
export const Tenure: typeof LeaseDeadline = LeaseDeadline

/** @deprecated Use `LeaseDeadline`. */
export type Tenure = LeaseDeadline
