// The portable format of the history (PROTOCOL 7): pieces within a snapshot, which every release reads. Backup files
// use it, as does a journal without a disk for its snapshots and transfers. It holds the changes and the
// undo parts separately, each up to a budget, because such a journal keeps both in memory.
//
//   changes:     u8 PIECE_CHANGES · chunk of changes
//   undo parts:  prelude · u53 oldest readable index · [chunk of undo records]
//   chunk:       u8 0 · u32 capacity · bytes  |  u8 1 · more bytes of the same chunk
//   undo record: a change with stream: flags · kind: kind · topic: u53 version · u53 time · key · payload: payload
import {
  CHANGE_HEADER_BYTES,
  changeEnd,
  changeIndex,
  changeKind,
  changeStream,
  changeTopicEnd,
  DecodeError,
  firstWhere,
  MAX_MESSAGE_BYTES,
  Reader,
  Writer,
  writeChangeHeader,
} from '@coppice/protocol'
import type { Index } from '@coppice/protocol'
import { PIECE_CHANGES, writePrelude } from './pieces.ts'
import type { Journal } from './journal.ts'
import type { Block, JournalMark } from './mark.ts'
import { PORTABLE_UNDO_HEAD_BYTES, scanRecords, UNDO, type Position } from './record.ts'
import type { Gap } from './values/packing.ts'

const CHUNK_BEGINS = 0
const CHUNK_CONTINUES = 1

/** The newest blocks that fit into a budget, and the index from which they are complete. */
interface Suffix {
  readonly blocks: readonly Block[]
  readonly bytes: number
  floor: Index
}

/**
 * The pieces that hold the history of one mark. Each is made from one block, in any order. The last piece needs no
 * block, and states the floors.
 */
export class PortableHistory {
  readonly pieces: number
  /** About the size of all pieces. */
  readonly totalBytes: number
  /** The position of the oldest block that is needed. */
  readonly start: Position
  readonly #mark: JournalMark
  readonly #changes: Suffix
  readonly #undo: Suffix

