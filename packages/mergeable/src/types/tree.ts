// A binary tree whose shape the application chooses. The pairs of ancestor and descendant merge as a set. The merged
// tree preserves every resulting pair, including whether the descendant is to the left or to the right.
import { diamond } from '../elements/diamond.ts'
import { type Element, elementOf } from '../elements/element.ts'
import { compare, keyOf, sortedUnique } from '../elements/order.ts'
import { invalid, MergeError } from '../errors.ts'
import { mergeType, type MergeType } from '../merge-type.ts'
import { type Above, type Binary, checkBuild, inOrder, pairsOf, sameTree, treeFromJson, treeToJson } from './binary.ts'

/** Edits a tree. */
export interface TreeDraft {
  /** The members in order: left subtree, node, right subtree. */
  readonly values: readonly Element[]
  /**
   * Adds an element as the left or right child of `under`, which must not have a child on that side. Without `under`,
   * the element becomes the root of an empty tree.
   */
  add(element: Element, under?: Element, side?: 'left' | 'right'): void
  /** Removes an element and its descendants. */
  delete(element: Element): void
}

/** A binary tree of unique elements. */
export function tree(): MergeType<Binary, readonly Element[], TreeDraft> {
  return mergeType<Binary, readonly Element[], TreeDraft>({
    name: 'tree',
    empty: null,
    merge(lca, current, incoming) {
      const trees = [lca, current, incoming] as const
      const [l, c, i] = trees.map((each) => sortedUnique(inOrder(each))) as [Element[], Element[], Element[]]
      const [pl, pc, pi] = trees.map((each) => sortedUnique(pairsOf(each))) as [Element[], Element[], Element[]]
      return build(diamond(l, c, i), diamond(pl, pc, pi) as unknown as readonly Above[])
    },
    equals: sameTree,
    view: inOrder,
    toJson: treeToJson,
    fromJson: (json) => treeFromJson(json, 'tree'),
    edit(value) {
      let now = value
      return {
        draft: {
          get values() {
            return inOrder(now)
          },
          add(element, under, side = 'left') {
            const added = elementOf(element)
            if (inOrder(now).some((each) => compare(each, added) === 0)) {
              throw new MergeError('DUPLICATE_ELEMENT', 'the element is already in the tree')
            }
            const node = { l: null, x: added, r: null }
            if (under === undefined && now !== null)
              throw invalid('the tree has a root; name the element to add it under')
            now =
              under === undefined ? node : replaced(now, elementOf(under), (parent) => withChild(parent, side, node))
          },
          delete(element) {
            now = replaced(now, elementOf(element), () => null)
          },
        },
        result: () => now,
      }
    },
  })
}

type Node = NonNullable<Binary>

function withChild(parent: Node, side: 'left' | 'right', node: Node): Binary {
  if ((side === 'left' ? parent.l : parent.r) !== null) throw invalid(`the element already has a ${side} child`)
  return side === 'left' ? { ...parent, l: node } : { ...parent, r: node }
}

function replaced(tree: Binary, element: Element, change: (node: Node) => Binary): Binary {
  let found = false
  const walk = (node: Binary): Binary => {
    if (node === null || found) return node
    if (compare(node.x, element) === 0) {
      found = true
      return change(node)
    }
    return { l: walk(node.l), x: node.x, r: walk(node.r) }
  }
  const after = walk(tree)
  if (!found) throw invalid('the element is not in the tree')
  return after
}

/**
 * Builds the canonical tree that has these members and preserves these pairs of ancestor and descendant. If several
 * elements could be the root of a subtree, the largest becomes the root, and the other candidates go to its left.
 * Throws if the pairs put an element on both sides of another.
 */
function build(members: readonly Element[], pairs: readonly Above[], depth = 1): Binary {
  if (members.length === 0) return null
  checkBuild(depth, members.length + pairs.length)
  const present = new Set(members.map(keyOf))
  const inside = pairs.filter(([above, , below]) => present.has(keyOf(above)) && present.has(keyOf(below)))
  const below = new Set(inside.map((pair) => keyOf(pair[2])))
  const root = members.findLast((element) => !below.has(keyOf(element)))
  if (root === undefined) throw contradiction()
  const sideOf = new Map<unknown, 'L' | 'R'>()
  for (const [above, side, element] of inside) {
    if (compare(above, root) !== 0) continue
    const other = sideOf.get(keyOf(element))
    if (other !== undefined && other !== side) throw contradiction()
    sideOf.set(keyOf(element), side)
  }
  const isRight = (element: Element): boolean => sideOf.get(keyOf(element)) === 'R'
  for (const [above, , element] of inside) {
    if (compare(above, root) !== 0 && isRight(above) !== isRight(element)) throw contradiction()
  }
  const rest = members.filter((element) => compare(element, root) !== 0)
  return {
    l: build(
      rest.filter((element) => !isRight(element)),
      inside,
      depth + 1,
    ),
    x: root,
    r: build(rest.filter(isRight), inside, depth + 1),
  }
}

function contradiction(): MergeError {
  return new MergeError('CONTRADICTORY_LABELS', 'both sides have put an element on different sides of another')
}
