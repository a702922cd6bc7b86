// Adds an epoch's measured pauses to its summary in the register. The write waits briefly so that it can be combined
// with another update, because servers and disks are busy right after a change.
import type { ConfigState, Millis } from '@coppice/protocol'
import { MEASURED_AFTER_MS } from '../bounds.js'
import type { MeasuredPauses } from '../liveness/pauses.js'

export class MeasuredLines {
  #waiting: MeasuredPauses[] = []
  /**
   * The time at which the pending measurements are proposed separately. Infinity if there are none, or if an update
   * that includes them is queued.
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

  /** Returns the value with all pending measurements added, and those measurements. Nothing is pending afterwards. */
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
