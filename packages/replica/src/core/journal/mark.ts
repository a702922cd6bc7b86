// The blocks of a journal, and the mark by which a snapshot names a position in it (PROTOCOL 7). The mark lists every
// block with its checksum, so the journal's files hold nothing but records, and a restart need not read them.
//
//   mark:   u8 format · u32 id · u53 floor · u53 undo floor · u53 log time · u53 change budget · u53 undo budget ·
//           u53 start · u32 n · n × block · the bytes of the last block, if it is still open
//   block:  u32 length · u32 CRC · u32 undo bytes · u32 portable undo bytes · u32 undo count ·
//           u53 first index · u53 last index · u53 undo index · u53 undo time
import { DecodeError, Reader, Writer, type Index, type Millis } from '@coppice/protocol'
import type { Outline } from './outline.ts'
import type { Position } from './record.ts'
import type { Gap } from './values/packing.ts'

const FORMAT = 1

/** Consecutive whole records: the unit in which a journal is written, checked, cached and dropped. */
export interface Block {
  readonly at: Position
  /** The block's size in bytes, which grows until the next block begins. */
  length: number
  /** Valid once the block has been handed to the disk. */
  crc: number
  readonly firstIndex: Index
  lastIndex: Index
  /** The size of its undo parts, here and in the portable format. */
  undoBytes: number
  portableUndoBytes: number
  /** The index and the time of the newest undo part in this block or an earlier one, or 0. */
  undoIndex: Index
  undoTime: Millis
  /** The number of undo parts in this block that belong to the entry `undoIndex`. */
  undoCount: number
  /** Undefined while the block is only on the disk. The buffer may be longer than the block. */
  bytes: Uint8Array | undefined
  /**
   * The values that are in the value files, until a new block leaves memory. `bytes` lack those that are also `holes`,
   * which are previous values: an overwrite does not wait for the disk.
   */
  stored?: { readonly gaps: Gap[]; readonly holes: Gap[] } | undefined
  /**
   * Set if the block's own bytes are intact, but no server has supplied some of its values (V7). It is loaded with `holes`
   * for them, which may then be new values too.
   */
  lacksValues?: boolean
  /**
   * Set if the block's own bytes are damaged, and no server has supplied it. It is kept until a reader needs it (H1). It
   * also has `lacksValues` then, because it is neither repaired again nor offered to a new member.
   */
  isLost?: boolean
  /** Set while a search of the history has the block in memory without its values. */
  outline?: Outline | undefined
  /** See summary.ts. A block that another replica or an earlier release has written gets it when it is first read. */
  summary?: Uint8Array | undefined
  /** See filter.ts. */
  filter?: Int32Array | undefined
}

/** A journal as it was at one moment. */
export interface JournalMark {
  /** Names the journal's files. */
  readonly id: number
  readonly floor: Index
  readonly undoFloor: Index
  readonly elapsedMs: Millis
  /** How much of the changes and of the undo parts a portable snapshot holds, in bytes. */
  readonly changeBudget: number
  readonly undoBudget: number
  /** The position of the first block, or the end if there is none. */
  readonly start: Position
  readonly blocks: readonly Block[]
  /** The last of `blocks`, if it still accepted records. Its bytes are in the mark, and not in the files. */
  readonly open: Block | undefined
}

/** Returns the position up to which the journal's files must be intact. */
export function storedEnd({ start, blocks, open }: JournalMark): Position {
  const last = blocks.at(-1)
  return open?.at ?? (last === undefined ? start : last.at + last.length)
}

/** Returns the mark without the blocks that begin below `start`. The open block always remains. */
export function markFrom(mark: JournalMark, start: Position): JournalMark {
  const blocks = mark.blocks.filter((block) => block.at >= start || block === mark.open)
  const dropped = mark.blocks[mark.blocks.length - blocks.length - 1]
  if (dropped === undefined) return mark
  return {
    ...mark,
    floor: Math.max(mark.floor, dropped.lastIndex + 1),
    undoFloor: Math.max(mark.undoFloor, dropped.undoIndex + 1),
    start: dropped.at + dropped.length,
    blocks,
  }
}

export function encodeMark(mark: JournalMark): Uint8Array {
  const { blocks, open } = mark
  const w = new Writer(64 + 52 * blocks.length + (open?.length ?? 0))
  w.u8(FORMAT)
  w.u32(mark.id)
  for (const n of [mark.floor, mark.undoFloor, mark.elapsedMs, mark.changeBudget, mark.undoBudget, mark.start]) w.u53(n)
  w.u32(blocks.length)
  for (const block of blocks) {
    for (const n of [block.length, block.crc, block.undoBytes, block.portableUndoBytes, block.undoCount]) w.u32(n)
    for (const n of [block.firstIndex, block.lastIndex, block.undoIndex, block.undoTime]) w.u53(n)
  }
  if (open !== undefined) w.rawRange(open.bytes!, 0, open.length)
  return w.view()
}

/** The open block refers to `bytes`. Throws a DecodeError if the mark is malformed. */
export function decodeMark(bytes: Uint8Array): JournalMark {
  const r = new Reader(bytes)
  const format = r.u8()
  if (format !== FORMAT) throw new DecodeError(`journal format ${format} is not known`)
  const head = {
    id: r.u32(),
    floor: r.u53(),
    undoFloor: r.u53(),
    elapsedMs: r.u53(),
    changeBudget: r.u53(),
    undoBudget: r.u53(),
    start: r.u53(),
  }
  const blocks: Block[] = []
  for (let left = r.u32(), at = head.start; left > 0; left--) {
    const [length, crc, undoBytes, portableUndoBytes, undoCount] = [r.u32(), r.u32(), r.u32(), r.u32(), r.u32()]
    const [firstIndex, lastIndex, undoIndex, undoTime] = [r.u53(), r.u53(), r.u53(), r.u53()]
    blocks.push({
      at,
      length,
      crc,
      firstIndex,
      lastIndex,
      undoBytes,
      portableUndoBytes,
      undoIndex,
      undoTime,
      undoCount,
      bytes: undefined,
      stored: undefined,
      summary: undefined,
      filter: undefined,
    })
    at += length
  }
  if (r.at === r.end) return { ...head, blocks, open: undefined }
  const open = blocks.at(-1)
  if (open?.length !== r.end - r.at) throw new DecodeError('the open block of a journal has the wrong length')
  open.bytes = r.rest()
  return { ...head, blocks, open }
}

/** Ends the loss of a block that is intact again, or whose repair is about to be repeated. */
export function clearLoss(block: Block): void {
  if (block.isLost !== true) return
  block.isLost = false
  block.lacksValues = false
}
