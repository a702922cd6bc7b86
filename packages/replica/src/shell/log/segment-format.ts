// The layout of a log segment (PROTOCOL 7). The file is filled with zeros and made durable before it is used, so that a
// durable write to it changes no file system metadata. A frame is one log record with a short header, the frame head.
// All numbers are little-endian.
//
//   header, at 0, HEADER_BYTES:   8 bytes magic · u32 number · u32 tag · u32 CRC of the 16 bytes before · u32 store
//   frames, from HEADER_BYTES on: u32 tag · u32 group · u32 marks · u32 length · u32 CRC of the 16 bytes before · record
//   trailer, after the last frame: u53 commit index · u32 CRC of the 8 bytes before, starting from the tag
//
// - `store` is the CRC of the storeId, which detects a file copied from another store. It is 0 in older files.
// - `tag` is chosen randomly each time a file is reused, so that frames from the file's earlier use are ignored.
// - `group` is the offset at which the write that contained this frame began. Everything before that offset was already
// durable, which lets recovery distinguish corruption from an incomplete last write.
// - `marks` is 0 for a record that was written without metadata. Otherwise it is the sequence number of the write, and
// the record counts only once lmdb has stored that number together with the metadata.
// - Each write ends with the trailer, and the next write overwrites it. Segments of releases before 0.6.0 have none.
import { crc32 } from 'node:zlib'
import { readU32, readU53, writeU32, writeU53, type Index } from '@coppice/protocol'

/** The size of a log segment's file header, in bytes. */
export const HEADER_BYTES = 4_096
/** The size of the header that precedes each record in a log segment, in bytes. */
export const FRAME_BYTES = 20
export const TRAILER_BYTES = 12
const CHECKED_BYTES = 16
const MAGIC = Buffer.from('COPLOG2\n', 'latin1')

export interface SegmentHeader {
  readonly number: number
  readonly tag: number
  readonly store: number
}

export function encodeHeader({ number, tag, store }: SegmentHeader): Uint8Array {
  const b = new Uint8Array(HEADER_BYTES)
  b.set(MAGIC)
  writeU32(b, 8, number)
  writeU32(b, 12, tag)
  writeU32(b, 16, crc32(b.subarray(0, CHECKED_BYTES)))
  writeU32(b, 20, store)
  return b
}

/** Returns undefined if the bytes are not a valid header. */
export function decodeHeader(b: Uint8Array): SegmentHeader | undefined {
  if (b.length < HEADER_BYTES || Buffer.compare(MAGIC, b.subarray(0, MAGIC.length)) !== 0) return undefined
  if (readU32(b, 16) !== crc32(b.subarray(0, CHECKED_BYTES))) return undefined
  return { number: readU32(b, 8), tag: readU32(b, 12), store: readU32(b, 20) }
}

/** Writes the header that precedes one log record into the first FRAME_BYTES bytes of `target`. */
export function writeFrameHead(target: Uint8Array, tag: number, group: number, marks: number, length: number): void {
  writeU32(target, 0, tag)
  writeU32(target, 4, group)
  writeU32(target, 8, marks)
  writeU32(target, 12, length)
  writeU32(target, 16, crc32(target.subarray(0, CHECKED_BYTES)))
}

export interface FrameHead {
  readonly group: number
  readonly marks: number
  /** The length of the record that follows. */
  readonly length: number
}

/**
 * Decodes the frame head (the header that precedes a record) at offset `at`. Returns undefined if those bytes are not a
 * valid frame head with this `tag`.
 */
export function frameHeadAt(b: Uint8Array, at: number, tag: number): FrameHead | undefined {
  if (at + FRAME_BYTES > b.length || readU32(b, at) !== tag) return undefined
  if (readU32(b, at + CHECKED_BYTES) !== crc32(b.subarray(at, at + CHECKED_BYTES))) return undefined
  return { group: readU32(b, at + 4), marks: readU32(b, at + 8), length: readU32(b, at + 12) }
}

export function writeTrailer(target: Uint8Array, tag: number, commitIndex: Index): void {
  writeU53(target, 0, commitIndex)
  writeU32(target, 8, crc32(target.subarray(0, 8), tag))
}

/** Returns the commit index, or 0 if the bytes are not a trailer of the segment with this `tag`. */
export function readTrailer(b: Uint8Array, tag: number): Index {
  return b.length === TRAILER_BYTES && readU32(b, 8) === crc32(b.subarray(0, 8), tag) ? readU53(b, 0) : 0
}
