// Advice for a change whose outcome is unknown.
import { CoppiceError } from '@coppice/protocol'

export const SEE_EPOCHS = 'The change may still be in progress: check with "coppice status" or "coppice epochs"'

/** Returns an error handler that appends the advice to errors with an unknown outcome. */
export function advising(advice: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof CoppiceError) || error.outcome !== 'unknown') throw error
    const { message, code, outcome, retryable, attempts, epoch } = error
    throw new CoppiceError(`${message}. ${advice}`, { code, outcome, retryable, attempts, epoch, cause: error })
  }
}
