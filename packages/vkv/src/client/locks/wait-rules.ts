// Only its deadline, its signal, `failFast` or a permanent error ends a wait for a lock or a permit. Any other failed request is
// repeated. That is safe even after an unknown outcome, because the store recognizes the owner id of an acquisition.
import { backoffMs, CoppiceError, type Duration, type ErrorCode, type Millis, type Random } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { Budget, type Options } from '../calls/budget.ts'
import { durationMs } from '../calls/duration.ts'
import type { KvPorts } from '../ports.ts'

/** The bounds of the pause between two attempts, which keeps a failure from repeating in a tight loop. */
const MIN_PAUSE_MS = 100
const MAX_PAUSE_MS = 2_000
/** `wait: Infinity` lasts for a century, so that the arithmetic of deadlines stays finite. */
const LONGEST_WAIT_MS = 36_500 * 24 * 3_600_000

const TRANSIENT: readonly ErrorCode[] = ['TIMEOUT', 'UNAVAILABLE', 'OVERLOADED', 'NO_SPACE', 'LIMIT_REACHED']

export const hasCode = (error: unknown, ...codes: ErrorCode[]): error is CoppiceError =>
  error instanceof CoppiceError && codes.includes(error.code)

export type WaitOptions = Options & { readonly wait?: Duration | undefined }

/** Whether only the lock, the signal or a permanent error can end the wait. */
export const isEndless = ({ wait, timeout }: WaitOptions): boolean => wait === Infinity && timeout === undefined

/** Returns how long a call waits, or undefined if it waits until its timeout. */
export function waitMsOf({ wait, timeout }: WaitOptions): Millis | undefined {
  if (wait === Infinity) return timeout === undefined ? LONGEST_WAIT_MS : undefined
  return wait === undefined ? undefined : durationMs(wait, 'wait')
}

/** The budget of a call that may wait. `wait: Infinity` outlasts an outage even on a connection with `failFast`. */
export function waitBudget(clerk: ClerkLike, ports: KvPorts, options: WaitOptions): Budget {
  const { failFast = options.wait === Infinity ? false : undefined } = options
  return new Budget(clerk, ports, { ...options, failFast }, waitMsOf(options))
}

/** The consecutive failed attempts of one wait. */
export class Failures {
  readonly #failFast: boolean
  #count = 0
  #last: CoppiceError | undefined

  constructor({ failFast }: Budget) {
    this.#failFast = failFast
  }

  /** Records a transient error, and throws any other. */
  add(error: unknown): void {
    if (!hasCode(error, ...TRANSIENT)) throw error
    if (this.#failFast && error.code === 'UNAVAILABLE') throw error
    this.#count++
    // The deadline may cut off the last attempt, and an earlier refusal explains more.
    if (this.#last === undefined || error.code !== 'TIMEOUT') this.#last = error
  }

  clear(): void {
    this.#count = 0
    this.#last = undefined
  }

  pauseMs(random: Random): Millis {
    return this.#count === 0 ? MIN_PAUSE_MS : backoffMs(this.#count, MIN_PAUSE_MS, MAX_PAUSE_MS, random)
  }

  /** If the time has run out while attempts were failing, returns their error instead of this one. */
  explain(error: unknown): unknown {
    return hasCode(error, 'TIMEOUT', 'LOCK_BUSY') ? (this.#last ?? error) : error
  }
}
