// The error that ends a run early: a violated invariant, named as in PROTOCOL 8.

export class Violation extends Error {
  override readonly name = 'Violation'
  /**
   * The violated invariant: `I1` to `I23`, `core` (an InvariantError or a halt inside a core), `disk` (a write that
   * breaks the disk's contract), `journal`, `quota`, `queue`, or `history`.
   */
  readonly invariant: string

  constructor(invariant: string, message: string) {
    super(`${invariant}: ${message}`)
    this.invariant = invariant
  }
}

/** Throws a Violation unless `condition` holds. `what` builds the message, and is called only on a failure. */
export function check(condition: boolean, invariant: string, what: () => string): void {
  if (!condition) throw new Violation(invariant, what())
}
