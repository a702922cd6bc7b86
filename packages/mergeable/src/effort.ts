// Bounds the CPU time of merges in a server, where a merge blocks all other requests. A merge with
// quadratic cost declares its steps before it takes them. Steps are counted rather than timed, so
// that every replica rejects the same merges.
import { MergeError } from './errors.ts'

let remaining = Infinity

/**
 * Deducts `steps` from the budget that `withEffort` has set. One step costs about as much as comparing two numbers.
 * Throws TOO_LARGE when the budget is exhausted.
 */
export function spend(steps: number): void {
  remaining -= steps
  if (remaining < 0) throw new MergeError('TOO_LARGE', 'the merge would take too long')
}

/** Runs `work` with a budget of `steps` for all merges in it. */
export function withEffort<T>(steps: number, work: () => T): T {
  const before = remaining
  remaining = steps
  try {
    return work()
  } finally {
    remaining = before
  }
}
