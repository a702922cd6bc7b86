// Puts a deadline on the wait for a promise. The work itself continues, and its later result or failure is dropped.
import type { Millis } from '../cluster/ids.js'
import type { AbortSignalLike, Clock } from '../contracts/ports.js'
import { whenAborted } from './abort.js'

/** @internal The longest delay of a timer. Node and browsers fire a timer with a longer delay at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Settles as `work` does. If `ms` pass or the signal is aborted first, it settles with what `onLate` returns or throws.
 * No timer and no listener is left behind. `ms` may be Infinity.
 * @internal
 */
export function within<T, Late = undefined>(
  timers: Pick<Clock, 'after'>,
  ms: Millis,
  work: Promise<T>,
  onLate?: (cause: 'timeout' | 'abort') => Late,
  signal?: AbortSignalLike,
): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      cancel?.()
      stopListening()
    }
    const giveUp = (cause: 'timeout' | 'abort'): void => {
      end()
      try {
        resolve(onLate?.(cause) as Late)
      } catch (error) {
        reject(error as Error)
      }
    }
    const cancel = ms === Infinity ? undefined : timers.after(ms, () => giveUp('timeout'))
    const stopListening = whenAborted(signal, () => giveUp('abort'))
    work.finally(end).then(resolve, reject)
    if (signal?.aborted === true) giveUp('abort')
  })
}
