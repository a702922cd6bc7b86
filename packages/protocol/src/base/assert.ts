// Assertions that stay enabled in production. A broken invariant stops the process before the error can spread.

/** A broken invariant: a bug or corrupt stored data, never a user's mistake. The process that detects it exits. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/** Throws an InvariantError unless `condition` holds. `what` states the invariant. */
export function assert(condition: boolean, what: string): asserts condition {
  if (!condition) throw new InvariantError(what)
}

/**
 * Marks the branch that remains after all members of a union are handled. It is never called if the types are correct.
 */
export function unreachable(value: never): never {
  throw new InvariantError(`unexpected value ${JSON.stringify(value)}`)
}
