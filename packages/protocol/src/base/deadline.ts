// The deadline of a call, and the wait for a promise under a time limit.
import type { Millis } from '../cluster/ids.ts'
import type { AbortSignalLike, Clock } from '../contracts/ports.ts'
import { whenAborted } from './abort.ts'

/** The longest delay of a timer. Node and browsers fire a timer with a longer delay at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Settles as `work` does. If `ms` pass or the signal is aborted first, it settles with what `onLate` returns or throws.
 * The work continues, and its result is dropped. No timer and no listener is left behind. `ms` may be Infinity.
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
    work.then(end, end)
    work.then(resolve, reject)
    if (signal?.aborted === true) giveUp('abort')
  })
}

/** The time at which a call ends, however many requests and pauses it takes. */
export class Deadline {
  readonly at: Millis
  readonly #clock: Pick<Clock, 'now' | 'after'>
  /** A timer may fire slightly before the clock reaches its time. The deadline has then passed nevertheless. */
  #hasFired = false

  /** `ms` may be Infinity. */
  constructor(clock: Pick<Clock, 'now' | 'after'>, ms: Millis) {
    this.#clock = clock
    this.at = clock.now() + ms
  }

  /** The remaining time, which is 0 once the deadline has passed. */
  get leftMs(): Millis {
    return this.#hasFired ? 0 : Math.max(0, this.at - this.#clock.now())
  }

  get hasPassed(): boolean {
    return this.leftMs === 0
  }

  /** Calls `run` after `ms` or at the deadline, whichever comes first. Returns a function that cancels the call. */
  after(ms: Millis, run: () => void): () => void {
    const { leftMs } = this
    return this.#clock.after(Math.max(0, Math.min(ms, leftMs)), () => {
      this.#hasFired ||= ms >= leftMs
      run()
    })
  }
}
