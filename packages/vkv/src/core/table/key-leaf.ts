// A leaf of the B+tree. It holds up to 128 record handles in key order. With each handle it stores the four key bytes
// that follow the leaf's common prefix. A search compares those bytes and reads a record only to break a tie, because
// in a large store each record that is read costs a CPU cache miss.
import type { Index } from '@coppice/protocol'
import { compareBytes } from './compare-bytes.ts'
import { RECORD_HEADER, type Slab } from './slab.ts'

export const LEAF_HANDLES = 128

export class Leaf {
  readonly handles = new Uint32Array(LEAF_HANDLES)
  count = 0
  prev: Leaf | undefined = undefined
  next: Leaf | undefined = undefined
  /** An upper bound on the log index of the last delete of any key in this leaf's interval. */
  deleted: Index = 0
  /** heads[i] is bytes [skip, skip + 4) of the key of handles[i] as a big-endian number, padded with zeros. */
  readonly #heads = new Uint32Array(LEAF_HANDLES)
  /** The length of a prefix that all keys of the leaf share. Their longest common prefix may be longer. */
  #skip = 0

  /** Returns the position of the first handle whose key is ≥ the given key. */
  lowerBound(slab: Slab, key: Uint8Array, start: number, end: number): number {
    const { count } = this
    if (count === 0) return 0
    const side = this.#comparePrefix(slab, key, start, end)
    if (side !== 0) return side < 0 ? 0 : count
    const heads = this.#heads
    const head = headOf(key, start + this.#skip, end)
    let low = 0
    let high = count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (heads[middle]! < head) low = middle + 1
      else high = middle
    }
    // Where the stored four-byte key fragments are equal, compare the full keys.
    high = low
    while (high < count && heads[high] === head) high++
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareKey(slab, this.handles[middle]!, key, start, end) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Inserts a record at position `at`. The leaf must not be full. */
  insert(slab: Slab, at: number, handle: number): void {
    const { handles, count } = this
    const heads = this.#heads
    if (at < count) {
      handles.copyWithin(at + 1, at, count)
      heads.copyWithin(at + 1, at, count)
    }
    handles[at] = handle
    this.count = count + 1
    // Only a new first or last key can shorten the common prefix.
    if (at > 0 && at < count) heads[at] = recordHead(slab, handle, this.#skip)
    else this.#fit(slab, at, count === 0)
  }

  remove(at: number): void {
    this.handles.copyWithin(at, at + 1, this.count)
    this.#heads.copyWithin(at, at + 1, this.count)
    this.count--
  }

  /** Moves the handles from `keep` onwards to a new leaf after this one. */
  split(slab: Slab, keep: number): Leaf {
    const right = new Leaf()
    right.deleted = this.deleted
    right.handles.set(this.handles.subarray(keep, this.count))
    right.count = this.count - keep
    this.count = keep
    right.prev = this
    right.next = this.next
    if (this.next !== undefined) this.next.prev = right
    this.next = right
    this.#rehead(slab)
    right.#rehead(slab)
    return right
  }

  /**
   * Updates the common prefix (`#skip`) and the stored key fragments after a record was inserted at position `at`,
   * which is the first or the last position.
   */
  #fit(slab: Slab, at: number, first: boolean): void {
    const common = slab.commonLength(this.handles[0]!, this.handles[this.count - 1]!)
    if (first || common < this.#skip) this.#rehead(slab)
    else this.#heads[at] = recordHead(slab, this.handles[at]!, this.#skip)
  }

  #rehead(slab: Slab): void {
    const { handles, count } = this
    if (count === 0) return
    this.#skip = slab.commonLength(handles[0]!, handles[count - 1]!)
    for (let i = 0; i < count; i++) this.#heads[i] = recordHead(slab, handles[i]!, this.#skip)
  }

  /** Returns 0 if the key has the leaf's common prefix, -1 if it sorts before all keys of the leaf, and 1 if after. */
  #comparePrefix(slab: Slab, key: Uint8Array, start: number, end: number): number {
    const bytes = slab.bytesOf(this.handles[0]!)
    const at = slab.offsetOf(this.handles[0]!) + RECORD_HEADER
    for (let i = 0; i < this.#skip; i++) {
      if (start + i >= end) return -1
      const d = key[start + i]! - bytes[at + i]!
      if (d !== 0) return d < 0 ? -1 : 1
    }
    return 0
  }
}

/** Compares the record's key with key[start, end). */
export function compareKey(slab: Slab, handle: number, key: Uint8Array, start: number, end: number): number {
  const at = slab.offsetOf(handle) + RECORD_HEADER
  return compareBytes(slab.bytesOf(handle), at, at + slab.keyLengthOf(handle), key, start, end)
}

function recordHead(slab: Slab, handle: number, skip: number): number {
  const at = slab.offsetOf(handle) + RECORD_HEADER
  return headOf(slab.bytesOf(handle), at + skip, at + slab.keyLengthOf(handle))
}

/** Returns bytes [at, at + 4) as a big-endian number. Bytes at or after `end` count as zero. */
export function headOf(bytes: Uint8Array, at: number, end: number): number {
  if (at + 4 <= end) {
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
  }
  let head = 0
  for (let i = 0; i < 4; i++) head = (head << 8) | (at + i < end ? bytes[at + i]! : 0)
  return head >>> 0
}
