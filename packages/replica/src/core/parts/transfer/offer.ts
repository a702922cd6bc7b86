// A stored snapshot together with its history, as one sequence of chunks (PROTOCOL 5, 7). The stored chunks come first.
// The others are made from the journal when they are requested.
import { CHUNK_BYTES, firstWhere, Writer, type BytesPort } from '@coppice/protocol'
import type { SnapshotHeader } from '../../stored.ts'
import type { Extent } from '../../journal/block-reader.ts'
import { encodeMark, markFrom, storedEnd, type Block, type JournalMark } from '../../journal/mark.ts'
import { PortableHistory } from '../../journal/portable.ts'
import type { Position } from '../../journal/record.ts'
import { PIECE_JOURNAL } from '../../journal/pieces.ts'
import { crcWithGaps } from '../../journal/values/checksum.ts'
import type { Gap } from '../../journal/values/packing.ts'

export interface Offer {
  /** The snapshot on the disk. */
  readonly stored: SnapshotHeader
  /** Describes all chunks. Equal ids mean equal chunks. */
  readonly header: SnapshotHeader
  /** The size of the chunks that the receiver must load into memory. */
  readonly loadedBytes: number
  readonly journalId: number
  /** The position of the oldest byte that is needed. */
  readonly start: Position
  /** Returns what must be read for a chunk after the stored ones, if anything. */
  extentOf(chunk: number): Extent | undefined
  /** Returns the blocks that an extent touches. */
  blocksOf(extent: Extent): readonly Extent[]
  /** Returns that chunk, given the bytes of its extent. Returns undefined if they are missing or damaged. */
  chunk(chunk: number, bytes: Uint8Array | undefined): Uint8Array | undefined
}

interface PortableOffer extends Offer {
  /** Returns the gaps of a chunk's block that need not be filled. A chunk has either the new values or the previous ones. */
  unusedGaps(chunk: number, bytes: Uint8Array, gaps: readonly Gap[]): readonly Gap[]
  chunk(chunk: number, bytes: Uint8Array | undefined, unusedGaps?: readonly Gap[]): Uint8Array | undefined
  /** Returns a chunk in place of one whose block is lost. The chunks must be requested in order. */
  without(chunk: number): Uint8Array
}

/** Separates what names the stored chunks from what names the journal's part, in the id of a `journalOffer`. */
const JOURNAL_SEPARATOR = '+'

/** Whether two offered snapshots have the same chunks, apart from those that hold a journal. */
export function haveSameState(id: string, other: string): boolean {
  return id.split(JOURNAL_SEPARATOR)[0] === other.split(JOURNAL_SEPARATOR)[0]
}

/**
 * Offers the journal's mark, and its bytes from `from` on. The receiver verifies a block when it reads it.
 */
export function journalOffer(stored: SnapshotHeader, mark: JournalMark, from: Position, bytes: BytesPort): Offer {
  const { start } = markFrom(mark, from)
  const end = storedEnd(mark)
  const encoded = encodeMark(mark)
  const chunks = 1 + Math.ceil((end - start) / CHUNK_BYTES)
  const suffix = `${JOURNAL_SEPARATOR}${mark.start.toString(36)}.${start.toString(36)}`
  const extentOf = (chunk: number): Extent | undefined => {
    const at = start + (chunk - stored.chunks - 1) * CHUNK_BYTES
    return at < start ? undefined : { at, length: Math.min(CHUNK_BYTES, end - at) }
  }
  return {
    stored,
    header: headerOf(stored, suffix, chunks, encoded.length + end - start, bytes),
    loadedBytes: Math.max(0, stored.totalBytes - (stored.values?.bytes ?? 0)),
    journalId: mark.id,
    start,
    extentOf,
    blocksOf: ({ at, length }) =>
      mark.blocks.slice(
        firstWhere(mark.blocks, (block) => block.at + block.length > at),
        firstWhere(mark.blocks, (block) => block.at >= at + length),
      ),
    chunk(chunk, read) {
      const extent = extentOf(chunk)
      if (extent !== undefined && read?.length !== extent.length) return undefined
      const out = new Writer(16 + (read ?? encoded).length)
      out.u8(PIECE_JOURNAL)
      out.u32(chunk - stored.chunks)
      if (extent !== undefined) out.u53(extent.at)
      out.raw(read ?? encoded)
      return out.view()
    },
  }
}

/** Offers the newest part of the history in the format that every release reads. */
export function portableOffer(stored: SnapshotHeader, mark: JournalMark, bytes: BytesPort): PortableOffer {
  const history = new PortableHistory(mark)
  const blockOf = (chunk: number): Block | undefined => history.blockOf(chunk - stored.chunks)
  const isIntact = ({ length, crc }: Block, read: Uint8Array | undefined, gaps?: readonly Gap[]): boolean =>
    read?.length === length && crcWithGaps(bytes.crc32, read, length, gaps) === crc
  const suffix = `~${mark.start.toString(36)}`
  return {
    stored,
    header: headerOf(stored, suffix, history.pieces, history.totalBytes, bytes),
    loadedBytes: stored.totalBytes + history.totalBytes,
    journalId: mark.id,
    start: history.start,
    extentOf: (chunk) => (blockOf(chunk) === mark.open ? undefined : blockOf(chunk)),
    blocksOf: (block) => [block],
    unusedGaps: (chunk, read, gaps) =>
      gaps.length > 0 && isIntact(blockOf(chunk)!, read, gaps)
        ? history.unusedGaps(chunk - stored.chunks, read, gaps)
        : [],
    chunk(chunk, read, unusedGaps) {
      const block = blockOf(chunk)
      if (block === undefined || block === mark.open) return history.piece(chunk - stored.chunks, block?.bytes)
      return isIntact(block, read, unusedGaps) ? history.piece(chunk - stored.chunks, read) : undefined
    },
    without(chunk) {
      history.lose(blockOf(chunk)!)
      return history.piece(chunk - stored.chunks, undefined)
    },
  }
}

function headerOf(
  { snapshotId, index, lineage, chunks, totalBytes, digest }: SnapshotHeader,
  suffix: string,
  moreChunks: number,
  moreBytes: number,
  bytes: BytesPort,
): SnapshotHeader {
  // The stored id may be too long for a suffix.
  const id = new Uint8Array(snapshotId.length)
  bytes.writeLatin1(id, snapshotId, 0)
  return {
    snapshotId: `o${index}.${bytes.crc32(id, 0, id.length).toString(36)}${suffix}`,
    index,
    lineage,
    chunks: chunks + moreChunks,
    totalBytes: totalBytes + moreBytes,
    digest,
  }
}
