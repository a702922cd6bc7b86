// Decides whether a recorded history is linearizable. Linearizability is a local property, so each key is checked
// separately: by the polynomial check if its values are unique, and otherwise by search.
import { checkKey } from './check-key.ts'
import { explain } from './explain.ts'
import type { Budget } from './search.ts'
import type { Operation } from './history.ts'

/** The options of `checkHistory`. */
export interface CheckOptions {
  /**
   * A function that the search calls every thousand steps, and that returns whether to continue. Without this function,
   * the search runs until it has a verdict.
   */
  readonly budget?: Budget
}

/** The verdict of a check. */
export type CheckResult =
  | { readonly verdict: 'ok'; readonly operations: number; readonly keys: number }
  /** The budget ran out before `keys` could be decided. */
  | { readonly verdict: 'unknown'; readonly keys: readonly string[] }
  | {
      readonly verdict: 'illegal'
      /** Canonical text of the key. */
      readonly key: string
      /** The smallest subset of the history's operations that was found not to be linearizable. */
      readonly part: readonly Operation[]
      /** A human-readable description of the operations in `part`, in several lines. */
      readonly message: string
    }

/** Checks a history of registers that are initially absent. */
export function checkHistory(operations: readonly Operation[], options: CheckOptions = {}): CheckResult {
  const budget = options.budget ?? ((): boolean => true)
  const byKey = new Map<string, Operation[]>()
  for (const operation of operations) {
    const list = byKey.get(operation.key)
    if (list === undefined) byKey.set(operation.key, [operation])
    else list.push(operation)
  }
  const undecided: string[] = []
  // Check the keys with short histories first, because one of them may already refute the whole history.
  for (const [key, own] of [...byKey].sort((x, y) => x[1].length - y[1].length)) {
    const result = checkKey(own, budget)
    if (result.verdict === 'illegal') return { verdict: 'illegal', key, ...explain(own, result, budget) }
    if (result.verdict === 'unknown') undecided.push(key)
  }
  if (undecided.length > 0) return { verdict: 'unknown', keys: undecided }
  return { verdict: 'ok', operations: operations.length, keys: byKey.size }
}
