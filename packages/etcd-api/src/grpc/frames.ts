// The framing of gRPC messages on an HTTP/2 stream. A frame consists of a compression flag (u8), the message's length
// (u32, big-endian) and the message.
import { gunzipSync } from 'node:zlib'
import protobuf from 'protobufjs/minimal.js'
import { readU32 } from '@coppice/runtime/server'
import { Code, EtcdError } from '../errors.ts'
import { RequestBuffer, spaceForRequest, tooManyLargeRequests } from '../request-budget.ts'
import { asBuffer } from '../schema/fields.ts'
import type { Message } from '../schema/message.ts'
import { lengthOf, type Part } from '../schema/paged-list.ts'

export const PREFIX_BYTES = 5
/** No message with a paged list has a field 15. The length of such a short field takes one byte. */
const PADDING = { tag: (15 << 3) | 2, fieldBytes: 128, pageBytes: 1024 * 1024 }

export function encodeFrame<Out>(type: Message<unknown, Out>, value: Out): Buffer {
  // The first five bytes are placeholders for the prefix.
  const w = protobuf.Writer.create().bool(false).fixed32(0)
  type.writeFields(w, value)
  const frame = asBuffer(w.finish())
  frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1)
  return frame
}

/**
 * Yields the frame of a message that may contain paged lists. A page is read when the previous part has been taken. If that
 * fails, the frame is completed with padding before the error is thrown: Go's client ignores a status inside a message.
 */
export async function* encodeFrameInParts<Out>(type: Message<unknown, Out>, value: Out): AsyncGenerator<Uint8Array> {
  const parts = type.split(value)
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(lengthOf(parts), 1)
  let ready: Uint8Array[] = [prefix]
  let failure: { readonly error: unknown } | undefined
  async function* pagesOf(list: Exclude<Part, Uint8Array>): AsyncGenerator<Uint8Array> {
    let left = list.length
    try {
      for await (const page of failure === undefined ? list.read() : []) {
        left -= page.length
        if (page.length > 0) yield page
      }
    } catch (error) {
      // Nothing has been sent yet.
      if (ready[0] === prefix) throw error
      failure = { error }
    }
    if (failure !== undefined) yield* padding(left)
  }
  for (const part of parts) {
    if (part instanceof Uint8Array) ready.push(part)
    else
      for await (const page of pagesOf(part)) {
        if (ready.length > 0) yield Buffer.concat(ready)
        yield page
        ready = []
      }
  }
  if (ready.length > 0) yield Buffer.concat(ready)
  if (failure !== undefined) throw failure.error
}

/** Yields fields that a decoder skips. Like an element of a list, each takes at least two bytes. */
function* padding(bytes: number): Generator<Uint8Array> {
  const nextLength = (left: number, usual: number): number => (left > usual + 1 ? usual : left)
  for (let left = bytes; left > 0;) {
    const page = new Uint8Array(nextLength(left, PADDING.pageBytes))
    for (let at = 0; at < page.length; at += 2 + page[at + 1]!)
      page.set([PADDING.tag, nextLength(page.length - at, PADDING.fieldBytes) - 2], at)
    left -= page.length
    yield page
  }
}

export type ReceivedMessage = Uint8Array | { readonly gzipped: Uint8Array }

/** Cuts the chunks of a stream into messages. */
export class FrameReader {
  readonly #maxBytes: number
  readonly #encoding: string
  /** The last decompressed message. It counts as a request that is arriving, because it cost its sender few bytes. */
  #decompressed: RequestBuffer | undefined = undefined
  readonly #partial = new RequestBuffer()
  /** The number of bytes that the buffered partial frame must reach before it is parsed again. */
  #neededBytes = 0

  constructor(maxBytes: number, encoding = 'identity') {
    this.#encoding = encoding
    this.#maxBytes = maxBytes
  }

  get hasPartialFrame(): boolean {
    return this.#partial.length > 0
  }

  /** Returns the messages that the chunk completes. Throws if a message is too large or has an unknown encoding. */
  push(chunk: Uint8Array): ReceivedMessage[] {
    let data = chunk
    if (this.hasPartialFrame) {
      this.#partial.add(chunk)
      if (this.#partial.length < this.#neededBytes) return []
      data = this.#partial.take()
    }
    const messages: ReceivedMessage[] = []
    for (let at = 0; at < data.length; at += this.#neededBytes) {
      this.#neededBytes = PREFIX_BYTES + (data.length - at < PREFIX_BYTES ? 0 : this.#lengthAt(data, at))
      if (data.length - at < this.#neededBytes) this.#partial.add(data.subarray(at))
      else {
        const bytes = data.subarray(at + PREFIX_BYTES, at + this.#neededBytes)
        messages.push(data[at] === 0 ? bytes : { gzipped: bytes })
      }
    }
    return messages
  }

  /** Returns the bytes of a message. Messages are decompressed one at a time, and only as far as the limits allow. */
  open(message: ReceivedMessage): Uint8Array {
    if (message instanceof Uint8Array) return message
    const held = (this.#decompressed ??= new RequestBuffer())
    held.release()
    const maxOutputLength = Math.min(this.#maxBytes, spaceForRequest())
    try {
      return held.hold(gunzipSync(message.gzipped, { maxOutputLength }))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE')
        throw new EtcdError(
          Code.INTERNAL,
          `grpc: failed to decompress the received message: ${(error as Error).message}`,
        )
      if (maxOutputLength < this.#maxBytes) throw tooManyLargeRequests()
      throw new EtcdError(
        Code.RESOURCE_EXHAUSTED,
        `grpc: received message after decompression larger than max (${this.#maxBytes})`,
      )
    }
  }

  release(): void {
    this.#decompressed?.release()
    this.#partial.release()
  }

  #lengthAt(data: Uint8Array, at: number): number {
    if (data[at] !== 0 && (data[at] !== 1 || this.#encoding !== 'gzip'))
      throw new EtcdError(Code.UNIMPLEMENTED, 'compressed messages are supported only with the grpc-encoding gzip')
    const length = readU32(data, at + 1)
    if (length <= this.#maxBytes) return length
    const message = `grpc: received message larger than max (${length} vs. ${this.#maxBytes})`
    throw new EtcdError(Code.RESOURCE_EXHAUSTED, message)
  }
}
