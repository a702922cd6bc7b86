// How often a queue's jobs are tried, and the pauses between their attempts.
import { backoffMs, CoppiceError, MAX_TTL_MS, type Duration, type Millis, type Random } from '@coppice/protocol'
import { MAX_BACKOFFS } from '../../core/wire/queues/job-names.ts'
import type { RetryPolicy } from '../../core/wire/queues/work.ts'
import { durationMs } from '../calls/duration.ts'
import { invalid } from '../values/codecs.ts'
import { isIntegerFrom } from '../values/integers.ts'

/** The pause after a failed attempt, or a function that returns it. False makes the job dead at once. */
export type Backoff = Duration | ((attempt: number, error: unknown) => Duration | false)

export const DEFAULT_ATTEMPTS = 12
const MAX_ATTEMPTS = 1_000_000_000
export const FIRST_PAUSE_MS = 1_000
export const MAX_PAUSE_MS = 3_600_000

/** An exponential backoff soon exceeds any limit. */
const toMs = (pause: Duration): Millis => Math.min(Math.ceil(durationMs(pause, 'backoff')), MAX_TTL_MS)

/** The error of an attempt whose worker has died. */
export const workerDied = (): CoppiceError =>
  new CoppiceError('the worker ended or fell silent while it ran the job', {
    code: 'SESSION_ENDED',
    outcome: 'unknown',
  })

export class Retries {
  /** Undefined unless the application has chosen it. */
  readonly attempts: number | undefined
  readonly #backoff: Backoff | undefined
  readonly #random: Random

  constructor(attempts: number | undefined, backoff: Backoff | undefined, random: Random) {
    if (attempts !== undefined && (!isIntegerFrom(1, attempts) || attempts > MAX_ATTEMPTS))
      throw invalid(`queue: attempts must be an integer from 1 to ${MAX_ATTEMPTS}, not ${String(attempts)}`)
    if (backoff !== undefined && typeof backoff !== 'function') toMs(backoff)
    this.attempts = attempts
    this.#backoff = backoff
    this.#random = random
  }

  /**
   * Returns what the store needs in case the worker dies. The jobs are not to blame then, so a function that gives up on them,
   * or cannot handle that error, gives way to the default.
   */
  policy(): RetryPolicy {
    const length = Math.max(1, Math.min((this.attempts ?? Infinity) - 1, MAX_BACKOFFS))
    const error = workerDied()
    const backoffsMs = Array.from({ length }, (_, i) => {
      const pauseMs = this.pauseMs(i + 1, error, () => undefined)
      return pauseMs === false ? this.#defaultMs(i + 1) : pauseMs
    })
    return { attempts: this.attempts ?? DEFAULT_ATTEMPTS, backoffsMs }
  }

  /** If the application's function fails or returns no duration, `onProblem` gets that error, and the default applies. */
  pauseMs(attempt: number, error: unknown, onProblem: (problem: unknown) => void): Millis | false {
    const backoff = this.#backoff
    if (backoff === undefined) return this.#defaultMs(attempt)
    try {
      const pause = typeof backoff === 'function' ? backoff(attempt, error) : backoff
      return pause === false ? pause : toMs(pause)
    } catch (problem) {
      onProblem(problem)
      return this.#defaultMs(attempt)
    }
  }

  #defaultMs(attempt: number): Millis {
    return Math.ceil(backoffMs(attempt - 1, FIRST_PAUSE_MS, MAX_PAUSE_MS, this.#random))
  }
}
