// The keys in byte order, for range queries. This is a B+tree whose leaves hold record handles (4 bytes per key) and
// whose inner nodes hold short separators. The tree changes only when a key is added or deleted, or when a record
// moves. Each leaf stores the log index of the last delete in its interval, so that a range result depends only on
// nearby deletes (PROTOCOL 4, "deletes and ranges included").
import { assert, type Index } from '@coppice/protocol'
import { compareBytes } from './compare-bytes.ts'
import { Inner } from './key-inner.ts'
import { compareKey, Leaf, LEAF_HANDLES } from './key-leaf.ts'
import { RECORD_HEADER, type Slab } from './slab.ts'
import { countWork, VISIT_WORK } from './work.ts'

type Node = Leaf | Inner

export class KeyOrder {
  readonly #slab: Slab
  #root: Node
  /** The rightmost leaf. Keys that arrive in order, as from an import, are appended without a descent. */
  #last: Leaf
  /**
   * The path of the last search from the root. The first `#depth` elements of `#path` are the inner nodes, and `#taken`
   * has the position of the child that was chosen in each node.
   */
  readonly #path: Inner[] = []
  readonly #taken: number[] = []
  #depth = 0
  /**
   * The place after the record that `load` added last: a leaf, a position in it, and the separator that ends the leaf's
   * interval. Every search from the root forgets the place.
   */
  #cursor: Leaf | undefined
  #cursorAt = 0
  #cursorEnd: Uint8Array | undefined
  /** The leaf of the last removal. */
  #shrunk: Leaf | undefined

  constructor(slab: Slab) {
    this.#slab = slab
    this.#last = new Leaf()
    this.#root = this.#last
  }

