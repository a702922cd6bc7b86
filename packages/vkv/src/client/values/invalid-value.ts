// The error for a value that its codec or schema rejects. It names the key and the path in the value.
import { CoppiceError, recognizeAllCopies, type Index, type Outcome } from '@coppice/protocol'

/** Steps from the value's root to the part that is wrong; empty: the whole value. */
export type ValuePath = readonly (string | number)[]

/** The error of a codec, which knows the path but not the key. */
export class ValueProblem extends Error {
  readonly path: ValuePath

  constructor(message: string, path: ValuePath, cause: unknown) {
    super(message, { cause })
    this.path = path
  }
}

/**
 * The error for a value that its codec or schema rejects, with the code INVALID_VALUE. If the rejected value was to be
 * written, nothing was sent. If the rejected value was read from the store, the error's outcome is `applied` when the
 * same call also made a write.
 */
export class InvalidValueError extends CoppiceError {
  static {
    recognizeAllCopies(this, 'InvalidValueError')
  }

  /** The key as it is stored, with its prefix. */
  readonly key: string
  readonly path: ValuePath
  /** If the error has ended a watch: the index from which another watch resumes after the invalid value. */
  declare next?: Index

  /** `what` names the value in the message, and `cause` is the codec's error. */
  constructor(what: string, key: string, cause: unknown, outcome: Outcome = 'not-applied') {
    const path = cause instanceof ValueProblem ? cause.path : []
    const at = path.length === 0 ? '' : ` at ${pathText(path)}`
    const reason = cause instanceof Error ? cause.message : String(cause)
    super(`${what} of key ${JSON.stringify(key)} is invalid${at}: ${reason}`, {
      code: 'INVALID_VALUE',
      outcome,
      cause: cause instanceof ValueProblem ? cause.cause : cause,
    })
    this.key = key
    this.path = path
  }
}

/** Options of a call that reads many values. */
export interface InvalidValueOptions {
  /**
   * Called for each stored value that the view's codec or schema rejects. The call then leaves that value out and
   * continues. Without this option, the call fails with the error.
   */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined
}

/** Returns the result of `decode`, or undefined if the value is invalid and `onInvalid` has been told. */
export function unlessInvalid<T>(decode: () => T, { onInvalid }: InvalidValueOptions = {}): T | undefined {
  try {
    return decode()
  } catch (error) {
    if (onInvalid === undefined || !(error instanceof InvalidValueError)) throw error
    onInvalid(error)
    return undefined
  }
}

/** Formats a path, for example as `address.lines[2].text`. */
export function pathText(path: ValuePath): string {
  let text = ''
  for (const step of path) {
    if (typeof step === 'number') text += `[${step}]`
    else text += text === '' ? step : `.${step}`
  }
  return text
}
