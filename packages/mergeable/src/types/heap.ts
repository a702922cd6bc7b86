// A mergeable min-heap. The pairs of ancestor and descendant merge as a set, and the merged heap preserves every
// resulting pair.
import { diamond } from '../elements/diamond.ts'
import { type Element, elementOf } from '../elements/element.ts'
import { compare, keyOf, sortedUnique } from '../elements/order.ts'
import { invalid } from '../errors.ts'
import { mergeType, type MergeType } from '../merge-type.ts'
import { type Binary, checkBuild, inOrder, pairsOf, sameTree, treeFromJson, treeToJson } from './binary.ts'
import type { PriorityDraft } from './sets.ts'

/** A min-heap. Prefer `pq` unless the shape of the heap matters. */
export function heap(): MergeType<Binary, readonly Element[], PriorityDraft> {
  return mergeType<Binary, readonly Element[], PriorityDraft>({
    name: 'heap',
    empty: null,
    merge(lca, current, incoming) {
      const trees = [lca, current, incoming] as const
      const [l, c, i] = trees.map((tree) => sortedUnique(inOrder(tree))) as [Element[], Element[], Element[]]
      const [pl, pc, pi] = trees.map((tree) => sortedUnique(pairsOf(tree).map(([above, , below]) => [above, below])))
      return build(diamond(l, c, i), diamond(pl!, pc!, pi!) as readonly (readonly [Element, Element])[])
    },
    equals: sameTree,
    view: (tree) => sortedUnique(inOrder(tree)),
    toJson: treeToJson,
    fromJson(json) {
      const tree = treeFromJson(json, 'heap')
      const check = (node: Binary): void => {
        if (node === null) return
        for (const child of [node.l, node.r]) {
          if (child !== null && compare(child.x, node.x) < 0)
            throw invalid('an element of a heap is below a greater one')
          check(child)
        }
      }
      check(tree)
      return tree
    },
    edit(tree) {
      let now = tree
      return {
        draft: {
          get values() {
            return sortedUnique(inOrder(now))
          },
          push(element) {
            const added = elementOf(element)
            now = build(sortedUnique([...inOrder(now), added]), heapPairs(now))
          },
          pop() {
            if (now === null) return undefined
            const { x } = now
            now = build(sortedUnique(inOrder(now)).slice(1), heapPairs(now))
            return x
          },
        },
        result: () => now,
      }
    },
  })
}

function heapPairs(tree: Binary): readonly (readonly [Element, Element])[] {
  return pairsOf(tree).map(([above, , below]) => [above, below])
}

/**
 * Builds the canonical heap with these members and these pairs of ancestor and descendant. The smallest member is the
 * root. The left subtree holds the second smallest member and all members that the pairs connect to it. The right
 * subtree holds the others.
 */
function build(members: readonly Element[], pairs: readonly (readonly [Element, Element])[], depth = 1): Binary {
  const [root, ...rest] = members
  if (root === undefined) return null
  checkBuild(depth, members.length + pairs.length)
  const present = new Set(rest.map(keyOf))
  const inside = pairs.filter(([above, below]) => present.has(keyOf(above)) && present.has(keyOf(below)))
  const leaderOf = new Map<unknown, unknown>(rest.map((element) => [keyOf(element), keyOf(element)]))
  const leader = (key: unknown): unknown => {
    let at = key
    while (leaderOf.get(at) !== at) {
      leaderOf.set(at, leaderOf.get(leaderOf.get(at)))
      at = leaderOf.get(at)
    }
    return at
  }
  for (const [above, below] of inside) leaderOf.set(leader(keyOf(above)), leader(keyOf(below)))
  const first = rest[0] === undefined ? undefined : leader(keyOf(rest[0]))
  const left = rest.filter((element) => leader(keyOf(element)) === first)
  const right = rest.filter((element) => leader(keyOf(element)) !== first)
  return { l: build(left, inside, depth + 1), x: root, r: build(right, inside, depth + 1) }
}
