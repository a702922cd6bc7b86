// The error of a backup that keeps the file at its path.
import { ExitError, EXIT } from '../../base/exit.ts'

export function notReplaced(path: string, reason: string): ExitError {
  return new ExitError(
    EXIT.conditionNotMet,
    `${path} was not replaced, because ${reason}. Choose another name, or remove that file first`,
  )
}