  constructor(mark: JournalMark) {
    this.#mark = mark
    this.#changes = suffixOf(mark, mark.floor, mark.changeBudget, 'lastIndex', (b) => b.length - b.undoBytes)
    this.#undo = suffixOf(mark, mark.undoFloor, mark.undoBudget, 'undoIndex', (b) => b.portableUndoBytes)
    this.pieces = this.#changes.blocks.length + this.#undo.blocks.length + 1
    this.totalBytes = this.#changes.bytes + this.#undo.bytes
    this.start = Math.min(this.#changes.blocks[0]?.at ?? Infinity, this.#undo.blocks[0]?.at ?? Infinity)
  }

  blockOf(piece: number): Block | undefined {
    const { blocks } = this.#changes
    return blocks[piece] ?? this.#undo.blocks[piece - blocks.length]
  }

  /** Returns the gaps whose values a piece leaves out. The bytes between the gaps must have been verified. */
  unusedGaps(piece: number, bytes: Uint8Array, gaps: readonly Gap[]): Gap[] {
    const isChanges = piece < this.#changes.blocks.length
    const unusedEnds = new Set<number>()
    scanRecords(bytes, 0, bytes.length, (_b, start, end) => {
      unusedEnds.add(isChanges ? start : end)
      return true
    })
    return gaps.filter(({ at, length }) => unusedEnds.has(at + length))
  }

  /** Leaves this block and all before it out of the pieces that are made from now on. */
  lose({ lastIndex, undoIndex }: Block): void {
    this.#changes.floor = Math.max(this.#changes.floor, lastIndex + 1)
    this.#undo.floor = Math.max(this.#undo.floor, undoIndex + 1)
  }

  /** Returns a piece of the snapshot. `bytes` are those of `blockOf(piece)`, or undefined if that block is lost. */
  piece(piece: number, bytes: Uint8Array | undefined): Uint8Array {
    const isChanges = piece < this.#changes.blocks.length
    const out = new Writer(64)
    if (isChanges) {
      out.u8(PIECE_CHANGES)
      if (bytes !== undefined && writeChunk(out, bytes, this.blockOf(piece)!, this.#changes.floor, false))
        return out.view()
      // A chunk must not be empty, and a further prelude has no effect.
      out.reset()
    }
    writePrelude(out, this.#mark.elapsedMs, this.#changes.floor)
    if (!isChanges && this.#mark.undoBudget > 0) this.writeUndo(out, piece, bytes)
    return out.view()
  }

  /** Writes what a state machine's `addHistory` receives of a piece. */
  writeUndo(out: Writer, piece: number, bytes: Uint8Array | undefined): void {
    out.u53(this.#undo.floor - 1)
    if (bytes !== undefined) writeChunk(out, bytes, this.blockOf(piece)!, this.#undo.floor, true)
  }
}

function suffixOf(
  { blocks }: JournalMark,
  floor: Index,
  budget: number,
  newestOf: 'lastIndex' | 'undoIndex',
  sizeOf: (block: Block) => number,
): Suffix {
  let first = blocks.length
  let bytes = 0
  for (; first > 0 && budget > 0 && blocks[first - 1]![newestOf] >= floor; first--) {
    const size = sizeOf(blocks[first - 1]!)
    if (bytes > 0 && bytes + size > budget) break
    bytes += size
  }
  const kept = blocks.slice(first).filter((block) => sizeOf(block) > 0)
  return { blocks: kept, bytes, floor: Math.max(floor, (blocks[first - 1]?.[newestOf] ?? 0) + 1) }
}

/** Writes the changes or the undo parts of a block from index `floor` on. Returns false if there are none. */
function writeChunk(out: Writer, bytes: Uint8Array, block: Block, floor: Index, isUndo: boolean): boolean {
  const chunk = new Writer(isUndo ? block.portableUndoBytes : block.length - block.undoBytes)
  scanRecords(bytes, 0, block.length, (b, start, end, index, undoAt) => {
    if (index < floor) return true
    if (!isUndo) chunk.rawRange(b, start, end)
    else if (undoAt < start) {
      const keyStart = start + CHANGE_HEADER_BYTES
      const keyEnd = changeTopicEnd(b, start)
      const payloadAt = undoAt + UNDO.head + b[undoAt + UNDO.extensionLength]!
      const topicBytes = PORTABLE_UNDO_HEAD_BYTES + keyEnd - keyStart
      const at = chunk.grow(CHANGE_HEADER_BYTES)
      const [flags, kind] = [b[undoAt + UNDO.flags]!, b[undoAt + UNDO.kind]!]
      writeChangeHeader(chunk.buffer, at, index, flags, kind, topicBytes, start - payloadAt)
      chunk.rawRange(b, undoAt + UNDO.version, undoAt + UNDO.head)
      chunk.rawRange(b, keyStart, keyEnd)
      chunk.rawRange(b, payloadAt, start)
    }
    return true
  })
  if (chunk.length === 0) return false
  out.u8(CHUNK_BEGINS)
  out.bytes(chunk.view())
  return true
}

/** A change or an undo record in the portable format: `b` from `start` up to `end`. */
export interface PortableRecord {
  readonly b: Uint8Array
  readonly start: number
  readonly end: number
  readonly index: Index
}

/** A temporary file, for a process that serves nobody and so may wait for the disk. */
export interface ScratchFile {
  /** Returns the offset of the bytes, or undefined if they should stay in memory. */
  append(bytes: Uint8Array): number | undefined
  read(offset: number, length: number): Uint8Array
}

interface Chunk {
  /** The total length of the earlier chunks. */
  readonly at: number
  length: number
  /** The chunk's buffer, or its offset in the scratch file. */
  stored: Uint8Array | number
}

/** Collects the chunks of changes or of undo records that a portable snapshot holds. */
export class PortableChunks {
  readonly #chunks: Chunk[] = []
  readonly #scratch: ScratchFile | undefined

  constructor(scratch?: ScratchFile) {
    this.#scratch = scratch
  }

  /** Throws a DecodeError if the piece is malformed. */
  add(piece: Uint8Array): void {
    const r = new Reader(piece)
    const kind = r.u8()
    if (kind === CHUNK_BEGINS) this.#begin(r.u32())
    else if (kind !== CHUNK_CONTINUES) throw new DecodeError(`a change log contains a piece of unknown kind ${kind}`)
    const chunk = this.#chunks.at(-1)
    const rest = r.rest()
    if (typeof chunk?.stored !== 'object' || chunk.length + rest.length > chunk.stored.length)
      throw new DecodeError('a piece of a change log is longer than its chunk')
    chunk.stored.set(rest, chunk.length)
    chunk.length += rest.length
  }

  /** Yields the records from index `floor` on, each with its position for `read`. */
  *records(floor: Index, chunks = this.#chunks): Generator<PortableRecord & { readonly at: number }, void, void> {
    for (const chunk of chunks) {
      const b = this.#partOf(chunk, 0, chunk.length)
      for (let start = 0; start < chunk.length; start = changeEnd(b, start)) {
        const index = changeIndex(b, start)
        if (index >= floor) yield { b, start, end: changeEnd(b, start), index, at: chunk.at + start }
      }
    }
  }

  /** Like `records`, but frees each chunk afterwards. */
  *take(floor: Index): Generator<PortableRecord, undefined, void> {
    for (; this.#chunks.length > 0; this.#chunks.shift()) yield* this.records(floor, [this.#chunks[0]!])
  }

  /** Returns the bytes of a record that has not been freed. */
  read(at: number, length: number): Uint8Array {
    const chunk = this.#chunks[firstWhere(this.#chunks, (each) => each.at > at) - 1]!
    return this.#partOf(chunk, at - chunk.at, length)
  }

  #begin(capacity: number): void {
    if (capacity > MAX_MESSAGE_BYTES)
      throw new DecodeError(`a chunk of the change log has an invalid size of ${capacity} bytes`)
    const last = this.#chunks.at(-1)
    if (last !== undefined) last.stored = this.#scratch?.append(this.#partOf(last, 0, last.length)) ?? last.stored
    this.#chunks.push({
      at: last === undefined ? 0 : last.at + last.length,
      length: 0,
      stored: new Uint8Array(capacity),
    })
  }

  #partOf({ stored }: Chunk, from: number, length: number): Uint8Array {
    return typeof stored === 'number'
      ? this.#scratch!.read(stored + from, length)
      : stored.subarray(from, from + length)
  }
}

/** Appends a change of a portable snapshot to a journal. */
export function appendPortable(journal: Journal, { b, start, end, index }: PortableRecord): void {
  const topicEnd = changeTopicEnd(b, start)
  journal.index = index
  journal.change(
    changeStream(b, start),
    changeKind(b, start),
    b,
    start + CHANGE_HEADER_BYTES,
    topicEnd,
    b,
    topicEnd,
    end,
  )
}
