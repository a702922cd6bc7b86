// A hash table of the blocks of some strings and byte arrays. A rolling hash finds those blocks at any offset of a value.
import type { Sequence } from '../state/reads.ts'
import { unitAt } from './sketch.ts'

export const BLOCK = 32
/** Bounds the table at 96 MiB. Further blocks are not indexed. */
const MAX_BLOCKS = 2 ** 22
/** In a source above this length, only every SPARSE_STEP units begin a block. */
const MAX_DENSE_LENGTH = 64 * 1024
const SPARSE_STEP = 8 * BLOCK
/** A slot holds the number of a source counted from 1, the hash of a block, and the block's offset in the source. */
const SLOT = 3
const FACTOR = 0x0100_0193
/** The factor of the unit that leaves the rolling hash. */
const OUTGOING = Array.from({ length: BLOCK }).reduce<number>((power) => Math.imul(power, FACTOR), 1)

function hashAt(sequence: Sequence, start: number): number {
  let hash = 0
  for (let i = start; i < start + BLOCK; i++) hash = (Math.imul(hash, FACTOR) + unitAt(sequence, i)) | 0
  return hash
}

export class BlockIndex<Source extends { readonly base: Sequence }> {
  readonly #sources: Source[] = []
  /** The table has 2 ** #bits slots, of which at most half are in use. */
  #bits = 2
  #table = new Int32Array(SLOT << this.#bits)
  #blocks = 0

  add(source: Source): void {
    const { base } = source
    const number = this.#sources.push(source)
    const step = base.length > MAX_DENSE_LENGTH ? SPARSE_STEP : BLOCK
    const count = Math.min(Math.floor(base.length / step), MAX_BLOCKS - this.#blocks)
    this.#reserve(this.#blocks + count)
    for (let i = 0; i < count; i++) this.#put(number, hashAt(base, i * step), i * step)
  }

  /** Reports each block that probably occurs in `value` at one of the BLOCK positions from `from` on. */
  find(value: Sequence, from: number, found: (at: number, source: Source, start: number) => void): void {
    const last = Math.min(from + BLOCK - 1, value.length - BLOCK)
    if (this.#blocks === 0 || last < from) return
    const table = this.#table
    for (let at = from, hash = hashAt(value, from); ; at++) {
      const slot = this.#slotOf(hash)
      if (table[slot] !== 0) found(at, this.#sources[table[slot]! - 1]!, table[slot + 2]!)
      if (at === last) return
      hash = (Math.imul(hash, FACTOR) + unitAt(value, at + BLOCK) - Math.imul(unitAt(value, at), OUTGOING)) | 0
    }
  }

  #slotOf(hash: number): number {
    const table = this.#table
    let slot = SLOT * (Math.imul(hash, 0x9e37_79b1) >>> (32 - this.#bits))
    while (table[slot] !== 0 && table[slot + 1] !== hash) slot = (slot + SLOT) % table.length
    return slot
  }

  /** Of equal blocks the first is kept, because the longest run of a repetitive value starts there. */
  #put(number: number, hash: number, start: number): void {
    const slot = this.#slotOf(hash)
    if (this.#table[slot] !== 0) return
    this.#table[slot] = number
    this.#table[slot + 1] = hash
    this.#table[slot + 2] = start
    this.#blocks++
  }

  #reserve(blocks: number): void {
    if (2 * blocks <= 1 << this.#bits) return
    const old = this.#table
    this.#bits = 32 - Math.clz32(2 * blocks - 1)
    this.#table = new Int32Array(SLOT << this.#bits)
    this.#blocks = 0
    for (let at = 0; at < old.length; at += SLOT) if (old[at] !== 0) this.#put(old[at]!, old[at + 1]!, old[at + 2]!)
  }
}
