// The sending side of a connection. Control frames go first. Streams then take turns, one frame each, within the
// peer's flow-control windows, so that a large response delays a small one by at most a frame.
import { Writer } from '@coppice/protocol'
import { DEFAULT_WINDOW_BYTES, Flag, FrameType, MAX_FRAME_BYTES, writeFrameHeader, writeU32 } from './frames.ts'
import { EMPTY_TABLE } from './hpack.ts'
import type { Stream } from './stream.ts'

const CONTROL_BUFFER_BYTES = 64
/** The last block of a response that ends with an empty DATA frame. */
export const NO_TRAILERS = new Uint8Array(0)

/** Receives the progress of streams during a flush. */
export interface SenderOwner {
  onDrained(stream: Stream): void
  onFinished(stream: Stream): void
}

export class Sender {
  /** The connection's flow-control window for sent data. */
  window = DEFAULT_WINDOW_BYTES
  /** Set when the peer has changed the size of its header table, which the next header block must acknowledge. */
  mustResizeTable = false
  readonly #owner: SenderOwner
  readonly #control = new Writer(CONTROL_BUFFER_BYTES)
  /** The streams whose next frame is a header block, which needs no window. */
  readonly #withBlock = new Set<Stream>()
  /** The streams whose next frame is data, in the order of their turns. */
  readonly #withData = new Set<Stream>()

  constructor(owner: SenderOwner) {
    this.#owner = owner
  }

  get controlBytes(): number {
    return this.#control.length
  }

  get hasOutput(): boolean {
    return this.#control.length > 0 || this.#withBlock.size > 0 || (this.#withData.size > 0 && this.window > 0)
  }

  /** Queues a control frame whose payload is 32-bit words, followed by ASCII text. */
  control(type: number, flags: number, id: number, words: readonly number[], text = ''): void {
    const out = this.#control
    writeFrameHeader(out, type, flags, id, 4 * words.length + text.length)
    for (const word of words) writeU32(out, word)
    for (let i = 0; i < text.length; i++) out.u8(text.charCodeAt(i))
  }

  settings(entries: readonly (readonly [id: number, value: number])[]): void {
    const out = this.#control
    writeFrameHeader(out, FrameType.SETTINGS, 0, 0, 6 * entries.length)
    for (const [id, value] of entries) {
      out.u8(0)
      out.u8(id)
      writeU32(out, value)
    }
  }

  /** Queues a short header block with the control frames. */
  controlBlock(id: number, headers: Uint8Array, endStream: boolean): void {
    this.#writeBlock(this.#control, id, headers, endStream ? Flag.END_STREAM : 0)
  }

  /** Must be called when a stream has more to send, or when its window has grown. */
  schedule(stream: Stream): void {
    if (stream.headers !== undefined) this.#withBlock.add(stream)
    else if (stream.chunks.length === 0) {
      if (stream.lastBlock !== undefined) this.#withBlock.add(stream)
    } else if (stream.sendWindow > 0) this.#withData.add(stream)
  }

  forget(stream: Stream): void {
    this.#withBlock.delete(stream)
    this.#withData.delete(stream)
  }

  /** Appends frames until `out` has `maxBytes` or nothing may be sent. Returns the number of frames of responses. */
  flush(out: Writer, maxBytes: number): number {
    let frames = 0
    this.#flushControl(out)
    for (const stream of this.#withBlock) {
      if (out.length >= maxBytes) break
      this.#withBlock.delete(stream)
      if (stream.headers !== undefined) this.#writeBlock(out, stream.id, stream.headers, 0)
      stream.headers = undefined
      this.#continue(out, stream)
      frames++
    }
    // A stream that is added again comes up again in this loop, after all others.
    for (const stream of this.#withData) {
      if (out.length >= maxBytes || this.window <= 0) break
      this.#withData.delete(stream)
      if (stream.sendWindow <= 0) continue
      this.#writeData(out, stream)
      if (stream.chunks.length === 0 && stream.lastBlock === undefined) this.#owner.onDrained(stream)
      this.#continue(out, stream)
      frames++
    }
    this.#flushControl(out)
    return frames
  }

  #continue(out: Writer, stream: Stream): void {
    if (stream.chunks.length > 0 || stream.lastBlock === undefined) return this.schedule(stream)
    if (stream.lastBlock === NO_TRAILERS) writeFrameHeader(out, FrameType.DATA, Flag.END_STREAM, stream.id, 0)
    else this.#writeBlock(out, stream.id, stream.lastBlock, Flag.END_STREAM)
    this.#owner.onFinished(stream)
  }

  #flushControl(out: Writer): void {
    const control = this.#control
    if (control.length === 0) return
    out.rawRange(control.buffer, 0, control.length)
    if (control.length > CONTROL_BUFFER_BYTES) control.giveAway(CONTROL_BUFFER_BYTES)
    control.reset()
  }

  #writeBlock(out: Writer, id: number, fields: Uint8Array, endStream: number): void {
    const block = this.mustResizeTable ? Uint8Array.from([EMPTY_TABLE, ...fields]) : fields
    this.mustResizeTable = false
    for (let at = 0; at < block.length; at += MAX_FRAME_BYTES) {
      const end = Math.min(block.length, at + MAX_FRAME_BYTES)
      const flags = (at === 0 ? endStream : 0) | (end === block.length ? Flag.END_HEADERS : 0)
      writeFrameHeader(out, at === 0 ? FrameType.HEADERS : FrameType.CONTINUATION, flags, id, end - at)
      out.rawRange(block, at, end)
    }
  }

  #writeData(out: Writer, stream: Stream): void {
    const chunk = stream.chunks[0]!
    const start = stream.sentOfChunk
    const length = Math.min(chunk.length - start, MAX_FRAME_BYTES, this.window, stream.sendWindow)
    writeFrameHeader(out, FrameType.DATA, 0, stream.id, length)
    out.rawRange(chunk, start, start + length)
    this.window -= length
    stream.sendWindow -= length
    stream.sentOfChunk += length
    if (stream.sentOfChunk < chunk.length) return
    stream.chunks.shift()
    stream.sentOfChunk = 0
  }
}
