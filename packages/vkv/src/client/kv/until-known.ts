// Submits what older servers do not know: it waits until the group has changed to a version that does
// (docs/design/versions.md).
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError } from '@coppice/protocol'
import type { Budget } from '../calls/budget.js'

/** Between two attempts, ms. */
const WAIT_MS = 200

/** The waiting of one call. */
export class UntilKnown {
  readonly #budget: Budget
  #waitsFor = ''

  constructor(budget: Budget) {
    this.#budget = budget
  }

  /**
   * Waits before the next attempt if this is how the last one was refused; else throws the error. The
   * reason of a TIMEOUT says who lacks it.
   */
  async after(error: unknown): Promise<void> {
    if (!isNotYet(error)) throw this.#waitsFor === '' ? error : withReason(error, this.#waitsFor)
    this.#waitsFor = error.message
    // A new group learns within a second what its members can do.
    await this.#budget.pause(WAIT_MS, this.#waitsFor)
  }
}

/** Errors: those of any write. */
export async function submitOnceKnown(
  clerk: ClerkLike,
  operation: Uint8Array,
  budget: Budget,
  what: string,
): Promise<Uint8Array> {
  const untilKnown = new UntilKnown(budget)
  for (;;) {
    try {
      return await clerk.submit(operation, budget.next(what))
    } catch (error) {
      await untilKnown.after(error)
    }
  }
}

/** The time may be up while the group is asked once more: what it waited for is the reason. */
function withReason(error: unknown, waitsFor: string): unknown {
  const isLate = error instanceof CoppiceError && error.code === 'TIMEOUT'
  return isLate ? new CoppiceError(`${error.message}: ${waitsFor}`, error) : error
}

/** The group, or its primary's program, does not know it yet. */
function isNotYet(error: unknown): error is CoppiceError {
  return error instanceof CoppiceError && error.unsupported === true
}
