// Adds an epoch's measured write and read pauses to the epoch's summary in the register. Servers and disks are busy
// right after a reconfiguration, so the update is delayed briefly in the hope of combining it with another update.
import type { ConfigState, Millis } from '@coppice/protocol'
import { MEASURED_AFTER_MS } from '../tuning.ts'
import type { MeasuredPauses } from '../liveness/pauses.ts'

export class MeasuredLines {
  #waiting: MeasuredPauses[] = []
  /**
   * The time at which the pending measurements get a proposal of their own. Infinity if no measurement is pending, or
   * if a queued update will include the measurements.
   */
  dueAt: Millis = Infinity

  add(now: Millis, pauses: MeasuredPauses): void {
    this.#waiting.push(pauses)
    this.dueAt = Math.min(this.dueAt, now + MEASURED_AFTER_MS)
  }

  /**
   * Whether the measurements need their own proposal now. Returns true only once, because the proposal may take a
   * while.
   */
  isDue(now: Millis): boolean {
    if (now < this.dueAt) return false
    this.dueAt = Infinity
    return true
  }

  /**
   * Adds all pending measurements to the register value `s`, and clears them. Returns the new value and the
   * measurements that were added.
   */
  write(s: ConfigState): { readonly value: ConfigState; readonly written: readonly MeasuredPauses[] } {
    const written = this.#waiting
    this.#waiting = []
    this.dueAt = Infinity
    if (written.length === 0) return { value: s, written }
    const history = s.history.map((line) => {
      const found = written.find(({ epoch }) => epoch === line.epoch)
      return found === undefined ? line : { ...line, ...found }
    })
    return { value: { ...s, history }, written }
  }
}
