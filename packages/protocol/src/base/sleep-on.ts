// The pause of code that has only an injected clock.
import type { Millis } from '../cluster/ids.ts'
import type { Clock } from '../contracts/ports.ts'

/** Resolves after `ms` on `clock`. */
export function sleepOn(clock: Pick<Clock, 'after'>, ms: Millis): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve))
}
