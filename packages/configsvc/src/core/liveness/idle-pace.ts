// Decides when the config leader may slow its heartbeat (PROTOCOL P5). It may do so while every replica that reports to
// it is quiescent.
import type { ElectionParams, Millis, ReplicaToConfig } from '@coppice/protocol'

/**
 * An idle leader sends this many heartbeats within the election timeout or the step-down timeout, whichever is shorter.
 */
const HEARTBEATS_PER_TIMEOUT = 3

export class IdlePace {
  /** The time that an idle leader adds to the interval between two heartbeats. */
  readonly extraMs: Millis
  readonly #timeoutMs: Millis
  #busyAt: Millis
  #idleAt: Millis = -Infinity

  constructor({ heartbeatMs, stepDownMs, timeoutMs }: ElectionParams, now: Millis) {
    this.extraMs = Math.max(0, Math.min(stepDownMs, timeoutMs) / HEARTBEATS_PER_TIMEOUT - heartbeatMs)
    this.#timeoutMs = timeoutMs
    this.#busyAt = now
  }

  onMessage(now: Millis, message: ReplicaToConfig): void {
    if (message.kind === 'report' && message.idle === true) this.#idleAt = now
    else if (message.kind !== 'report' || message.rests !== true) this.#busyAt = now
  }

  isIdle(now: Millis): boolean {
    return now - this.#busyAt > this.#timeoutMs && now - this.#idleAt < this.#timeoutMs
  }
}
