// Tracks how much the application uses a clerk, which decides how many connections the clerk holds and how fast it
// reacts to a failure (PROTOCOL 6, rule K2).
import type { Clock, Millis } from '@coppice/protocol'
import { TIMINGS } from './timings.ts'

export class Pace {
  /** Whether the application has made a call since the clerk was last idle. */
  isActive = true
  /** The shortest timeout of the renewals since the clerk was last idle. */
  renewalMs: Millis = TIMINGS.renewalMs.max
  readonly #clock: Clock
  #quietFrom: Millis = Infinity
  #calls = 0
  /** Whether there was a renewal since the clerk was last idle, and whether all of the latest ones allow a suspension. */
  #hasRenewed = false
  #suspends = false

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

  onRenewal(timeoutMs: Millis, suspends: boolean): void {
    this.renewalMs = Math.min(this.renewalMs, timeoutMs)
    this.#suspends = suspends && (this.#suspends || !this.#hasRenewed)
    this.#hasRenewed = true
  }

  /** Whether the clerk loses nothing while slow servers keep it waiting (G2), so that it must not add to their load. */
  get canWait(): boolean {
    return this.#suspends && !this.isActive
  }

  /** Called when the clerk waits for nothing. */
  onIdle(): void {
    if (this.isActive) this.#quietFrom = this.#clock.now() + TIMINGS.quietAfterMs
    this.isActive = this.#hasRenewed = false
    this.renewalMs = TIMINGS.renewalMs.max
  }

  get isBusy(): boolean {
    return this.#calls >= TIMINGS.busyCalls
  }

  /** For how long the clerk has been quiet, or 0. */
  get quietMs(): Millis {
    return this.isActive ? 0 : Math.max(0, this.#clock.now() - this.#quietFrom)
  }

  /** The shortest interval between two ticks of the clerk, and between two questions to config servers. */
  get pollMs(): Millis {
    return Math.min(this.quietMs, this.renewalMs * TIMINGS.ofRenewal.tick, TIMINGS.quietTick.maxMs)
  }

  /** The time that is added to the timeout for a server's first answer to a watch. */
  get graceMs(): Millis {
    return TIMINGS.quietTick.forWatch * this.pollMs
  }
}
