// Reads whole binary frames directly from a socket after the library ws has completed the handshake. At the first frame
// that is malformed or of any other kind, the reader passes that frame and all later bytes to ws, which implements the
// full protocol.
import { MAX_FRAME_BYTES, readU32 } from '@coppice/protocol'
import { joined } from '../../process/concat-bytes.ts'
import { uninitialized } from '../../process/node-bytes.ts'
import { giveBack, takeMemory } from './frame-memory.ts'
import { BINARY_WHOLE, LENGTH_16, LENGTH_64, MASK_BYTES, MASKED } from './frame-writer.ts'
import { applyMask } from './mask.ts'

/** Frames of this size or more are assembled in reused memory. */
const LARGE_BYTES = 16 * 1024
/** The library ws handles all the frames that it is given, so paced input is passed to it in pieces of this size. */
const PIECE_BYTES = 8 * 1024

export class FrameReader {
  readonly #masked: boolean
  readonly #onFrame: (frame: Uint8Array) => void
  readonly #toWs: (bytes: Uint8Array) => void
  /** A partially received frame: its buffer, and the number of bytes received. */
  #whole: Uint8Array | undefined
  #have = 0
  /** The masking key of the current frame. */
  #mask = 0
  /** The start of a frame header that was split between two reads. */
  #head: Uint8Array | undefined
  /** True once the reader has met a frame that it does not handle. All further bytes then go to the library ws. */
  #givenUp = false
  #ended = false

  /**
   * `masked` is whether the other end must mask its frames, which is the case if the other end dialed. `onFrame` gets
   * the payload of each frame; the payload is valid only during the call. `toWs` passes bytes to the library ws, which
   * may keep them.
   */
  constructor(masked: boolean, onFrame: (frame: Uint8Array) => void, toWs: (bytes: Uint8Array) => void) {
    this.#masked = masked
    this.#onFrame = onFrame
    this.#toWs = toWs
  }

  /** Whether the payload of a frame has begun to arrive and is not complete. */
  get isPartial(): boolean {
    return this.#whole !== undefined
  }

  /** Discards all further input. */
  end(): void {
    this.#ended = true
    this.#whole = this.#head = undefined
  }

  /**
   * Processes the bytes of one socket read, and unmasks them in place. The caller may overwrite the bytes after this method returns. `mayGoOn` is
   * asked between two frames. Returns the number of trailing bytes that were left unread because it said no.
   */
  push(read: Uint8Array, mayGoOn?: () => boolean): number {
    if (this.#givenUp) return this.#pass(read, 0, mayGoOn)
    let bytes = read
    let at = 0
    if (this.#head !== undefined) {
      bytes = joined(this.#head, read)
      this.#head = undefined
    }
    const end = bytes.length
    while (at < end && !this.#ended) {
      if (this.#whole !== undefined) at = this.#fill(this.#whole, bytes, at)
      else {
        const next = this.#frameAt(bytes, at)
        if (this.#givenUp) return this.#pass(bytes, at, mayGoOn)
        if (next === at) {
          this.#head = bytes.slice(at)
          return 0
        }
        at = next
      }
      if (at < end && this.#whole === undefined && mayGoOn?.() === false) return end - at
    }
    return 0
  }

  /**
   * Reads the frame at offset `at`, and returns the next offset to read. Returns `at` unchanged if the frame's header
   * is incomplete, or if the library ws must handle the frame.
   */
  #frameAt(bytes: Uint8Array, at: number): number {
    const left = bytes.length - at
    if (left < 2) return at
    const second = bytes[at + 1]!
    const short = second & ~MASKED
    if (bytes[at] !== BINARY_WHOLE || (second !== short) !== this.#masked) return this.#giveUp(at)
    let headBytes = 2
    let length = short
    if (short === LENGTH_16) {
      headBytes = 4
      if (left < headBytes) return at
      length = bytes[at + 2]! * 256 + bytes[at + 3]!
    } else if (short === LENGTH_64) {
      headBytes = 10
      if (left < headBytes) return at
      length = 0
      for (let i = at + 2; i < at + 10; i++) length = length * 256 + bytes[i]!
    }
    if (length > MAX_FRAME_BYTES) return this.#giveUp(at)
    if (this.#masked) {
      if (left < headBytes + MASK_BYTES) return at
      this.#mask = readU32(bytes, at + headBytes) | 0
      headBytes += MASK_BYTES
    }
    const start = at + headBytes
    if (length <= bytes.length - start) {
      applyMask(bytes, start, start + length, this.#mask)
      this.#onFrame(bytes.subarray(start, start + length))
      return start + length
    }
    this.#whole = length < LARGE_BYTES ? uninitialized(length) : takeMemory(length)
    this.#have = 0
    return start
  }

  #giveUp(at: number): number {
    this.#givenUp = true
    return at
  }

  #fill(whole: Uint8Array, bytes: Uint8Array, at: number): number {
    const n = Math.min(whole.length - this.#have, bytes.length - at)
    whole.set(n === bytes.length ? bytes : bytes.subarray(at, at + n), this.#have)
    this.#have += n
    if (this.#have === whole.length) {
      this.#whole = undefined
      applyMask(whole, 0, whole.length, this.#mask)
      this.#onFrame(whole)
      if (whole.length >= LARGE_BYTES) giveBack(whole)
    }
    return at + n
  }

  #pass(bytes: Uint8Array, from: number, mayGoOn: (() => boolean) | undefined): number {
    const step = mayGoOn === undefined ? bytes.length : PIECE_BYTES
    for (let at = from; at < bytes.length && !this.#ended; at += step) {
      if (at > from && mayGoOn?.() === false) return bytes.length - at
      this.#toWs(bytes.slice(at, at + step))
    }
    return 0
  }
}
