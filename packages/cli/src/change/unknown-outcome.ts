// Advice for a change whose outcome is unknown.
import { CoppiceError } from '@coppice/protocol'
import { printedCommand } from '@coppice/server/internal/base'

export const seeEpochs = (): string =>
  `The change may still be in progress: check with "${printedCommand('status')}" or "${printedCommand('epochs')}"`

/** Returns an error handler that appends the advice to errors with an unknown outcome. */
export function advising(advice: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof CoppiceError) || error.outcome !== 'unknown') throw error
    const { message, code, outcome, retryable, attempts, epoch } = error
    throw new CoppiceError(`${message}. ${advice}`, { code, outcome, retryable, attempts, epoch, cause: error })
  }
}
