// The merge of a relation (Kaki et al., OOPSLA'19): the elements that all three versions have,
// and those that either side has added to the ancestor.
//   A ⋄ B ⋄ C = (A ∩ B ∩ C) ∪ (B − A) ∪ (C − A)
import type { Element } from './element.ts'
import { compare } from './order.ts'

/** Merges three sorted arrays of unique elements in one pass. The result is sorted and unique too. */
export function diamond(
  lca: readonly Element[],
  current: readonly Element[],
  incoming: readonly Element[],
): readonly Element[] {
  const merged: Element[] = []
  let l = 0
  let c = 0
  let i = 0
  while (c < current.length || i < incoming.length) {
    const order = c === current.length ? 1 : i === incoming.length ? -1 : compare(current[c]!, incoming[i]!)
    const next = order <= 0 ? current[c]! : incoming[i]!
    while (l < lca.length && compare(lca[l]!, next) < 0) l++
    const wasThere = l < lca.length && compare(lca[l]!, next) === 0
    if (order === 0 || !wasThere) merged.push(next)
    if (order <= 0) c++
    if (order >= 0) i++
  }
  return merged
}
