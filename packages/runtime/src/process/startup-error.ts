// An expected reason why a server cannot start, as opposed to a bug. The CLI prints the error's message without a stack
// trace.
import { recognizeAllCopies } from '@coppice/protocol'

/** Kind of a StartupError. */
export type StartupProblem =
  | 'PORT_TAKEN'
  | 'ADDRESS_UNUSABLE'
  | 'DIRECTORY_IN_USE'
  | 'DIRECTORY_UNUSABLE'
  | 'STORE_UNUSABLE'
  | 'STORE_IN_USE'
  | 'CREDENTIALS_UNUSABLE'

/** The reason why a server cannot start, with a message for its operator. */
export class StartupError extends Error {
  static {
    recognizeAllCopies(this, 'StartupError')
  }

  override readonly name = 'StartupError'
  readonly code: StartupProblem
  constructor(code: StartupProblem, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
