// The error for edits that cannot be merged and values that cannot be read. A merge that throws has
// changed nothing.

/** The kind of a MergeError. For `CONFLICT` a person must decide, and the error has both sides. */
export type MergeErrorCode =
  | 'OVERFLOW'
  | 'DUPLICATE_ELEMENT'
  | 'CONTRADICTORY_LABELS'
  | 'CONFLICT'
  | 'TOO_LARGE'
  | 'INVALID_VALUE'
  | 'INVALID_TYPE'
  | 'DUPLICATE_SENDER'

/** Both sides of a conflict, and their common ancestor. */
export interface Conflict {
  readonly base: unknown
  readonly current: unknown
  readonly incoming: unknown
}

/** Field names, map keys, element ids and positions that lead to a part of a value, outermost first. */
export type Path = readonly (string | number)[]

/** As the function of this name in `protocol`, which this package does not import. */
export function recognizeAllCopies(type: abstract new (...args: never[]) => Error, name: string): void {
  const mark = Symbol.for(`@coppice/mergeable: ${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  // A bundler may have renamed the class, and Node prints that name.
  Object.defineProperty(type, 'name', { value: name })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: object, value: unknown): boolean {
      return this === type ? mark in Object(value) : isOfThisCopy(this, value)
    },
  })
}

const isOfThisCopy = (type: object, value: unknown): boolean => Function.prototype[Symbol.hasInstance].call(type, value)

/**
 * Whether this copy of the package has made the error. Replicas evaluate merges with this test, because stored log
 * entries must replay with the replies that they had when no other copy was recognized.
 */
export const isOwnMergeError = (error: unknown): error is MergeError => isOfThisCopy(MergeError, error)

/** Thrown when a merge has no correct result, or when a value is not valid for its type. */
export class MergeError extends Error {
  static {
    recognizeAllCopies(this, 'MergeError')
  }

  override readonly name = 'MergeError'
  readonly code: MergeErrorCode
  /** The location in the value: field names, keys and element ids or positions, outermost first. */
  readonly path: readonly (string | number)[]
  readonly conflict: Conflict | undefined
  readonly #messageWithoutPath: string

  constructor(
    code: MergeErrorCode,
    message: string,
    { path = [], conflict }: { path?: readonly (string | number)[]; conflict?: Conflict | undefined } = {},
  ) {
    super(path.length === 0 ? message : `${path.join('.')}: ${message}`)
    this.code = code
    this.path = path
    this.conflict = conflict
    this.#messageWithoutPath = message
  }

  /** Returns the same error with `step` added to the front of its path. */
  under(step: string | number): MergeError {
    return new MergeError(this.code, this.#messageWithoutPath, { path: [step, ...this.path], conflict: this.conflict })
  }
}

/** Runs `work` on a part of a value, and adds `step` to the path of any MergeError that it throws. */
export function within<T>(step: string | number, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw isOwnMergeError(error) ? error.under(step) : error
  }
}

export function invalid(message: string): MergeError {
  return new MergeError('INVALID_VALUE', message)
}
