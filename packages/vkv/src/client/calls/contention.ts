// Spaces out the attempts of a call that other clients' writes make fail. Without a pause, n clients that update one key
// need about n requests for each success.
import type { ClerkLike } from '@coppice/clerk/core'
import { backoffMs, CoppiceError, type Millis } from '@coppice/protocol'
import type { Budget } from './budget.ts'

const MAX_PAUSE_MS = 500
/** Each lost attempt doubles the pause this many times. */
const DOUBLINGS = 2

/**
 * Waits for a random time after `lost` attempts in a row have failed, of which the last took `attemptMs`. The pause takes
 * at most a quarter of the call's remaining time, so that several more attempts fit.
 */
export function pauseAfterConflict(
  clerk: ClerkLike,
  budget: Budget,
  lost: number,
  attemptMs: Millis,
  what: string,
): Promise<void> {
  const longestMs = Math.min(MAX_PAUSE_MS, budget.deadline.leftMs / 4)
  return budget.pause(backoffMs(DOUBLINGS * lost, Math.max(1, attemptMs), longestMs, clerk.random), what)
}

/** Adds to a timeout what has made the call's earlier attempts fail, such as `key "a"`. Other errors stay as they are. */
export function blaming(error: unknown, changing: string | undefined, budget: Budget): unknown {
  if (changing === undefined || !(error instanceof CoppiceError) || error.code !== 'TIMEOUT') return error
  // The caller's function may have thrown the timeout of another call. A timer can fire up to 1 ms early.
  if (budget.deadline.leftMs > 1) return error
  return new CoppiceError(`${error.message}; ${changing} kept changing`, error)
}
