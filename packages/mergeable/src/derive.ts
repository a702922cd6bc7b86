// Derives the merge of a custom type from its relations (Kaki et al., OOPSLA'19): a value is
// decomposed into relations, each relation is merged as a set, and the value is rebuilt from them.
import { diamond } from './elements/diamond.ts'
import type { Element } from './elements/element.ts'
import { sortedUnique } from './elements/order.ts'

/** Named relations. Each is an array of elements, usually of tuples. */
export type Relations = { readonly [name: string]: readonly Element[] }

/** Describes a type to `deriveMerge`. */
export interface Derivation<V, R extends Relations> {
  /** Returns the relations that characterise a value: `{ members, before }` for a list. */
  relations(value: V): R
  /** Adds tuples that decide the cases which the merged relations leave open. */
  arbitrate?(merged: R, agreed: R): R
  /**
   * Builds the value that has the `merged` relations. It must be a pure function. The merged relations can contradict
   * each other, for example if an order has a cycle. To resolve a contradiction, drop some tuples, but never a tuple in
   * `agreed`, which holds the tuples that both sides have.
   */
  concretize(merged: R, agreed: R): V
}

/**
 * Returns a three-way merge function that is derived from a type's relations. The cost of a merge grows with the size
 * of the relations, which is quadratic for the order of a list.
 */
export function deriveMerge<V, R extends Relations>({
  relations,
  arbitrate = (merged) => merged,
  concretize,
}: Derivation<V, R>): (lca: V, current: V, incoming: V) => V {
  return (lca, current, incoming) => {
    const three = [relations(lca), relations(current), relations(incoming)]
    const merged: [string, readonly Element[]][] = []
    const agreed: [string, readonly Element[]][] = []
    for (const name of Object.keys(three[0]!)) {
      const [l, c, i] = three.map((each) => sortedUnique(each[name]!)) as [Element[], Element[], Element[]]
      merged.push([name, diamond(l, c, i)])
      // Compute the intersection of the two sides by merging them with their union as the ancestor. Relative to that
      // ancestor neither side has added anything, so only the common tuples remain.
      agreed.push([name, diamond(diamond([], c, i), c, i)])
    }
    const common = Object.fromEntries(agreed) as R
    return concretize(arbitrate(Object.fromEntries(merged) as R, common), common)
  }
}
