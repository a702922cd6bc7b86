// Repeats a request until its answer is the awaited one, or until a deadline.
import { Deadline, type Millis } from '@coppice/protocol'
import { monotonicMs, sleep, systemClock } from '@coppice/runtime'

export interface Polling<T> {
  /** The pause between the end of one attempt and the start of the next. */
  readonly everyMs: Millis
  /** The first attempt that ends after this is the last one. An attempt is never interrupted. Default: no limit. */
  readonly deadline?: Deadline
  /** Whether an answer ends the polling. Default: every answer does. */
  readonly until?: (answer: T) => boolean
  /** Whether a failed attempt is repeated. Default: none is. */
  readonly retryOn?: (error: unknown) => boolean
}

/** The deadline that lies `ms` from now on this process's monotonic clock. */
export function deadlineIn(ms: Millis): Deadline {
  return new Deadline({ now: monotonicMs, after: systemClock.after }, ms)
}

/** Settles as the last attempt does. After the deadline, the answer may thus be one that `until` has refused. */
export async function poll<T>(
  ask: () => T | Promise<T>,
  { everyMs, deadline, until = () => true, retryOn = () => false }: Polling<T>,
): Promise<T> {
  for (; ; await sleep(everyMs)) {
    try {
      const answer = await ask()
      if (until(answer) || deadline?.hasPassed === true) return answer
    } catch (error) {
      if (!retryOn(error) || deadline?.hasPassed === true) throw error
    }
  }
}
