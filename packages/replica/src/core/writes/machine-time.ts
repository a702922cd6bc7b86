// The log's time for the state machine (PROTOCOL 6). When something in the state is due to end, the
// primary writes a tick, so that it ends at the same index at every replica. An idle machine costs
// no entries.
import type { Millis } from '@coppice/protocol'
import type { Shared } from '../shared.js'

/**
 * Between two ticks; what ends by time ends so much late at the most, by the log's time: no
 * operation finds it later.
 */
const TICK_MS = 10

/** The log, as a primary writes it. */
export interface LogTime {
  /** The log's time now. */
  elapsed(): Millis
  /** Appends a tick. */
  machineTick(): void
}

export class MachineTime {
  readonly #s: Shared
  readonly #log: LogTime
  /** Of the last tick, by the log: a new epoch may begin much later than the last one ended. */
  #lastElapsed: Millis = -Infinity
  /** The log's time before which nothing that is not applied yet was admitted. */
  #dueSince: Millis = -Infinity

  constructor(shared: Shared, log: LogTime) {
    this.#s = shared
    this.#log = log
  }

  get wakeAt(): Millis {
    const s = this.#s
    // Nothing more enters the log of this epoch; the next primary looks by itself.
    if (!s.leading || !s.running || s.draining) return Infinity
    if (s.meta.diverged !== undefined) return Infinity
    const { machineDueAt } = s
    if (machineDueAt === Infinity) return Infinity
    const dueAt = Math.max(machineDueAt, this.#lastElapsed + TICK_MS)
    return s.now + Math.max(0, dueAt - this.#log.elapsed())
  }

  tick(): void {
    if (this.#s.now < this.wakeAt) return
    this.#lastElapsed = this.#log.elapsed()
    this.#log.machineTick()
  }

  /**
   * Operations are about to enter: after a stall their frame may come before the timer, and what
   * has ended ends before them.
   */
  beforeOperations(): void {
    const { due } = this.#s
    const elapsed = this.#log.elapsed()
    if (!due.any) this.#dueSince = elapsed
    else if (elapsed >= this.#dueSince + TICK_MS) {
      // What was admitted so long ago may have ended, too.
      due.settle()
      this.#dueSince = elapsed
    }
    this.tick()
  }
}
