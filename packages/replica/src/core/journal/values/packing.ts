// The packed form of a journal block or a snapshot chunk (PROTOCOL 7 V1): its bytes without the large values, which are
// in the value files. Unpacking restores the original bytes, so the packed form leaves a replica only for a
// value that is lost (V7).
//
//   u32 0xffffffff · u32 n · u32 m · n × gap · the m remaining bytes
//   gap: u32 offset in the original bytes · u32 length · u32 CRC · u53 address
import { assert, copyRange, DecodeError, readU32, readU53, writeU32, writeU53 } from '@coppice/protocol'

/** No block and no chunk begins with these four bytes. */
const MARKER = 0xffff_ffff
const HEAD_BYTES = 12
const GAP_BYTES = 20

/** Packing never makes bytes longer if every value has at least this length. */
export const MIN_PACKED_VALUE_BYTES = HEAD_BYTES + GAP_BYTES

/** A value in the value files. Its address is the number of bytes that were appended before it. */
export interface ValueRef {
  readonly address: number
  readonly length: number
  readonly crc: number
}

/** The place of a value within other bytes. */
export interface Gap extends ValueRef {
  readonly at: number
}

export const gapAt = (at: number, { address, length, crc }: ValueRef): Gap => ({ at, address, length, crc })

export const bytesIn = (values: readonly { readonly length: number }[]): number =>
  values.reduce((sum, { length }) => sum + length, 0)

export const isPacked = (bytes: Uint8Array): boolean => bytes.length >= HEAD_BYTES && readU32(bytes, 0) === MARKER

/** The number of bytes at the start of the packed form that `gapsOf` needs. */
export const listBytesOf = (packed: Uint8Array): number => HEAD_BYTES + GAP_BYTES * readU32(packed, 4)

/** The length of the packed form that begins with these bytes. */
export const packedBytesOf = (packed: Uint8Array): number => listBytesOf(packed) + readU32(packed, 8)

/** Returns the packed form of `bytes`. What they hold in the gaps is ignored. */
export function pack(bytes: Uint8Array, gaps: readonly Gap[]): Uint8Array {
  const packed = withList(gaps, bytes.length - bytesIn(gaps))
  let to = listBytesOf(packed)
  let from = 0
  for (const { at, length } of gaps) {
    copyRange(bytes, from, at, packed, to)
    to += at - from
    from = at + length
  }
  copyRange(bytes, from, bytes.length, packed, to)
  return packed
}

/** Returns a packed form whose last `restBytes` bytes the caller must write. */
export function withList(gaps: readonly Gap[], restBytes: number): Uint8Array {
  const packed = new Uint8Array(HEAD_BYTES + GAP_BYTES * gaps.length + restBytes)
  writeU32(packed, 0, MARKER)
  writeU32(packed, 4, gaps.length)
  writeU32(packed, 8, restBytes)
  let to = HEAD_BYTES
  let end = 0
  for (const { at, length, crc, address } of gaps) {
    assert(at >= end, 'gaps ascend and do not overlap')
    writeU32(packed, to, at)
    writeU32(packed, to + 4, length)
    writeU32(packed, to + 8, crc)
    writeU53(packed, to + 12, address)
    to += GAP_BYTES
    end = at + length
  }
  assert(end <= restBytes + bytesIn(gaps), 'gaps lie within their bytes')
  return packed
}

/** Returns the gaps, of which there are none if the bytes are not packed. Throws a DecodeError if they are malformed. */
export function gapsOf(bytes: Uint8Array): Gap[] {
  const gaps: Gap[] = []
  if (!isPacked(bytes)) return gaps
  const listEnd = listBytesOf(bytes)
  if (listEnd > bytes.length) throw new DecodeError('a list of values is incomplete')
  let end = 0
  for (let from = HEAD_BYTES; from < listEnd; from += GAP_BYTES) {
    const at = readU32(bytes, from)
    const length = readU32(bytes, from + 4)
    if (at < end) throw new DecodeError('the values of a list overlap')
    gaps.push({ at, address: readU53(bytes, from + 12), length, crc: readU32(bytes, from + 8) })
    end = at + length
  }
  if (end > readU32(bytes, 8) + bytesIn(gaps)) throw new DecodeError('a value of a list is out of bounds')
  return gaps
}

/** Like `gapsOf`, for a block that has not been verified. A malformed list counts as empty; the block's CRC reveals it. */
export function gapsOfBlock(bytes: Uint8Array): Gap[] {
  try {
    return gapsOf(bytes)
  } catch (error) {
    if (error instanceof DecodeError) return []
    throw error
  }
}

/** The bytes between the gaps. */
export function restOf(packed: Uint8Array): Uint8Array {
  return packed.subarray(listBytesOf(packed), packedBytesOf(packed))
}

/** Returns the original bytes of a chunk, with the gaps that remain to be filled. */
export function unpackChunk(chunk: Uint8Array): { bytes: Uint8Array; gaps: Gap[] } {
  const gaps = gapsOf(chunk)
  if (gaps.length === 0) return { bytes: chunk, gaps }
  const bytes = new Uint8Array(restOf(chunk).length + bytesIn(gaps))
  spread(restOf(chunk), gaps, bytes)
  return { bytes, gaps }
}

/** Unpacks a block in place, and returns the gaps that remain to be filled. On the disk, it keeps its original length. */
export function unpackBlock(block: Uint8Array): Gap[] {
  const gaps = gapsOfBlock(block)
  if (gaps.length === 0 || readU32(block, 8) + bytesIn(gaps) !== block.length) return []
  if (restOf(block).length < readU32(block, 8)) return []
  spread(new Uint8Array(restOf(block)), gaps, block)
  return gaps
}

function spread(rest: Uint8Array, gaps: readonly Gap[], into: Uint8Array): void {
  let from = 0
  let to = 0
  for (const { at, length } of gaps) {
    copyRange(rest, from, (from += at - to), into, to)
    to = at + length
  }
  copyRange(rest, from, rest.length, into, to)
}
