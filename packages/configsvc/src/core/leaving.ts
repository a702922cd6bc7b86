// A config leader that is shutting down asks another server to start an election at once, which avoids the election
// timeout (PROTOCOL P5).
import type { Millis } from '@coppice/protocol'
import { LEAVE_ATTEMPT_MS } from './tuning.ts'
import type { Leadership } from './leadership.ts'

export class Leaving {
  #since: Millis | undefined
  #askedAt: Millis = -Infinity
  #ended = false

  /** Whether the shutdown has begun. The server then no longer becomes a candidate. */
  get begun(): boolean {
    return this.#since !== undefined
  }

  begin(now: Millis): void {
    this.#since ??= now
  }

  /**
   * Called after each step. Asks another server to start an election, and repeats the request with every heartbeat.
   * When this server may exit, the method returns the reason, exactly once.
   */
  settle(now: Millis, leadership: Leadership | undefined, writing: boolean, heartbeatMs: Millis): string | undefined {
    if (this.#since === undefined || this.#ended) return undefined
    if (leadership !== undefined) {
      const waited = now - this.#since
      // This leader can finish a running attempt sooner than its successor could.
      if (leadership.attempt !== undefined && waited < LEAVE_ATTEMPT_MS) return undefined
      if (now - this.#askedAt < heartbeatMs) return undefined
      this.#askedAt = now
      if (leadership.handOver() || (!leadership.alone && waited < LEAVE_ATTEMPT_MS)) return undefined
      return this.#end('no other config server could take over as leader immediately')
    }
    // Do not exit during a disk write, because the next leader may need the promise that the write contains.
    return writing ? undefined : this.#end('it is not the leader')
  }

  #end(reason: string): string {
    this.#ended = true
    return reason
  }
}