  /** Adds a record if its key sorts after all others and the rightmost leaf has room. Returns whether it was added. */
  #append(handle: number): boolean {
    const slab = this.#slab
    const last = this.#last
    if (last.count === 0 || last.count === LEAF_HANDLES) return false
    if (!slab.isBefore(last.handles[last.count - 1]!, handle)) return false
    last.insert(slab, last.count, handle)
    return true
  }

  /** Adds a record whose key is not in the tree yet. */
  add(handle: number): void {
    if (this.#append(handle)) return
    const slab = this.#slab
    const key = slab.bytesOf(handle)
    const start = slab.offsetOf(handle) + RECORD_HEADER
    const end = start + slab.keyLengthOf(handle)
    const leaf = this.#descend(key, start, end)
    const at = leaf.lowerBound(slab, key, start, end)
    if (leaf.count < LEAF_HANDLES) return leaf.insert(slab, at, handle)
    // If the new key sorts after all keys of the tree, keep the full leaf as it is and start a new leaf. Otherwise
    // split the leaf in the middle.
    this.#split(leaf, at === leaf.count && leaf.next === undefined ? leaf.count : leaf.count >>> 1, at, handle)
  }

  /**
   * Adds a record of a snapshot, and returns false if its key exists already. A snapshot lists its keys in order, except
   * for those that changed while it was written. Most records therefore belong directly after the previous one.
   */
  load(handle: number): boolean {
    const slab = this.#slab
    let leaf = this.#cursor
    if (leaf === undefined || leaf.count === LEAF_HANDLES || !this.#isAtCursor(leaf, handle)) {
      const key = slab.bytesOf(handle)
      const start = slab.offsetOf(handle) + RECORD_HEADER
      const end = start + slab.keyLengthOf(handle)
      leaf = this.#descend(key, start, end)
      const at = leaf.lowerBound(slab, key, start, end)
      if (at < leaf.count && compareKey(slab, leaf.handles[at]!, key, start, end) === 0) return false
      if (leaf.count === LEAF_HANDLES) {
        // Hardly any later record belongs before this one, so the left leaf stays as full as possible.
        this.#split(leaf, Math.max(at, leaf.count >>> 1), at, handle)
        return true
      }
      this.#cursor = leaf
      this.#cursorAt = at
      this.#cursorEnd = undefined
      for (let depth = 0; depth < this.#depth; depth++)
        this.#cursorEnd = this.#path[depth]!.endOf(this.#taken[depth]!) ?? this.#cursorEnd
    }
    leaf.insert(slab, this.#cursorAt++, handle)
    return true
  }

  #isAtCursor(leaf: Leaf, handle: number): boolean {
    const at = this.#cursorAt
    if (!this.#slab.isBefore(leaf.handles[at - 1]!, handle)) return false
    if (at < leaf.count) return this.#slab.isBefore(handle, leaf.handles[at]!)
    const limit = this.#cursorEnd
    return limit === undefined || compareKey(this.#slab, handle, limit, 0, limit.length) < 0
  }

  /** Splits the full leaf of the last descent after `keep` records, and inserts a record that belongs at position `at`. */
  #split(leaf: Leaf, keep: number, at: number, handle: number): void {
    const slab = this.#slab
    const right = leaf.split(slab, keep)
    if (right.next === undefined) this.#last = right
    // Compute the separator after inserting the new record, which may land on either side of the split.
    if (at > keep || right.count === 0) right.insert(slab, at - keep, handle)
    else leaf.insert(slab, at, handle)
    this.#insertChild(this.#separator(leaf.handles[leaf.count - 1]!, right.handles[0]!), right)
  }

  /**
   * Removes a record that log entry `version` has deleted. The record's key must still be readable. A leaf that becomes
   * empty is dropped.
   */
  remove(handle: number, version: Index): void {
    // The next key of a range has moved into the place of the last one. Only a leaf that becomes empty needs its path.
    const last = this.#shrunk
    const isNext =
      last !== undefined && last.count > Math.max(1, this.#position) && last.handles[this.#position] === handle
    const leaf = (this.#shrunk = isNext ? last : this.#leafOf(handle))
    this.#cursor = undefined
    const at = this.#position
    leaf.remove(at)
    leaf.deleted = version
    if (leaf.count > 0 || this.#depth === 0) return
    // One of the two neighbours inherits the dropped leaf's key interval. Which neighbour depends on the shape of the
    // tree, so record the delete in both.
    for (const neighbour of [leaf.prev, leaf.next]) {
      if (neighbour !== undefined) neighbour.deleted = Math.max(neighbour.deleted, leaf.deleted)
    }
    if (leaf.prev !== undefined) leaf.prev.next = leaf.next
    if (leaf.next !== undefined) leaf.next.prev = leaf.prev
    else this.#last = leaf.prev!
    this.#dropChild()
  }

  /** Updates the tree after a record has moved to another handle. Both handles must still hold the key. */
  move(from: number, to: number): void {
    const leaf = this.#leafOf(from)
    leaf.handles[this.#position] = to
  }

  /**
   * Visits records in order, starting at the first key ≥ the given key (> if `after`), until `visit` returns false.
   * Returns the version of the last delete that may have removed a key from the visited interval.
   */
  scan(key: Uint8Array, start: number, end: number, after: boolean, visit: (handle: number) => boolean): Index {
    let leaf: Leaf | undefined = this.#descend(key, start, end)
    let at = leaf.lowerBound(this.#slab, key, start, end)
    let deleted = leaf.deleted
    if (after && at < leaf.count && compareKey(this.#slab, leaf.handles[at]!, key, start, end) === 0) at++
    for (;;) {
      for (; at < leaf.count; at++) {
        countWork(VISIT_WORK)
        if (!visit(leaf.handles[at]!)) return deleted
      }
      leaf = leaf.next
      if (leaf === undefined) return deleted
      deleted = Math.max(deleted, leaf.deleted)
      at = 0
    }
  }

  /** Like `scan`, but descending from the last key < the given key. An empty key means the end of the tree. */
  scanBack(key: Uint8Array, start: number, end: number, visit: (handle: number) => boolean): Index {
    const unbounded = start === end
    let leaf: Leaf | undefined = unbounded ? this.#last : this.#descend(key, start, end)
    let at = unbounded ? leaf.count : leaf.lowerBound(this.#slab, key, start, end)
    let deleted = leaf.deleted
    for (;;) {
      while (at > 0) {
        countWork(VISIT_WORK)
        if (!visit(leaf.handles[--at]!)) return deleted
      }
      leaf = leaf.prev
      if (leaf === undefined) return deleted
      deleted = Math.max(deleted, leaf.deleted)
      at = leaf.count
    }
  }

  /** Counts the keys ≥ the lower bound (> if `after`) and < the upper bound. An empty upper bound means no limit. */
  count(b: Uint8Array, start: number, startEnd: number, after: boolean, end: number, endEnd: number): number {
    const slab = this.#slab
    if (end < endEnd && compareBytes(b, start, startEnd, b, end, endEnd) >= 0) return 0
    const lastLeaf = end < endEnd ? this.#descend(b, end, endEnd) : undefined
    let leaf: Leaf | undefined = this.#descend(b, start, startEnd)
    let at = leaf.lowerBound(slab, b, start, startEnd)
    if (after && at < leaf.count && compareKey(slab, leaf.handles[at]!, b, start, startEnd) === 0) at++
    let total = -at
    for (; leaf !== undefined; leaf = leaf.next) {
      countWork(VISIT_WORK)
      if (leaf === lastLeaf) return total + leaf.lowerBound(slab, b, end, endEnd)
      total += leaf.count
    }
    return total
  }

  /** The position of the handle in its leaf, set by `#leafOf`. */
  #position = 0

  #leafOf(handle: number): Leaf {
    const slab = this.#slab
    const key = slab.bytesOf(handle)
    const start = slab.offsetOf(handle) + RECORD_HEADER
    const end = start + slab.keyLengthOf(handle)
    const leaf = this.#descend(key, start, end)
    this.#position = leaf.lowerBound(this.#slab, key, start, end)
    assert(this.#position < leaf.count && leaf.handles[this.#position] === handle, 'a record is in the key order')
    return leaf
  }

  #descend(key: Uint8Array, start: number, end: number): Leaf {
    this.#depth = 0
    this.#cursor = undefined
    let node = this.#root
    while (node instanceof Inner) {
      const at = node.childOf(key, start, end)
      this.#path[this.#depth] = node
      this.#taken[this.#depth++] = at
      node = node.children[at]!
    }
    return node
  }

  /** The shortest byte string > the left key and ≤ the right one. */
  #separator(left: number, right: number): Uint8Array {
    const slab = this.#slab
    const at = slab.offsetOf(right) + RECORD_HEADER
    return slab.bytesOf(right).slice(at, at + slab.commonLength(left, right) + 1)
  }

  /** Inserts `child` after the child chosen by the last descent, and splits full nodes on the way up. */
  #insertChild(separator: Uint8Array, child: Node): void {
    for (let depth = this.#depth - 1; ; depth--) {
      if (depth < 0) {
        this.#root = new Inner([this.#root, child], [separator])
        return
      }
      const split = this.#path[depth]!.insert(this.#taken[depth]!, separator, child)
      if (split === undefined) return
      child = split.node
      separator = split.separator
    }
  }

  /** Removes the child chosen by the last descent, and every node that this leaves empty. */
  #dropChild(): void {
    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const node = this.#path[depth]!
      node.remove(this.#taken[depth]!)
      if (node.children.length > 0) break
    }
    while (this.#root instanceof Inner && this.#root.children.length === 1) this.#root = this.#root.children[0]!
    assert(this.#root instanceof Leaf || this.#root.children.length > 0, 'the key order never loses its last leaf')
  }
}
