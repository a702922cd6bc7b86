// The binary encoding. Integers are little-endian, and a 53-bit integer takes two 32-bit words. A byte string is
// prefixed by its length as a u32. Malformed input throws DecodeError, and the connection on which the input arrived is
// closed.
import { MAX_MESSAGE_BYTES } from '../cluster/limits.ts'

/** Thrown for malformed bytes. The peer that sent them is disconnected. */
export class DecodeError extends Error {
  override readonly name = 'DecodeError'
}

const TWO_32 = 0x1_0000_0000
/** A shared empty byte array. */
export const EMPTY_BYTES = new Uint8Array(0)

/** Reads an unsigned 32-bit integer at offset `at`. Throws DecodeError if the integer extends beyond the end of `b`. */
export function readU32(b: Uint8Array, at: number): number {
  if (at + 4 > b.length) throw new DecodeError('the data ends in the middle of a 32-bit integer')
  return (b[at]! | (b[at + 1]! << 8) | (b[at + 2]! << 16) | (b[at + 3]! << 24)) >>> 0
}

/** Writes four bytes at `at`, without a bounds check. */
export function writeU32(b: Uint8Array, at: number, value: number): void {
  b[at] = value
  b[at + 1] = value >>> 8
  b[at + 2] = value >>> 16
  b[at + 3] = value >>> 24
}

/** Reads an integer below 2^53 from eight bytes. */
export function readU53(b: Uint8Array, at: number): number {
  if (at + 8 > b.length) throw new DecodeError('the data ends in the middle of a 64-bit integer')
  const high = (b[at + 4]! | (b[at + 5]! << 8) | (b[at + 6]! << 16) | (b[at + 7]! << 24)) >>> 0
  if (high > 0x1f_ffff) throw new DecodeError('an integer in the data is above the limit of 2^53')
  const low = (b[at]! | (b[at + 1]! << 8) | (b[at + 2]! << 16) | (b[at + 3]! << 24)) >>> 0
  // To V8, the sum is a float even if it is small. Storing it changes the layout of an object, and discards compiled code.
  return high === 0 ? low : high * TWO_32 + low
}

/** Writes an integer below 2^53 into eight bytes at `at`, without a bounds check. */
export function writeU53(b: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / TWO_32)
  for (let i = 0; i < 4; i++) {
    b[at + i] = value >>> (8 * i)
    b[at + 4 + i] = high >>> (8 * i)
  }
}

/** Below this length in bytes, copying in a loop is cheaper than creating a view and making a native call. */
const SHORT = 48

/** Copies the bytes [start, end) of the array `from` into the array `to`, starting at offset `at`. */
export function copyRange(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  if (end - start < SHORT) for (let i = start; i < end; i++) to[at++] = from[i]!
  else to.set(start === 0 && end === from.length ? from : from.subarray(start, end), at)
}

/** A growing output buffer that its owner reuses. `take` returns a copy; `view` is valid until the next write. */
export class Writer {
  buffer: Uint8Array
  length = 0
  /** `room` is the initial capacity, or the first buffer. */
  constructor(room: number | Uint8Array = 256) {
    this.buffer = typeof room === 'number' ? new Uint8Array(room) : room
  }
  reset(): void {
    this.length = 0
  }
  /** Appends `more` bytes for the caller to fill, and returns their offset. */
  grow(more: number): number {
    const at = this.length
    const need = at + more
    if (need > this.buffer.length) {
      // The few bytes that follow a large value must not cause another copy of it.
      const bigger = new Uint8Array(Math.max(need + 64, this.buffer.length * 2))
      bigger.set(this.buffer.subarray(0, at))
      this.buffer = bigger
    }
    this.length = need
    return at
  }
  u8(value: number): void {
    // Call `grow` before reading `this.buffer`, because `grow` may replace the buffer.
    const at = this.grow(1)
    this.buffer[at] = value
  }
  u32(value: number): void {
    const at = this.grow(4)
    writeU32(this.buffer, at, value)
  }
  u53(value: number): void {
    const at = this.grow(8)
    writeU53(this.buffer, at, value)
  }
  raw(bytes: Uint8Array): void {
    const at = this.grow(bytes.length)
    this.buffer.set(bytes, at)
  }
  rawRange(bytes: Uint8Array, start: number, end: number): void {
    const at = this.grow(end - start)
    copyRange(bytes, start, end, this.buffer, at)
  }
  /** Writes a byte string: its length as a u32, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.u32(bytes.length)
    this.raw(bytes)
  }
  view(): Uint8Array {
    return this.buffer.subarray(0, this.length)
  }
  take(): Uint8Array {
    return this.buffer.slice(0, this.length)
  }
  /** Returns the written bytes without copying them. Later writes go to a new buffer of `capacity` bytes. */
  giveAway(capacity: number): Uint8Array {
    const bytes = this.view()
    this.buffer = new Uint8Array(capacity)
    this.length = 0
    return bytes
  }
}

/** A cursor that reads received bytes without copying them. */
export class Reader {
  readonly buffer: Uint8Array
  at: number
  readonly end: number
  constructor(buffer: Uint8Array, at = 0, end = buffer.length) {
    this.buffer = buffer
    this.at = at
    this.end = end
  }
  /** Skips `n` bytes and returns their offset. */
  skip(n: number): number {
    const at = this.at
    if (n < 0 || n > MAX_MESSAGE_BYTES || at + n > this.end)
      throw new DecodeError(`the data is truncated: cannot read ${n} more bytes`)
    this.at = at + n
    return at
  }
  u8(): number {
    return this.buffer[this.skip(1)]!
  }
  u32(): number {
    return readU32(this.buffer, this.skip(4))
  }
  u53(): number {
    return readU53(this.buffer, this.skip(8))
  }
  /** A view of the next byte string. */
  bytes(): Uint8Array {
    const n = this.u32()
    const at = this.skip(n)
    return this.buffer.subarray(at, at + n)
  }
  /** Returns a view of all remaining bytes. */
  rest(): Uint8Array {
    const at = this.at
    this.at = this.end
    return this.buffer.subarray(at, this.end)
  }
  /** Throws unless all bytes have been read, because a message with unknown trailing bytes is malformed. */
  finish(): void {
    if (this.at !== this.end) throw new DecodeError(`${this.end - this.at} unexpected trailing bytes`)
  }
}
