// Spaces out the attempts of a call that other clients' writes make fail. Without a pause, n clients that update one key
// need about n requests for each success.
import type { ClerkLike } from '@coppice/clerk/core'
import { backoffMs, type Millis } from '@coppice/protocol'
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
