// Decides how fast a clerk reacts to a failure (PROTOCOL 6, rule K2). All clients of a fleet see a failure at the same
// moment. A clerk whose application is making calls reacts at once. One that only renews and watches takes its time, so
// that the servers have time for the renewals.
import type { Clock, Millis, Random } from '@coppice/protocol'

/** A clerk is quiet from this long after its application's last call has ended. */
const QUIET_AFTER_MS = 2_000
/** A renewal with a shorter timeout has no time to spare, and counts as a call of the application. */
export const MIN_QUIET_TIMEOUT_MS = 3_000
/** The longest time for which a connection that nothing needs is put off. */
const MAX_SPREAD_MS = 20_000
const MAX_POLL_MS = 500
/** A quiet clerk looks for the primary at least this many times before a renewal times out. */
const POLLS_PER_TIMEOUT = 12
/** After this many questions to members, a quiet clerk also turns to the config servers, and dials at once. */
const PATIENT_POLLS = 4
/** A question that has no answer after this many ticks is repeated. */
const TICKS_PER_ANSWER = 2

export class Pace {
  /** Whether the application has made a call since the clerk was last idle. */
  isActive = true
  readonly #clock: Clock
  readonly #random: Random
  #quietFrom: Millis = Infinity
  /** The shortest timeout of the renewals since the clerk was last idle. */
  #renewalMs: Millis = Infinity
  #ticksToPoll = 0
  #polls = 0

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  onRenewal(timeoutMs: Millis): void {
    this.#renewalMs = Math.min(this.#renewalMs, timeoutMs)
  }

  /** Called when the clerk waits for nothing. */
  onIdle(): void {
    if (this.isActive) this.#quietFrom = this.#clock.now() + QUIET_AFTER_MS
    this.isActive = false
    this.#renewalMs = Infinity
    this.#ticksToPoll = 0
  }

  /** For how long the clerk has been quiet, or 0. */
  get quietMs(): Millis {
    return this.isActive ? 0 : Math.max(0, this.#clock.now() - this.#quietFrom)
  }

  /** The shortest interval between two ticks of the clerk, and between two questions to config servers. */
  get pollMs(): Millis {
    return Math.min(this.quietMs, this.#renewalMs / POLLS_PER_TIMEOUT, MAX_POLL_MS)
  }

  /**
   * Returns whether a question is due. If `isCounted`, it is one of the PATIENT_POLLS. The wait for the next one is
   * measured in the clerk's ticks, so a process that is too busy to read the answer does not ask more often.
   */
  takePoll(isCounted: boolean): boolean {
    if (this.#ticksToPoll > 0) return false
    this.#ticksToPoll = TICKS_PER_ANSWER
    if (isCounted) this.#polls++
    return true
  }

  /** Called when a member has answered, or its link has closed. */
  onAnswer(): void {
    this.#ticksToPoll = 0
  }

  onTick(): void {
    this.#ticksToPoll--
  }

  /** Called when the clerk has learned of a new epoch, or its primary has answered. */
  onFound(): void {
    this.#polls = this.#ticksToPoll = 0
  }

  get isPatient(): boolean {
    return this.quietMs > 0 && this.#polls < PATIENT_POLLS
  }

  /** The time that is added to the timeout for a server's first answer to a watch. */
  get graceMs(): Millis {
    return PATIENT_POLLS * this.pollMs
  }

  /** A random delay for a connection that nothing needs yet. */
  drawDelayMs(): Millis {
    const { quietMs } = this
    return quietMs === 0 ? 0 : this.#random() * Math.min(quietMs, MAX_SPREAD_MS)
  }
}
