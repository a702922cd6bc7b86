// The stalls of one server: late timers, waits for a CPU, and slow disk writes (PROTOCOL 2.8, S1).
import type { Millis } from '../cluster/ids.ts'
import { CURRENT_MS, Recent, TYPICAL_MS } from './recent.ts'

/** Two stalls of this many ms within CURRENT_MS make a server overloaded for TYPICAL_MS. */
export const OVERLOAD_STALL_MS = 80
/** One durable write of this many ms makes a server overloaded, because others may share its disk. */
export const OVERLOAD_WRITE_MS = 320

export class Stalls {
  readonly recent = new Recent()
  #longStallAt: Millis = -Infinity
  #overloadedUntil: Millis = -Infinity

  /** Records a stall that has just ended. */
  add(now: Millis, ms: Millis): void {
    // A stall counts at its start and at its end, as it does for those who wait.
    for (const at of [now - ms, now]) this.recent.add(at, ms)
    const gapMs = now - ms - this.#longStallAt
    // Several timers can notice the same stall.
    if (ms < OVERLOAD_STALL_MS || gapMs < 0) return
    if (gapMs <= CURRENT_MS) this.#overloadedUntil = now + TYPICAL_MS
    this.#longStallAt = now
  }

  onWrite(now: Millis, ms: Millis): void {
    if (ms >= OVERLOAD_WRITE_MS) this.#overloadedUntil = now + TYPICAL_MS
  }

  isOverloaded(now: Millis): boolean {
    return now < this.#overloadedUntil
  }
}
