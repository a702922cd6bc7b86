// Parses what a client sends: the preface, and frames with the syntax of RFC 9113, section 6. It joins and decodes
// header blocks. It knows nothing of the state of streams.
import { Writer } from '@coppice/protocol'
import { ConnectionError, ErrorCode, Flag, FRAME_HEADER_BYTES, FrameSplitter, FrameType } from './frames.ts'
import { MAX_U31, PREFACE, readU32 } from './frames.ts'
import { HeaderDecoder, type Field } from './hpack.ts'
import { MAX_CONTINUATION_FRAMES, MAX_SETTINGS_PER_FRAME } from './limits.ts'

/** Receives well-formed frames. Each method may throw a ConnectionError. */
export interface FrameHandler {
  readonly maxHeaderBlockBytes: number
  /** `frameBytes` includes the padding, which counts for flow control. */
  onData(id: number, bytes: Uint8Array, frameBytes: number, endStream: boolean): void
  onHeaders(id: number, fields: readonly Field[], endStream: boolean): void
  /** Called for a header block above `maxHeaderBlockBytes`, before the connection fails. */
  onOversizedBlock(id: number, endStream: boolean): void
  onReset(id: number): void
  onSettings(entries: readonly (readonly [id: number, value: number])[]): void
  onPing(isAck: boolean, high: number, low: number): void
  onGoAway(): void
  onWindowUpdate(id: number, increment: number): void
  /** Called for a frame that has no effect on this server. */
  onIgnored(): void
}

/** A header block whose CONTINUATION frames are still arriving. */
interface OpenBlock {
  readonly id: number
  readonly endStream: boolean
  readonly bytes: Writer
  continuations: number
}

export class FrameParser {
  readonly #handler: FrameHandler
  readonly #splitter = new FrameSplitter()
  readonly #decoder = new HeaderDecoder()
  #prefaceBytes = 0
  #hasSettings = false
  #block: OpenBlock | undefined

  constructor(handler: FrameHandler) {
    this.#handler = handler
  }

