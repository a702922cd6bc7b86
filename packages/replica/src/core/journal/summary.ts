// The summary of a block of the journal (PROTOCOL 7): a few prefixes, such that the name of each of its changes begins
// with one of them. A name is a change's stream followed by its topic. Readers skip the blocks whose summaries exclude
// what they look for, and read those that have none.
//
//   summary:  in ascending order, n × (u8 bytes shared with the previous prefix · u8 m · m further bytes)
//   stored:   n × (u53 position of the block · u32 its CRC · u32 m · summary)
import { CHANGE_HEADER_BYTES, changeEnd, changeStream, changeTopicEnd, Reader, Writer } from '@coppice/protocol'
import type { Block } from './mark.ts'
import { changeOf } from './record.ts'

const MAX_PREFIXES = 24
const MAX_PREFIX_BYTES = 96
/** All summaries stay in memory. With this limit they take at most 0.1 % of the size of full blocks. */
const MAX_SUMMARY_BYTES = 256

/** The first `length` bytes of the name of the change at `start`. */
interface Prefix {
  readonly start: number
  length: number
  /** The number of bytes that it shares with the previous prefix. */
  shared: number
}

/** Summarizes the records in b[0, length). */
export function summarize(b: Uint8Array, length: number): Uint8Array {
  // Invariant: they ascend, and none begins with another.
  const prefixes: Prefix[] = []
  for (let at = 0; at < length;) {
    const start = changeOf(b, at)
    const nameBytes = Math.min(MAX_PREFIX_BYTES, 1 + changeTopicEnd(b, start) - start - CHANGE_HEADER_BYTES)
    at = changeEnd(b, start)
    // The name sorts after the prefixes so far, and shares `matched` bytes with the last.
    let matched = 0
    let place = 0
    let isCovered = false
    for (; place < prefixes.length; place++) {
      const prefix = prefixes[place]!
      if (prefix.shared > matched) continue
      if (prefix.shared < matched) break
      const common = sharedBytes(b, start, prefix.start, matched, Math.min(nameBytes, prefix.length))
      isCovered = common === prefix.length
      if (isCovered) break
      if (common === nameBytes || byteOf(b, start, common) < byteOf(b, prefix.start, common)) {
        prefix.shared = common
        break
      }
      matched = common
    }
    if (isCovered) continue
    for (let i = prefixes.length; i > place; i--) prefixes[i] = prefixes[i - 1]!
    prefixes[place] = { start, length: nameBytes, shared: matched }
    shorten(prefixes, place, nameBytes)
    if (prefixes.length > MAX_PREFIXES) mergeClosest(prefixes)
  }
  // Long prefixes first lose the bytes that do not tell them from their neighbours.
  for (let extra = MAX_PREFIX_BYTES; sizeOf(prefixes) > MAX_SUMMARY_BYTES; extra >>= 1) {
    if (extra === 0) mergeClosest(prefixes)
    for (const [i, each] of prefixes.entries())
      each.length = Math.min(each.length, Math.max(each.shared, prefixes[i + 1]?.shared ?? 0) + 1 + extra)
  }
  const out = new Writer(sizeOf(prefixes))
  for (const { start, length: end, shared } of prefixes) {
    out.u8(shared)
    out.u8(end - shared)
    for (let i = shared; i < end; i++) out.u8(byteOf(b, start, i))
  }
  return out.buffer
}

/** Returns how many bytes two names share, between `least` and `most`. */
function sharedBytes(b: Uint8Array, one: number, other: number, least: number, most: number): number {
  if (least === 0 && (most === 0 || changeStream(b, one) !== changeStream(b, other))) return 0
  const first = one + CHANGE_HEADER_BYTES - 1
  const second = other + CHANGE_HEADER_BYTES - 1
  let shared = least || 1
  while (shared < most && b[first + shared] === b[second + shared]) shared++
  return shared
}

/** Makes one prefix of those that have the most in common. */
function mergeClosest(prefixes: Prefix[]): void {
  let closest = 1
  for (let i = 2; i < prefixes.length; i++) if (prefixes[i]!.shared > prefixes[closest]!.shared) closest = i
  shorten(prefixes, closest - 1, prefixes[closest]!.shared)
}

/** Cuts a prefix to `length` bytes, and removes the following ones that then begin with it. */
function shorten(prefixes: Prefix[], at: number, length: number): void {
  prefixes[at]!.length = length
  let end = at + 1
  while (end < prefixes.length && prefixes[end]!.shared >= length) end++
  if (end > at + 1) prefixes.splice(at + 1, end - at - 1)
}

function sizeOf(prefixes: readonly Prefix[]): number {
  return prefixes.reduce((sum, { length, shared }) => sum + 2 + length - shared, 0)
}

function byteOf(b: Uint8Array, start: number, i: number): number {
  return i === 0 ? changeStream(b, start) : b[start + CHANGE_HEADER_BYTES + i - 1]!
}

const decoded = new Uint8Array(MAX_PREFIX_BYTES)

/**
 * Returns false if the block has no change that the caller wants. `isWanted` says whether it wants any name that begins
 * with prefix[0, length), which is at least a stream.
 */
export function mayHold({ summary }: Block, isWanted: (prefix: Uint8Array, length: number) => boolean): boolean {
  if (summary === undefined) return true
  for (let at = 0; at < summary.length;) {
    let length = summary[at++]!
    for (let left = summary[at++]!; left > 0; left--) decoded[length++] = summary[at++]!
    if (length === 0 || isWanted(decoded, length)) return true
  }
  return false
}

/** Encodes the summaries for a snapshot. */
export function encodeSummaries(blocks: readonly Block[]): Uint8Array {
  const w = new Writer(64 * blocks.length)
  for (const { at, crc, summary } of blocks) {
    if (summary === undefined) continue
    w.u53(at)
    w.u32(crc)
    w.bytes(summary)
  }
  return w.view()
}

/** Gives the blocks of a snapshot's mark the summaries that were stored with it. */
export function restoreSummaries(blocks: readonly Block[], stored: Uint8Array): void {
  const byBlock = new Map<string, Uint8Array>()
  for (const r = new Reader(stored); r.at < r.end;) byBlock.set(`${r.u53()} ${r.u32()}`, r.bytes())
  for (const block of blocks) block.summary = byBlock.get(`${block.at} ${block.crc}`)
}
