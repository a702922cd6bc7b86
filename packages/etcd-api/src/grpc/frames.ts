// The framing of gRPC messages on an HTTP/2 stream. A frame consists of a compression flag (u8), the message's length
// (u32, big-endian) and the message.
import protobuf from 'protobufjs/minimal.js'
import { Code, EtcdError } from '../errors.js'
import { RequestBuffer } from '../request-budget.js'
import { asBuffer } from '../schema/fields.js'
import type { Message } from '../schema/message.js'

const PREFIX_BYTES = 5

export function encodeFrame<Out>(type: Message<unknown, Out>, value: Out): Buffer {
  // The first five bytes are placeholders for the prefix.
  const w = protobuf.Writer.create().bool(false).fixed32(0)
  type.writeFields(w, value)
  const frame = asBuffer(w.finish())
  frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1)
  return frame
}

/** Cuts the chunks of a stream into messages. */
export class FrameReader {
  readonly #maxBytes: number
  readonly #partial = new RequestBuffer()
  /** The number of bytes that the buffered partial frame must reach before it is parsed again. */
  #neededBytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  get hasPartialFrame(): boolean {
    return this.#partial.length > 0
  }

  /** Returns the messages that the chunk completes. Throws if a message is too large or compressed. */
  push(chunk: Buffer): Buffer[] {
    let data = chunk
    if (this.hasPartialFrame) {
      this.#partial.add(chunk)
      if (this.#partial.length < this.#neededBytes) return []
      data = this.#partial.take()
    }
    const messages: Buffer[] = []
    for (let at = 0; at < data.length; at += this.#neededBytes) {
      this.#neededBytes = PREFIX_BYTES + (data.length - at < PREFIX_BYTES ? 0 : this.#lengthAt(data, at))
      if (data.length - at < this.#neededBytes) this.#partial.add(data.subarray(at))
      else messages.push(data.subarray(at + PREFIX_BYTES, at + this.#neededBytes))
    }
    return messages
  }

  release(): void {
    this.#partial.release()
  }

  #lengthAt(data: Buffer, at: number): number {
    if (data[at] !== 0) throw new EtcdError(Code.UNIMPLEMENTED, 'compressed messages are not supported')
    const length = data.readUInt32BE(at + 1)
    if (length <= this.#maxBytes) return length
    const message = `grpc: received message larger than max (${length} vs. ${this.#maxBytes})`
    throw new EtcdError(Code.RESOURCE_EXHAUSTED, message)
  }
}
