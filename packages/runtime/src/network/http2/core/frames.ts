// The frame layout and the constants of HTTP/2 (RFC 9113, sections 4, 6 and 7).
import type { Writer } from '@coppice/protocol'

export const PREFACE = Uint8Array.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', (letter) => letter.charCodeAt(0))

export const FRAME_HEADER_BYTES = 9
/** The largest payload that every peer accepts. This server neither sends nor accepts a larger one. */
export const MAX_FRAME_BYTES = 16_384
export const DEFAULT_WINDOW_BYTES = 65_535
/** The largest stream ID, and also the largest flow-control window. */
export const MAX_U31 = 0x7fff_ffff

export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

export const Flag = { END_STREAM: 0x1, ACK: 0x1, END_HEADERS: 0x4, PADDED: 0x8, PRIORITY: 0x20 } as const

export const Setting = {
  HEADER_TABLE_SIZE: 1,
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
} as const

export const ErrorCode = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  SETTINGS_TIMEOUT: 4,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const

/** A fault of the peer that ends the connection. The message is sent to the peer in the GOAWAY frame. */
export class ConnectionError extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

export function readU32(b: Uint8Array, at: number): number {
  return ((b[at]! << 24) | (b[at + 1]! << 16) | (b[at + 2]! << 8) | b[at + 3]!) >>> 0
}

export function writeU32(out: Writer, value: number): void {
  const at = out.grow(4)
  const b = out.buffer
  b[at] = value >>> 24
  b[at + 1] = value >>> 16
  b[at + 2] = value >>> 8
  b[at + 3] = value
}

export function writeFrameHeader(out: Writer, type: number, flags: number, streamId: number, length: number): void {
  writeU32(out, (length << 8) | type)
  out.u8(flags)
  writeU32(out, streamId)
}

/** Cuts the received bytes into frames. */
export class FrameSplitter {
  /** The beginning of a frame whose rest has not arrived. It is a copy, so that it keeps no larger chunk in memory. */
  #partial: Uint8Array | undefined
  #partialLength = 0

  /** Calls `onFrame` for each complete frame, which starts at `b[at]`. Throws if a frame is too large. */
  push(chunk: Uint8Array, start: number, onFrame: (b: Uint8Array, at: number, end: number) => void): void {
    for (let at = start; at < chunk.length;) {
      const available = chunk.length - at
      if (this.#partial === undefined && available >= 3) {
        const size = sizeOfFrame(chunk, at)
        if (size <= available) {
          onFrame(chunk, at, (at += size))
          continue
        }
        this.#partial = new Uint8Array(size)
      }
      // Until the three bytes of the length have arrived, the buffer holds only those.
      const partial = (this.#partial ??= new Uint8Array(3))
      const taken = Math.min(available, partial.length - this.#partialLength)
      partial.set(chunk.subarray(at, (at += taken)), this.#partialLength)
      this.#partialLength += taken
      if (this.#partialLength < partial.length) return
      if (partial.length === 3) (this.#partial = new Uint8Array(sizeOfFrame(partial, 0))).set(partial)
      else {
        this.#partial = undefined
        this.#partialLength = 0
        onFrame(partial, 0, partial.length)
      }
    }
  }
}

function sizeOfFrame(b: Uint8Array, at: number): number {
  const length = (b[at]! << 16) | (b[at + 1]! << 8) | b[at + 2]!
  if (length <= MAX_FRAME_BYTES) return FRAME_HEADER_BYTES + length
  throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, `a frame of ${length} bytes exceeds ${MAX_FRAME_BYTES} bytes`)
}
