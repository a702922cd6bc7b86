// A radix tree that finds the items whose prefixes a key begins with. The cost of each call depends on the length of the
// key, and not on the number of items.
import { EMPTY_BYTES } from '@coppice/protocol'
import { beginsWith } from './compare-bytes.ts'
import { COMPARED_BYTES_SHIFT, countWork, VISIT_WORK } from './work.ts'

/** Invariant: every node except the root has an item, or at least two children. */
export interface PrefixNode<Item> {
  /** The bytes that all prefixes at and below this node begin with. */
  readonly prefix: Uint8Array
  /** By the byte that follows `prefix`. */
  readonly children: (PrefixNode<Item> | undefined)[]
  parent: PrefixNode<Item> | undefined
  item: Item | undefined
}

export class PrefixTree<Item> {
  readonly #root = newNode<Item>(EMPTY_BYTES)

  /** The tree keeps a reference to `prefix`. */
  set(prefix: Uint8Array, item: Item): void {
    let node = this.#root
    while (node.prefix.length < prefix.length) {
      const child = node.children[prefix[node.prefix.length]!] ?? attach(node, newNode(prefix))
      let common = node.prefix.length
      while (common < prefix.length && prefix[common] === child.prefix[common]) common++
      countWork(VISIT_WORK + ((common - node.prefix.length) >> COMPARED_BYTES_SHIFT))
      node = common === child.prefix.length ? child : attach(node, newNode(prefix.subarray(0, common)))
      if (node !== child) attach(node, child)
    }
    node.item = item
  }

  /** The prefix must have an item. */
  delete(prefix: Uint8Array): void {
    let node = this.innermost(prefix, 0, prefix.length)!
    node.item = undefined
    for (; node.parent !== undefined && node.item === undefined; node = node.parent) {
      countWork(VISIT_WORK)
      const [only, second] = node.children.filter((child) => child !== undefined)
      if (second !== undefined) return
      if (only !== undefined) return void attach(node.parent, only)
      node.parent.children[prefix[node.parent.prefix.length]!] = undefined
    }
  }

  /** Returns the deepest node with an item whose prefix b[start, end) begins with. The key has its parents' prefixes too. */
  innermost(b: Uint8Array, start: number, end: number): PrefixNode<Item> | undefined {
    let node: PrefixNode<Item> | undefined = this.#root
    while (start + node.prefix.length < end) {
      const next: PrefixNode<Item> | undefined = node.children[b[start + node.prefix.length]!]
      if (next === undefined) break
      node = next
    }
    // The descent has skipped the bytes in which no two prefixes differ.
    while (node !== undefined && (node.item === undefined || !beginsWith(b, start, end, node.prefix)))
      node = node.parent
    return node
  }
}

function newNode<Item>(prefix: Uint8Array): PrefixNode<Item> {
  return { prefix, children: [], parent: undefined, item: undefined }
}

/** Makes `child` a child of `parent`, in place of the one that branches at the same byte. */
function attach<Item>(parent: PrefixNode<Item>, child: PrefixNode<Item>): PrefixNode<Item> {
  parent.children[child.prefix[parent.prefix.length]!] = child
  child.parent = parent
  return child
}
