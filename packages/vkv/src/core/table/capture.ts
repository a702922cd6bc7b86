// Captures a consistent image of the tables in pieces, and loads it (PROTOCOL 5, 7: getState is chunked and stays
// consistent while entries are applied).
//
// The capture walks through the records (table-walk.ts) and copies a record aside if it is about to change before the
// walk reaches it. Nothing is copied up front, and memory grows only by the records overwritten ahead of the walk. A
// deleted record is not copied but freed later, so that deleting needs no memory. A value that is in the value files is
// left out of its entry, and named in the piece's gaps.
//
//   piece:  (entry | header | u8 254) …      the header comes first; 254 pads a piece that would be empty
//   entry:  u8 table · u53 version · u16 n · key · u32 n · value
//   header: u8 255 · u8 format · u53 lastIndex · u53 elapsed · u53 bytes of idempotency keys · tables × (u53 count · u53 lastDelete)
import {
  DecodeError,
  Reader,
  readU32,
  readU53,
  Writer,
  writeU32,
  writeU53,
  type Index,
  type Millis,
} from '@coppice/protocol'
import type { Gap, StateCapture, StateLoader, ValueRef, ValueTable } from '@coppice/replica'
import { CopyOnWriteBuffer } from './copy-on-write-buffer.ts'
import { MAX_WORDWISE_BYTES } from './slab.ts'
import type { Table } from './table.ts'
import { TableWalk } from './table-walk.ts'

const HEADER = 255
const NOTHING = 254
/** The offset of the key in an entry. */
const KEY_AT = 11
/** The sizes of the header's parts. */
const MARKS_BYTES = 24
const TABLE_HEAD_BYTES = 16
/** A gap counts for this fraction of its length in the size of a piece. It costs nothing until the piece is sent. */
const GAP_WEIGHT = 1 / 4
const NO_GAPS: readonly Gap[] = []
/** The snapshot formats for the tables of vkv/3 and of vkv/4. */
export const FIRST_FORMAT = 2
export const MERGING_FORMAT = 3
/** The format of the tables of vkv/7. */
export const ETCD_FORMAT = 4
/** The format of the tables of vkv/13. */
export const QUEUES_FORMAT = 5

export interface MachineMarks {
  /** The index of the last applied operation. */
  readonly lastIndex: Index
  readonly elapsedMs: Millis
  /** The total size of idempotency keys and their stored replies, in bytes. */
  readonly onceBytes: number
}

export class TableCapture implements StateCapture {
  gaps: Gap[] = []
  #gapBytes = 0
  /** Like `#preserved`, for values in the value files: entry without its value · u53 address · u32 CRC · u32 size. */
  readonly #preservedReferences = new Writer(0)
  readonly #tables: readonly Table[]
  readonly #walk: TableWalk
  /** The deleted records that have yet to be written and freed, each as u8 table · u32 handle. */
  readonly #removed = new Writer(0)
  #header: Uint8Array | undefined
  /** Copies of records from before they changed. */
  #preserved = new CopyOnWriteBuffer()
  /** The piece that was returned last. */
  readonly #out = new Writer(0)
  /** A view of `#viewed`, the buffer of `#out` when the view was made. */
  #view = new DataView(this.#out.buffer.buffer)
  #viewed = this.#out.buffer
  #released = false

