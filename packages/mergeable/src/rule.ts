// Rules that a store checks before it accepts a merged value, such as a budget or a capacity.
import type { MergeType } from './merge-type.ts'

/** The input of a rule. */
export interface Judged<View = unknown> {
  readonly key: string
  /** The view of the value after the merge. */
  readonly value: View
  /** The view of the value before the merge, or undefined if the key is missing. */
  readonly before: View | undefined
}

/**
 * A named rule that accepts or rejects a merged value. The rule runs on every replica and must be a pure function of
 * its input, without clocks or randomness. If you change a rule, give it a new name.
 */
export interface MergeRule {
  readonly name: string
  /** Returns a message for the user that says why the merged value is rejected, or undefined to accept it. */
  readonly judge: (judged: Judged) => string | undefined
}

/** Defines a rule for values of a type: `ruleFor(trip, 'budget', ({ value }) => …)`. */
export function ruleFor<V, View, Draft>(
  _type: MergeType<V, View, Draft>,
  name: string,
  judge: (judged: Judged<View>) => string | undefined,
): MergeRule {
  return { name, judge: judge as MergeRule['judge'] }
}
