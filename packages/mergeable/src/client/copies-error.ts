// The errors of working copies. The expected results of a sync are outcomes, not errors.
import { recognizeAllCopies } from '../errors.ts'

/** The kind of a CopiesError. */
export type CopiesErrorCode =
  | 'IN_USE' // another process or browser tab has the workspace open
  | 'DAMAGED' // a stored record is corrupt, and nothing from it is sent
  | 'TYPE_MISMATCH' // the copy is stored with an incompatible type
  | 'TOO_LARGE' // a limit of a copy is exceeded
  | 'INVALID_ARGUMENT'
  | 'CLOSED'
  | 'STORAGE' // the disk or the browser's storage has failed

/** Thrown when working copies cannot be opened, edited or saved. */
export class CopiesError extends Error {
  static {
    recognizeAllCopies(this, 'CopiesError')
  }

  override readonly name = 'CopiesError'
  readonly code: CopiesErrorCode

  constructor(code: CopiesErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}

export function closed(): CopiesError {
  return new CopiesError('CLOSED', 'the workspace is closed')
}

/** The `code` of an error from any source, or an empty string. */
export function codeOf(error: unknown): string {
  const code = (error as { code?: unknown } | null | undefined)?.code
  return typeof code === 'string' ? code : ''
}

/** Throws INVALID_ARGUMENT if `unknown`, which has what is left of a call's options, is not empty. */
export function refuseOptions(unknown: object): void {
  const [name] = Object.keys(unknown)
  if (name !== undefined) throw new CopiesError('INVALID_ARGUMENT', `working copies: unknown option "${name}"`)
}
