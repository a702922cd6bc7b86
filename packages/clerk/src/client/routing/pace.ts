// Tracks how much the application uses a clerk, which decides how many connections the clerk holds and how fast it
// reacts to a failure (PROTOCOL 6, rule K2).
import type { Clock, Millis } from '@coppice/protocol'

/** A clerk is quiet from this long after its application's last call has ended. */
export const QUIET_AFTER_MS = 2_000
/** A renewal with a shorter timeout has no time to spare, and counts as a call of the application. */
export const MIN_QUIET_TIMEOUT_MS = 3_000
/** A quiet clerk reacts at least as fast as a renewal with this timeout requires. */
const MAX_QUIET_TIMEOUT_MS = 9_000
/** This many calls without a quiet period between them pay for connections to all members. */
const BUSY_CALLS = 16
const MAX_POLL_MS = 500
/** A quiet clerk ticks at least this many times before a renewal times out. */
const POLLS_PER_TIMEOUT = 12
const GRACE_POLLS = 4

export class Pace {
  /** Whether the application has made a call since the clerk was last idle. */
  isActive = true
  /** The shortest timeout of the renewals since the clerk was last idle. */
  renewalMs: Millis = MAX_QUIET_TIMEOUT_MS
  readonly #clock: Clock
  #quietFrom: Millis = Infinity
  #calls = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Counts a call of the application. Returns whether the clerk was quiet. */
  onCall(): boolean {
    const wasQuiet = this.quietMs > 0
    this.#calls = wasQuiet ? 1 : this.#calls + 1
    this.isActive = true
    return wasQuiet
  }

  onRenewal(timeoutMs: Millis): void {
    this.renewalMs = Math.min(this.renewalMs, timeoutMs)
  }

  /** Called when the clerk waits for nothing. */
  onIdle(): void {
    if (this.isActive) this.#quietFrom = this.#clock.now() + QUIET_AFTER_MS
    this.isActive = false
    this.renewalMs = MAX_QUIET_TIMEOUT_MS
  }

  get isBusy(): boolean {
    return this.#calls >= BUSY_CALLS
  }

  /** For how long the clerk has been quiet, or 0. */
  get quietMs(): Millis {
    return this.isActive ? 0 : Math.max(0, this.#clock.now() - this.#quietFrom)
  }

  /** The shortest interval between two ticks of the clerk, and between two questions to config servers. */
  get pollMs(): Millis {
    return Math.min(this.quietMs, this.renewalMs / POLLS_PER_TIMEOUT, MAX_POLL_MS)
  }

  /** The time that is added to the timeout for a server's first answer to a watch. */
  get graceMs(): Millis {
    return GRACE_POLLS * this.pollMs
  }
}