  constructor(tables: readonly Table[], marks: MachineMarks, format = FIRST_FORMAT) {
    const w = new Writer()
    w.u8(HEADER)
    w.u8(format)
    w.u53(marks.lastIndex)
    w.u53(marks.elapsedMs)
    w.u53(marks.onceBytes)
    for (const table of tables) {
      w.u53(table.count)
      w.u53(table.lastDelete)
    }
    this.#header = w.take()
    this.#tables = tables
    this.#walk = new TableWalk(tables, marks.lastIndex, (number, table, handle) => {
      if (!table.keepRemoved()) return this.#preserve(number, table, handle)
      this.#removed.u8(number)
      this.#removed.u32(handle)
    })
  }

  next(maxBytes: number): Uint8Array | undefined {
    if (this.#released) return undefined
    const out = this.#out
    const isFull = (): boolean => out.length + GAP_WEIGHT * this.#gapBytes >= maxBytes
    out.reset()
    this.gaps = []
    this.#gapBytes = 0
    if (this.#header !== undefined) {
      out.raw(this.#header)
      this.#header = undefined
    }
    this.#preserved.giveTo(out, maxBytes)
    while (this.#preservedReferences.length > 0 && !isFull()) this.#writePreservedReference()
    while (this.#removed.length > 0 && !isFull()) this.#freeRemoved(true)
    if (!isFull()) this.#walk.go(isFull, (number, table, handle) => this.#write(number, table, handle))
    if (out.length > 0) return out.view()
    if (!this.#walk.isOver) return NOTHING_PIECE
    this.release()
    return undefined
  }

  release(): void {
    if (this.#released) return
    this.#released = true
    this.#walk.release()
    this.#preserved = new CopyOnWriteBuffer()
    while (this.#removed.length > 0) this.#freeRemoved(false)
  }

  #preserve(number: number, table: Table, handle: number): void {
    const stored = table.referenceOf(handle)
    if (stored === undefined) return writeEntry(this.#preserved.out, number, table, handle)
    const out = this.#preservedReferences
    const start = out.length
    writeHead(out, number, table, handle)
    out.u53(stored.address)
    out.u32(stored.crc)
    out.u32(out.length - start)
  }

  #writePreservedReference(): void {
    const from = this.#preservedReferences
    const { buffer: b, length: end } = from
    const headEnd = end - 16
    from.length = end - 4 - readU32(b, end - 4)
    this.#out.rawRange(b, from.length, headEnd)
    this.#leaveGap({ length: readU32(b, headEnd - 4), address: readU53(b, headEnd), crc: readU32(b, headEnd + 8) })
  }

  #leaveGap({ address, length, crc }: ValueRef): void {
    this.gaps.push({ at: this.#out.length + this.#gapBytes, address, length, crc })
    this.#gapBytes += length
  }

  /** Adds an entry to the piece, with a fast path for small records. */
  #write(number: number, table: Table, handle: number): void {
    const out = this.#out
    const stored = table.referenceOf(handle)
    if (stored !== undefined) {
      writeHead(out, number, table, handle)
      return this.#leaveGap(stored)
    }
    const keyLength = table.keyLengthOf(handle)
    const valueLength = table.valueLengthOf(handle)
    if (keyLength + valueLength > MAX_WORDWISE_BYTES) return writeEntry(out, number, table, handle)
    const at = out.grow(KEY_AT + keyLength + 4 + valueLength + 3)
    out.length -= 3
    const { buffer } = out
    if (buffer !== this.#viewed) this.#view = new DataView((this.#viewed = buffer).buffer)
    buffer[at] = number
    writeU53(buffer, at + 1, table.versionOf(handle))
    this.#view.setUint16(at + KEY_AT - 2, keyLength, true)
    // The first copy puts the value in its place. The key and the value's length then overwrite what precedes it.
    table.copyWords(handle, keyLength + valueLength, this.#view, at + KEY_AT + 4)
    table.copyWords(handle, keyLength, this.#view, at + KEY_AT)
    writeU32(buffer, at + KEY_AT + keyLength, valueLength)
  }

  /** Frees one deleted record, after adding it to the piece if it `isWritten`. */
  #freeRemoved(isWritten: boolean): void {
    const removed = this.#removed
    removed.length -= 5
    const number = removed.buffer[removed.length]!
    const table = this.#tables[number]!
    const handle = readU32(removed.buffer, removed.length + 1)
    if (isWritten) this.#write(number, table, handle)
    table.freeRemoved(handle)
  }
}

const NOTHING_PIECE = new Uint8Array([NOTHING])

function writeEntry(out: Writer, number: number, table: Table, handle: number): void {
  writeHead(out, number, table, handle)
  table.writeValue(handle, out)
}

function writeHead(out: Writer, number: number, table: Table, handle: number): void {
  const keyLength = table.keyLengthOf(handle)
  out.u8(number)
  out.u53(table.versionOf(handle))
  out.u8(keyLength)
  out.u8(keyLength >>> 8)
  table.writeKey(handle, out)
  out.u32(table.valueLengthOf(handle))
}

/** Returns the places of the values of at least `minBytes` in a piece that has no gaps, for the tables of these numbers. */
export function locateValues(
  piece: Uint8Array,
  minBytes: number,
  numbers: readonly number[],
  tablesIn: (format: number) => number,
): ReturnType<ValueTable['locate']> {
  const places = []
  for (const r = new Reader(piece); r.at < r.end;) {
    const number = r.u8()
    if (number === HEADER) r.skip(MARKS_BYTES + TABLE_HEAD_BYTES * tablesIn(r.u8()))
    else if (number !== NOTHING) {
      const version = r.u53()
      const keyStart = r.skip(r.u8() | (r.u8() << 8))
      const keyEnd = r.at
      const length = r.u32()
      const at = r.skip(length)
      if (length >= minBytes && numbers.includes(number))
        places.push({ at, length, version, key: piece.subarray(keyStart, keyEnd) })
    }
  }
  return places
}

/** Recreates the rows that a snapshot lacks in one table, from the loaded state. */
interface Completion {
  readonly table: Table
  run(): void
}

export class TableLoader implements StateLoader {
  readonly #tables: readonly Table[]
  readonly #format: number
  readonly #onFinish: (marks: MachineMarks, lastChange: Index) => void
  readonly #completion: Completion | undefined
  #marks: MachineMarks | undefined
  readonly #counts: number[] = []
  /** The newest entry that wrote or deleted a record of the first table. */
  #lastChange: Index = 0

  /** `tables` must be empty and in the order in which they were captured. */
  constructor(
    tables: readonly Table[],
    onFinish: (marks: MachineMarks, lastChange: Index) => void,
    format = FIRST_FORMAT,
    completion?: Completion,
  ) {
    this.#completion = completion
    this.#tables = tables
    this.#format = format
    this.#onFinish = onFinish
  }

  add(piece: Uint8Array): void {
    this.addPacked(piece, NO_GAPS)
  }

  addPacked(piece: Uint8Array, gaps: readonly Gap[]): void {
    let passed = 0
    let gapBytes = 0
    const r = new Reader(piece)
    const view = new DataView(piece.buffer, piece.byteOffset, piece.length)
    while (r.at < r.end) {
      const number = r.u8()
      if (number === HEADER) {
        this.#readHeader(r)
        continue
      }
      if (number === NOTHING) continue
      const table = this.#tables[number]
      if (table === undefined) throw new DecodeError(`the stored state refers to the unknown table ${number}`)
      const version = r.u53()
      if (number === 0 && version > this.#lastChange) this.#lastChange = version
      const keyLength = r.u8() | (r.u8() << 8)
      const keyStart = r.skip(keyLength)
      const valueLength = r.u32()
      const stored = passed < gaps.length && gaps[passed]!.at === r.at + gapBytes ? gaps[passed++] : undefined
      if (stored !== undefined) gapBytes += valueLength
      const valueStart = r.skip(stored === undefined ? valueLength : 0)
      if (
        !table.load(version, piece, view, keyStart, keyStart + keyLength, valueStart, valueStart + valueLength, stored)
      )
        throw new DecodeError('the stored state has a duplicate key')
    }
    if (passed < gaps.length) throw new DecodeError('the stored state names a value that belongs to no key')
    for (const table of this.#tables) table.indexLoaded()
  }

  finish(): void {
    if (this.#marks === undefined) throw new DecodeError('the stored state has no header')
    const completion = this.#completion
    this.#checkCounts(completion?.table)
    this.#onFinish(this.#marks, Math.max(this.#lastChange, this.#tables[0]!.lastDelete))
    if (this.#tables.some((table, number) => table.count < this.#counts[number]!)) completion?.run()
    this.#checkCounts()
  }

  #checkCounts(except?: Table): void {
    this.#tables.forEach((table, number) => {
      const expected = this.#counts[number]!
      if (table !== except && table.count !== expected)
        throw new DecodeError(`the stored state has ${table.count} entries instead of ${expected}`)
    })
  }

  #readHeader(r: Reader): void {
    if (this.#marks !== undefined) throw new DecodeError('the stored state has two headers')
    const format = r.u8()
    if (format !== this.#format) throw new DecodeError(`state format ${format} is not known`)
    this.#marks = { lastIndex: r.u53(), elapsedMs: r.u53(), onceBytes: r.u53() }
    for (const table of this.#tables) {
      const count = r.u53()
      this.#counts.push(count)
      table.reserve(count)
      table.setDeletedFloor(r.u53())
    }
  }
}