  /** Throws a ConnectionError on malformed input. The parser must not be used after that. */
  push(chunk: Uint8Array): void {
    let at = 0
    for (; this.#prefaceBytes < PREFACE.length && at < chunk.length; at++)
      if (chunk[at] !== PREFACE[this.#prefaceBytes++]) throw protocolError('the connection preface is invalid')
    this.#splitter.push(chunk, at, this.#onFrame)
  }

  readonly #onFrame = (b: Uint8Array, at: number, end: number): void => {
    const handler = this.#handler
    const type = b[at + 3]!
    const flags = b[at + 4]!
    const id = readU32(b, at + 5) & MAX_U31
    const start = at + FRAME_HEADER_BYTES
    const length = end - start
    if (this.#block !== undefined || type === FrameType.CONTINUATION)
      return this.#onContinuation(type, flags, id, b.subarray(start, end))
    if (!this.#hasSettings && (type !== FrameType.SETTINGS || (flags & Flag.ACK) !== 0))
      throw protocolError('the first frame must be SETTINGS')
    switch (type) {
      case FrameType.DATA: {
        expectFrame('DATA', id !== 0, true)
        const first = start + ((flags & Flag.PADDED) === 0 ? 0 : 1)
        const bytes = b.subarray(first, endOfContent(b, flags, start, first, end))
        return handler.onData(id, bytes, length, (flags & Flag.END_STREAM) !== 0)
      }
      case FrameType.HEADERS:
        expectFrame('HEADERS', id !== 0, true)
        return this.#onHeaders(flags, id, b, start, end)
      case FrameType.PRIORITY:
        expectFrame('PRIORITY', id !== 0, length === 5)
        return handler.onIgnored()
      case FrameType.RST_STREAM:
        expectFrame('RST_STREAM', id !== 0, length === 4)
        return handler.onReset(id)
      case FrameType.SETTINGS:
        expectFrame('SETTINGS', id === 0, (flags & Flag.ACK) === 0 ? length % 6 === 0 : length === 0)
        return (flags & Flag.ACK) === 0 ? this.#onSettings(b, start, end) : handler.onIgnored()
      case FrameType.PUSH_PROMISE:
        throw protocolError('a client cannot push')
      case FrameType.PING:
        expectFrame('PING', id === 0, length === 8)
        return handler.onPing((flags & Flag.ACK) !== 0, readU32(b, start), readU32(b, start + 4))
      case FrameType.GOAWAY:
        expectFrame('GOAWAY', id === 0, length >= 8)
        return handler.onGoAway()
      case FrameType.WINDOW_UPDATE:
        expectFrame('WINDOW_UPDATE', true, length === 4)
        return handler.onWindowUpdate(id, readU32(b, start) & MAX_U31)
      default:
        return handler.onIgnored()
    }
  }

  #onHeaders(flags: number, id: number, b: Uint8Array, start: number, end: number): void {
    const first = start + ((flags & Flag.PADDED) === 0 ? 0 : 1) + ((flags & Flag.PRIORITY) === 0 ? 0 : 5)
    const last = endOfContent(b, flags, start, first, end)
    const endStream = (flags & Flag.END_STREAM) !== 0
    if ((flags & Flag.END_HEADERS) !== 0)
      return this.#handler.onHeaders(id, this.#decoder.decode(b, first, last), endStream)
    this.#block = { id, endStream, bytes: new Writer(), continuations: 0 }
    this.#block.bytes.rawRange(b, first, last)
  }

  #onContinuation(type: number, flags: number, id: number, fragment: Uint8Array): void {
    const block = this.#block
    if (block === undefined) throw protocolError('a CONTINUATION frame follows no open header block')
    if (type !== FrameType.CONTINUATION || id !== block.id) throw protocolError('a header block was interrupted')
    const { bytes, endStream } = block
    if (++block.continuations > MAX_CONTINUATION_FRAMES)
      throw excessive(`a header block has more than ${MAX_CONTINUATION_FRAMES} CONTINUATION frames`)
    if (bytes.length + fragment.length > this.#handler.maxHeaderBlockBytes) {
      this.#handler.onOversizedBlock(id, endStream)
      throw excessive(`a header block has more than ${this.#handler.maxHeaderBlockBytes} bytes`)
    }
    bytes.raw(fragment)
    if ((flags & Flag.END_HEADERS) === 0) return
    this.#block = undefined
    this.#handler.onHeaders(id, this.#decoder.decode(bytes.buffer, 0, bytes.length), endStream)
  }

  #onSettings(b: Uint8Array, start: number, end: number): void {
    if (end - start > 6 * MAX_SETTINGS_PER_FRAME)
      throw excessive(`a SETTINGS frame has more than ${MAX_SETTINGS_PER_FRAME} entries`)
    const entries: [number, number][] = []
    for (let at = start; at < end; at += 6) entries.push([(b[at]! << 8) | b[at + 1]!, readU32(b, at + 2)])
    this.#hasSettings = true
    this.#handler.onSettings(entries)
  }
}

/** Returns where the padding begins. The payload is b[start, end), and its content begins at `first`. */
function endOfContent(b: Uint8Array, flags: number, start: number, first: number, end: number): number {
  if (first > end) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, 'a frame is too short for its flags')
  const last = (flags & Flag.PADDED) === 0 ? end : end - b[start]!
  if (last < first) throw protocolError('the padding is longer than its frame')
  return last
}

function expectFrame(name: string, isOnRightStream: boolean, hasRightLength: boolean): void {
  if (!isOnRightStream) throw protocolError(`a ${name} frame has an invalid stream ID`)
  if (!hasRightLength) throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, `a ${name} frame has an invalid length`)
}

export function protocolError(reason: string): ConnectionError {
  return new ConnectionError(ErrorCode.PROTOCOL_ERROR, reason)
}

export function excessive(reason: string): ConnectionError {
  return new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, reason)
}
