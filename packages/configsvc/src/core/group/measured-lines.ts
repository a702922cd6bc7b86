// Adds what an epoch cost to its line in the register. This waits for the next value that the group
// needs anyway, or for a short time, because servers and disks are busy right after a change.
import type { ConfigState, Millis } from '@coppice/protocol'
import { MEASURED_AFTER_MS } from '../bounds.js'
import type { MeasuredPauses } from '../liveness/pauses.js'

export class MeasuredLines {
  #waiting: MeasuredPauses[] = []
  /** When they go by themselves; Infinity: none waits, or a value that takes them is on its way. */
  dueAt: Millis = Infinity

  add(now: Millis, pauses: MeasuredPauses): void {
    this.#waiting.push(pauses)
    this.dueAt = Math.min(this.dueAt, now + MEASURED_AFTER_MS)
  }

  /**
   * Whether they are to go by themselves now: said once, for a value may take its time to be
   * chosen.
   */
  isDue(now: Millis): boolean {
    if (now < this.dueAt) return false
    this.dueAt = Infinity
    return true
  }

  /** The value with all that waits, and that: nothing waits any more. */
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
