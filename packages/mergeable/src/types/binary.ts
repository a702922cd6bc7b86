// Binary trees as values, and their relations: the members, and the pairs of ancestor and descendant.
import { type Element, elementFrom, jsonOf, type Json } from '../elements/element.ts'
import { compare, keyOf } from '../elements/order.ts'
import { spend } from '../effort.ts'
import { invalid, MergeError } from '../errors.ts'
import { fieldsOf } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'

/** A binary tree. The empty tree is null. */
export type Binary = null | { readonly l: Binary; readonly x: Element; readonly r: Binary }
/**
 * A relation between two nodes: an ancestor, the subtree (left or right) of that ancestor that contains the descendant,
 * and the descendant. Heaps ignore the side.
 */
export type Above = readonly [above: Element, side: 'L' | 'R', below: Element]

/** The maximum depth of a tree. A deeper tree would need more stack than some platforms have. */
const MAX_DEPTH = 1_000

/**
 * Checks the depth limit and charges the merge budget before one level of a tree is built. `elements` is the number of
 * members plus the number of ancestor-descendant pairs.
 */
export function checkBuild(depth: number, elements: number): void {
  if (depth > MAX_DEPTH)
    throw new MergeError('TOO_LARGE', `the merged value would be more than ${MAX_DEPTH} nodes deep`)
  spend(STEPS_PER_PAIR * elements)
}

/** The cost of looking up the elements of one pair, in the steps that `spend` counts. */
const STEPS_PER_PAIR = 500
/** The maximum number of pairs of ancestor and descendant that a merge examines. */
const MAX_PAIRS = 2_000_000

/** Returns the members in order: left subtree, node, right subtree. */
export function inOrder(tree: Binary): readonly Element[] {
  const members: Element[] = []
  const walk = (node: Binary): void => {
    if (node === null) return
    walk(node.l)
    members.push(node.x)
    walk(node.r)
  }
  walk(tree)
  return members
}

/** Returns every pair of ancestor and descendant. */
export function pairsOf(tree: Binary): readonly Above[] {
  const pairs: Above[] = []
  const above: [Element, 'L' | 'R'][] = []
  const walk = (node: Binary): void => {
    if (node === null) return
    spend(STEPS_PER_PAIR * above.length)
    for (const [x, side] of above) pairs.push([x, side, node.x])
    if (pairs.length > MAX_PAIRS) throw new MergeError('TOO_LARGE', 'the tree is too deep to be merged')
    above.push([node.x, 'L'])
    walk(node.l)
    above[above.length - 1]![1] = 'R'
    walk(node.r)
    above.pop()
  }
  walk(tree)
  return pairs
}

export function sameTree(a: Binary, b: Binary): boolean {
  if (a === b) return true
  return a !== null && b !== null && compare(a.x, b.x) === 0 && sameTree(a.l, b.l) && sameTree(a.r, b.r)
}

export function treeToJson(tree: Binary): Json {
  return tree && { l: treeToJson(tree.l), x: jsonOf(tree.x), r: treeToJson(tree.r) }
}

/** Throws if the JSON is not a tree, or if a member occurs twice. */
export function treeFromJson(json: unknown, what: string): Binary {
  const seen = new Set<unknown>()
  const read = (node: unknown, depth: number): Binary => {
    if (node === null) return null
    if (depth > MAX_DEPTH) throw new MergeError('TOO_LARGE', `a ${what} can be at most ${MAX_DEPTH} nodes deep`)
    const fields = fieldsOf(node, `a node of a ${what}`)
    if (fields.size !== 3 || !['l', 'x', 'r'].every((name) => fields.has(name))) throw invalid('a node has l, x and r')
    const x = elementFrom(fields.get('x'))
    if (seen.has(keyOf(x))) throw new MergeError('DUPLICATE_ELEMENT', MESSAGES.duplicate())
    seen.add(keyOf(x))
    return { l: read(fields.get('l'), depth + 1), x, r: read(fields.get('r'), depth + 1) }
  }
  return read(json, 1)
}
