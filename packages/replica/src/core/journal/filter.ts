// The Bloom filter of a block of the journal (PROTOCOL 7). It holds the name of each change, and each prefix of a name that
// ends with a separator. Unlike a summary, it can exclude a quiet key or directory among any number of busy neighbours.
// A filter also holds the stream and the directories in which a change adds or removes a name, instead of overwriting one.
import { CHANGE_HEADER_BYTES, changeEnd, changeKind, changeStream, changeTopicEnd } from '@coppice/protocol'
import type { Block } from './mark.ts'
import { changeOf, RECORD_PREFIX_BYTES, UNDO } from './record.ts'

/** With at least this many bits for each entry, a filter admits about one absent name in 100, or fewer. */
const BITS_PER_ENTRY = 12
const MIN_WORDS = 8
const MAX_WORDS = 2_048
const FNV_BASIS = 0x811c9dc5 | 0
const FNV_PRIME = 0x01000193
/** Distinguishes the entries of the directories whose names have changed. */
const NAMES_CHANGED = 0x5bd1e995

const scratch = new Int32Array(MAX_WORDS)

/** Returns the filter of a block whose records, or their outline, are in `b`. Its length is a power of two. */
function filterOf({ firstIndex, length }: Block, b: Uint8Array): Int32Array {
  let words = MIN_WORDS
  while (words < MAX_WORDS && 32 * words < length) words *= 2
  scratch.fill(0, 0, words)
  let entries = 0
  for (let at = 0; at < length && at < b.length;) {
    const start = changeOf(b, at)
    const topicEnd = changeTopicEnd(b, start)
    const undoAt = at + RECORD_PREFIX_BYTES
    const changesNames = undoAt < start && (b[undoAt + UNDO.kind] === 0 || changeKind(b, start) !== 0)
    let hash = extended(FNV_BASIS, changeStream(b, start))
    if (changesNames) entries += add(words, hash ^ NAMES_CHANGED ^ firstIndex)
    for (let i = start + CHANGE_HEADER_BYTES; i < topicEnd; i++) {
      hash = extended(hash, b[i]!)
      if (!isSeparator(b[i]!)) continue
      entries += add(words, hash ^ firstIndex)
      if (changesNames) entries += add(words, hash ^ NAMES_CHANGED ^ firstIndex)
    }
    entries += add(words, hash ^ firstIndex)
    at = changeEnd(b, start)
  }
  // The low bits of a hash choose its word, so the two halves of a filter can be laid over each other.
  while (words > MIN_WORDS && 16 * words >= entries * BITS_PER_ENTRY) {
    words /= 2
    for (let i = 0; i < words; i++) scratch[i]! |= scratch[words + i]!
  }
  return scratch.slice(0, words)
}

/**
 * Returns the hash by which a reader of one topic, or of all topics with this prefix, tests filters. Returns undefined
 * for a prefix without a separator.
 */
export function probeOf(stream: number, topic: Uint8Array, exact: boolean): number | undefined {
  let hash = extended(FNV_BASIS, stream)
  let ofDirectory: number | undefined
  for (const byte of topic) {
    hash = extended(hash, byte)
    if (isSeparator(byte)) ofDirectory = hash
  }
  return exact ? hash : ofDirectory
}

/** Like `probeOf`, for the changes with an undo part that add or remove a topic with this prefix. */
export function probeOfNames(stream: number, prefix: Uint8Array): number {
  return (probeOf(stream, prefix, false) ?? extended(FNV_BASIS, stream)) ^ NAMES_CHANGED
}

/** Returns false if the block has no change for the reader with this probe. */
export function mayMatch({ filter, firstIndex }: Block, probe: number | undefined): boolean {
  if (filter === undefined || probe === undefined) return true
  // With the index in the hash, blocks that have the same names are wrong about different ones.
  const hash = mixed(probe ^ firstIndex)
  return (bitsOf(hash) & ~filter[hash & (filter.length - 1)]!) === 0
}

/** Returns 1 if the entry is new, and otherwise 0. */
function add(words: number, entry: number): number {
  const hash = mixed(entry)
  const before = scratch[hash & (words - 1)]!
  return (scratch[hash & (words - 1)] = before | bitsOf(hash)) === before ? 0 : 1
}

/** A dot, a slash or a colon. */
function isSeparator(byte: number): boolean {
  return byte === 0x2e || byte === 0x2f || byte === 0x3a
}

function extended(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, FNV_PRIME)
}

function mixed(hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** All bits of an entry are in one word. A shift uses only the low five bits of its count. */
function bitsOf(hash: number): number {
  return (1 << (hash >>> 12)) | (1 << (hash >>> 17)) | (1 << (hash >>> 22)) | (1 << (hash >>> 27))
}

/** Keeps the filters of a journal within a limit. They are not stored, so after a restart a block gets one when it is read. */
export class BlockFilters {
  #freeBytes: number
  /** The blocks that have a filter, in the order in which they got it. */
  readonly #blocks = new Set<Block>()

  constructor(limitBytes: number) {
    this.#freeBytes = limitBytes
  }

  /** Only a new block displaces filters. A pass over a long history would otherwise displace them all. */
  add(block: Block, bytes: Uint8Array, isNew: boolean): void {
    if (block.filter !== undefined || (!isNew && this.#freeBytes < 2 * scratch.byteLength)) return
    block.filter = filterOf(block, bytes)
    this.#blocks.add(block)
    this.#freeBytes -= block.filter.byteLength
    while (this.#freeBytes < 0) this.delete(this.#blocks.values().next().value!)
  }

  delete(block: Block): void {
    if (this.#blocks.delete(block)) this.#freeBytes += block.filter!.byteLength
    block.filter = undefined
  }
}
