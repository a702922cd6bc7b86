// A hash index from key bytes to record handles. It uses open addressing in 256 shards, so that growing one shard never
// takes more than a few milliseconds. By comparison, a V8 Map stalls for 993 ms at 8.4 M entries and holds at most 16.7
// M (PROTOCOL 7). Each cell stores the key's hash, so growth and removal need not read any record. The number of shards
// is small so that their headers stay in the CPU caches. A lookup then costs one cache miss for the cell and one for
// the record. A small index uses only its first shard, so that it stays in the caches between two requests.
import type { Slab } from './slab.ts'

const SHARD_BITS = 8
const SHARDS = 1 << SHARD_BITS
const FIRST_CELLS = 4
/** The index begins to use all shards at this many records, and only the first one again at the lower number. */
const SPREAD_AT = 8_192
const GATHER_AT = 32
/** A shard doubles in size when more than 3/4 of its cells are occupied. */
const LOAD_NUMERATOR = 3
const LOAD_DENOMINATOR = 4
/** Limits the memory that a wrong count in a snapshot's header can claim. */
const MAX_RESERVED = 1 << 24

/**
 * Hashes a byte range with FNV-1a and the finalizer of MurmurHash3. The high bits select the shard and the low bits the
 * cell.
 */
export function hashKey(buffer: Uint8Array, start: number, end: number): number {
  let h = 0x811c9dc5
  for (let i = start; i < end; i++) h = Math.imul(h ^ buffer[i]!, 0x01000193)
  h ^= h >>> 16
  h = Math.imul(h, 0x85ebca6b)
  h ^= h >>> 13
  h = Math.imul(h, 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}

const NO_CELLS = new Uint32Array(FIRST_CELLS * 2)

export class HashIndex {
  readonly #slab: Slab
  /** The cells of each shard as (hash, handle) pairs. Handle 0 marks a free cell. Lengths are powers of two. */
  readonly #cells: Uint32Array[] = new Array<Uint32Array>(SHARDS).fill(NO_CELLS)
  readonly #counts = new Uint32Array(SHARDS)
  #shardMask = 0
  count = 0

  constructor(slab: Slab) {
    this.#slab = slab
  }

  /** Returns the handle of the record with this key, or 0 if there is none. */
  find(hash: number, key: Uint8Array, start: number, end: number): number {
    const cells = this.#cells[this.#shardOf(hash)]!
    const mask = cells.length - 1
    for (let at = (hash << 1) & mask; ; at = (at + 2) & mask) {
      const handle = cells[at + 1]!
      if (handle === 0) return 0
      if (cells[at] === hash && this.#slab.hasKey(handle, key, start, end)) return handle
    }
  }

  /** Reads the first cell that a lookup of this hash reads. The result has no meaning. */
  touch(hash: number): number {
    const cells = this.#cells[this.#shardOf(hash)]!
    return cells[(hash << 1) & (cells.length - 1)]! & 1
  }

  /** Returns the handle of the first record with this hash, or 0. It reads no record, so the key may be another one. */
  probable(hash: number): number {
    const cells = this.#cells[this.#shardOf(hash)]!
    const mask = cells.length - 1
    let at = (hash << 1) & mask
    while (cells[at + 1] !== 0 && cells[at] !== hash) at = (at + 2) & mask
    return cells[at + 1]!
  }

  /** Adds a record whose key is not in the index yet. */
  add(hash: number, handle: number): void {
    if (++this.count === SPREAD_AT) this.#useShards(SHARDS)
    this.#insert(hash, handle)
  }

  #insert(hash: number, handle: number): void {
    const shard = this.#shardOf(hash)
    let cells = this.#cells[shard]!
    const count = this.#counts[shard]! + 1
    if (cells === NO_CELLS) cells = this.#cells[shard] = new Uint32Array(FIRST_CELLS * 2)
    else if (count * 2 * LOAD_DENOMINATOR > cells.length * LOAD_NUMERATOR) cells = this.#cells[shard] = grown(cells)
    insert(cells, hash, handle)
    this.#counts[shard] = count
  }

  #shardOf(hash: number): number {
    return (hash >>> (32 - SHARD_BITS)) & this.#shardMask
  }

  #useShards(shards: number): void {
    if (this.#shardMask === shards - 1) return
    const used = this.#cells.filter((_, shard) => this.#counts[shard]! > 0)
    this.#cells.fill(NO_CELLS)
    this.#counts.fill(0)
    this.#shardMask = shards - 1
    for (const cells of used)
      for (let at = 0; at < cells.length; at += 2) if (cells[at + 1] !== 0) this.#insert(cells[at]!, cells[at + 1]!)
  }

  /** Sizes an empty index for `count` records, so that it does not grow while they are added. */
  reserve(count: number): void {
    const needed = (Math.min(count, MAX_RESERVED) / SHARDS) * (LOAD_DENOMINATOR / LOAD_NUMERATOR)
    if (this.count > 0 || count < SPREAD_AT) return
    this.#useShards(SHARDS)
    const length = 2 * 2 ** Math.ceil(Math.log2(needed))
    for (let shard = 0; shard < SHARDS; shard++) this.#cells[shard] = new Uint32Array(length)
  }

  /** Updates the index after a record has moved to another handle. */
  move(hash: number, from: number, to: number): void {
    const cells = this.#cells[this.#shardOf(hash)]!
    cells[cellOf(cells, hash, from) + 1] = to
  }

  /** Removes a record by backward-shift deletion, which leaves no tombstones. */
  remove(hash: number, handle: number): void {
    const shard = this.#shardOf(hash)
    const cells = this.#cells[shard]!
    const mask = cells.length - 1
    let hole = cellOf(cells, hash, handle)
    for (let at = (hole + 2) & mask; cells[at + 1] !== 0; at = (at + 2) & mask) {
      const home = (cells[at]! << 1) & mask
      // A cell may move into the hole only if its home position is not (cyclically) after the hole.
      if (((at - home) & mask) < ((at - hole) & mask)) continue
      cells[hole] = cells[at]!
      cells[hole + 1] = cells[at + 1]!
      hole = at
    }
    cells[hole + 1] = 0
    this.#counts[shard]!--
    if (--this.count === GATHER_AT) this.#useShards(1)
  }
}

function cellOf(cells: Uint32Array, hash: number, handle: number): number {
  const mask = cells.length - 1
  let at = (hash << 1) & mask
  while (cells[at + 1] !== handle) at = (at + 2) & mask
  return at
}

function insert(cells: Uint32Array, hash: number, handle: number): void {
  const mask = cells.length - 1
  let at = (hash << 1) & mask
  while (cells[at + 1] !== 0) at = (at + 2) & mask
  cells[at] = hash
  cells[at + 1] = handle
}

function grown(old: Uint32Array): Uint32Array {
  const bigger = new Uint32Array(old.length * 2)
  for (let at = 0; at < old.length; at += 2) if (old[at + 1] !== 0) insert(bigger, old[at]!, old[at + 1]!)
  return bigger
}
