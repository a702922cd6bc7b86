// One log segment as an open file. It locates and reads records; log-writer.ts writes them.
import type { Index } from '@coppice/protocol'
import type { DiskFile } from '@coppice/runtime/server'
import { FRAME_BYTES, frameHeadAt, HEADER_BYTES, readTrailer, TRAILER_BYTES, type FrameHead } from './segment-format.ts'

/** The minimum distance between two file offsets in the segment's sparse index, in bytes. */
const MARK_EVERY_BYTES = 64 * 1024
/** The read size for scanning records. */
const WINDOW_BYTES = 512 * 1024
const NO_BYTES = new Uint8Array(0)
const ZEROS = new Uint8Array(WINDOW_BYTES)

export interface StoredFrame {
  /** The file offset of the header that precedes the record. */
  readonly at: number
  /** The offset at which the write that contained this frame began. */
  readonly group: number
  readonly marks: number
  /** The record's bytes, whose checksum has not been verified yet. The underlying buffer is never overwritten. */
  readonly record: Uint8Array
}

export class Segment {
  readonly number: number
  readonly path: string
  readonly tag: number
  /** Its writes are durable. */
  readonly file: DiskFile
  readonly inode: bigint
  /** The file's size. A record that is larger than a segment extends its file. */
  capacity: number
  /** The first index of the segment's first record, or 0 if it has none. */
  firstIndex: Index = 0
  /** Exclusive end of its records. */
  end: Index = 0
  /** The file offset at which the next record and its header will be written. */
  at = HEADER_BYTES
  /**
   * The file offset up to which an incomplete write has left data beyond the last valid record, or 0 if there is no
   * such data.
   */
  tornTo = 0
  /** The offset at which the write that contained the last record began. It is set when the segment is opened. */
  lastWriteAt = HEADER_BYTES
  /** A sparse index of records: index, offset, index, offset … */
  readonly #marks: number[] = []

  constructor(path: string, number: number, tag: number, file: DiskFile) {
    this.path = path
    this.number = number
    this.tag = tag
    this.file = file
    const { inode, size } = file.stat()
    this.inode = inode
    this.capacity = size
  }

  get empty(): boolean {
    return this.firstIndex === 0
  }

  get bytes(): number {
    return this.at - HEADER_BYTES
  }

  /** The commit index after the last record, or 0 if there is none. */
  readCommitIndex(): Index {
    return readTrailer(this.#read(this.at, TRAILER_BYTES), this.tag)
  }

  /** Registers a record that is stored at file offset `at`, directly after the previous record. */
  added(at: number, firstIndex: Index, entries: number, length: number): void {
    if (this.empty) this.firstIndex = firstIndex
    const marks = this.#marks
    if (marks.length === 0 || at - marks[marks.length - 1]! >= MARK_EVERY_BYTES) marks.push(firstIndex, at)
    this.end = firstIndex + entries
    this.at = at + FRAME_BYTES + length
    if (this.at > this.capacity) this.capacity = this.at
  }

  /** Returns the offset of a record at or before the one that contains `index`. */
  placeBefore(index: Index): { readonly at: number; readonly firstIndex: Index } {
    const marks = this.#marks
    let low = 0
    let high = marks.length >> 1
    while (high - low > 1) {
      const middle = (low + high) >> 1
      if (marks[2 * middle]! <= index) low = middle
      else high = middle
    }
    return { firstIndex: marks[2 * low] ?? this.firstIndex, at: marks[2 * low + 1] ?? HEADER_BYTES }
  }

  /**
   * Yields the frames (records with their headers), starting at file offset `at`. Stops at the first frame whose header
   * is invalid or was left by an earlier use of the file.
   */
  *frames(at = HEADER_BYTES, until = this.at): Generator<StoredFrame, void, void> {
    let window: Uint8Array = NO_BYTES
    let windowAt = at
    const need = (from: number, bytes: number): Uint8Array => {
      if (from < windowAt || from + bytes > windowAt + window.length) {
        window = this.#read(from, Math.max(bytes, Math.min(WINDOW_BYTES, until - from)))
        windowAt = from
      }
      return window
    }
    while (at + FRAME_BYTES <= until) {
      const head = frameHeadAt(need(at, FRAME_BYTES), at - windowAt, this.tag)
      if (head === undefined || at + FRAME_BYTES + head.length > until) return
      const bytes = need(at, FRAME_BYTES + head.length)
      const from = at - windowAt + FRAME_BYTES
      if (from + head.length > bytes.length) return
      yield { at, group: head.group, marks: head.marks, record: bytes.subarray(from, from + head.length) }
      at += FRAME_BYTES + head.length
    }
  }

  /**
   * Searches the rest of the file, byte by byte from offset `at`, and yields every valid frame head (the header that
   * precedes a record) that carries this segment's tag.
   */
  *headsBehind(at: number): Generator<FrameHead & { readonly end: number }, void, void> {
    const bytes = this.#read(at, this.capacity - at)
    const tag = Buffer.from([this.tag & 0xff, (this.tag >>> 8) & 0xff, (this.tag >>> 16) & 0xff, this.tag >>> 24])
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    for (let i = buffer.indexOf(tag); i >= 0; i = buffer.indexOf(tag, i + 1)) {
      const head = frameHeadAt(bytes, i, this.tag)
      if (head !== undefined) yield { ...head, end: at + i + FRAME_BYTES }
    }
  }

  /**
   * Durably erases the remains of an incomplete write, so that they can never be mistaken for a record, whatever is
   * written here later.
   */
  cutTorn(): void {
    for (let at = this.at; at < this.tornTo; at += ZEROS.length)
      this.file.writeSync([ZEROS.subarray(0, this.tornTo - at)], at)
    this.tornTo = 0
  }

  /**
   * Repeats the segment's last write, durably. If that write failed, its records may be readable from the page cache
   * although they are not on the disk. All earlier records were already durable.
   */
  writeLastAgain(): void {
    const bytes = this.#read(this.lastWriteAt, this.at - this.lastWriteAt)
    const n = this.file.writeSync([bytes], this.lastWriteAt)
    if (n < bytes.length) throw new Error(`only ${n} of ${bytes.length} bytes of ${this.path} could be rewritten`)
  }

  /** Reads at most `length` bytes at `at`. */
  #read(at: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length)
    const n = this.file.readSync(bytes, 0, length, at)
    return n === length ? bytes : bytes.subarray(0, n)
  }

  close(): void {
    this.file.closeSync()
  }
}
