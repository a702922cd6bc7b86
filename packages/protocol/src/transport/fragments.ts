// A message above FRAGMENT_BYTES travels as several frames (rule R6):
//
//   first          u8 0xf3 · u32 message id · u32 total bytes of the message · bytes
//   middle, last   u8 0xf4 or 0xf5 · u32 message id · bytes
import { DecodeError, EMPTY_BYTES, readU32, writeU32 } from '../encoding/bytes.ts'
import { BULK_WINDOW_BYTES, FRAGMENT_BYTES, MAX_MESSAGE_BYTES } from '../cluster/limits.ts'

const FRAME_FIRST = 0xf3
const FRAME_MIDDLE = 0xf4
const FRAME_LAST = 0xf5

const FIRST_HEADER_BYTES = 9
const NEXT_HEADER_BYTES = 5
/**
 * The maximum number of messages that are being reassembled at one time. A sender finishes one fragmented message
 * before it starts the next.
 */
const MAX_PARTIAL_MESSAGES = 4

/**
 * The sizes by which messages are fragmented. The simulator uses small sizes, so that even ordinary messages are
 * fragmented.
 */
export interface Framing {
  readonly fragmentBytes: number
  /** Fragments wait while the socket has buffered this many bytes. At least `fragmentBytes`. */
  readonly windowBytes: number
  /** Allocates a buffer. The buffer need not be zeroed, because every byte will be overwritten. */
  readonly allocate: (length: number) => Uint8Array
}

/** The sizes that are used in production. */
export const DEFAULT_FRAMING: Framing = {
  fragmentBytes: FRAGMENT_BYTES,
  windowBytes: BULK_WINDOW_BYTES,
  allocate: (length) => new Uint8Array(length),
}

/** Whether a frame with this first byte is a fragment. */
export function isFragment(kind: number | undefined): boolean {
  return kind !== undefined && kind >= FRAME_FIRST && kind <= FRAME_LAST
}

/** The size of the message that this frame begins, or 0 if the frame is no first fragment. */
export function announcedBytes(frame: Uint8Array): number {
  return frame[0] === FRAME_FIRST && frame.length >= FIRST_HEADER_BYTES ? readU32(frame, NEXT_HEADER_BYTES) : 0
}

/** Cuts one large message, which is `bytes` followed by `tail`, into fragments, one at a time. */
export class Fragmenter {
  /**
   * The message's trailing payload, which many messages may share. If a connection is asked to send the same tail
   * object again, the second message is a retransmission of the first.
   */
  readonly tail: Uint8Array
  readonly #bytes: Uint8Array
  readonly #id: number
  readonly #framing: Framing
  #at = 0

  constructor(bytes: Uint8Array, id: number, tail: Uint8Array = EMPTY_BYTES, framing = DEFAULT_FRAMING) {
    this.#framing = framing
    this.#bytes = bytes
    this.#id = id
    this.tail = tail
  }

  get bytesLeft(): number {
    return this.#bytes.length + this.tail.length - this.#at
  }

  /** Returns the next fragment as a header and views of the message. */
  nextParts(): Uint8Array[] {
    const first = this.#at === 0
    const n = Math.min(this.#framing.fragmentBytes, this.bytesLeft)
    const header = new Uint8Array(first ? FIRST_HEADER_BYTES : NEXT_HEADER_BYTES)
    header[0] = first ? FRAME_FIRST : n === this.bytesLeft ? FRAME_LAST : FRAME_MIDDLE
    writeU32(header, 1, this.#id)
    if (first) writeU32(header, NEXT_HEADER_BYTES, this.bytesLeft)
    const [bytes, at, end] = [this.#bytes, this.#at, this.#at + n]
    this.#at = end
    const parts: Uint8Array[] = [header]
    if (at < bytes.length) parts.push(bytes.subarray(at, end))
    if (end > bytes.length) parts.push(this.tail.subarray(Math.max(0, at - bytes.length), end - bytes.length))
    return parts
  }

  /** Returns the next fragment as a copy. */
  next(): Uint8Array {
    const parts = this.nextParts()
    const frame = this.#framing.allocate(parts.reduce((sum, { length }) => sum + length, 0))
    let at = 0
    for (const part of parts) {
      frame.set(part, at)
      at += part.length
    }
    return frame
  }
}

interface Assembling {
  readonly bytes: Uint8Array
  length: number
}

/** Reassembles messages from their fragments, within limits on messages and bytes. Throws DecodeError. */
export class Reassembly {
  readonly #byId = new Map<number, Assembling>()
  readonly #allocate: Framing['allocate']
  #announced = 0

  constructor({ allocate } = DEFAULT_FRAMING) {
    this.#allocate = allocate
  }

  /** Takes one first, middle or last frame; returns the message that it completes, if any. */
  add(frame: Uint8Array): Uint8Array | undefined {
    const kind = frame[0]
    const id = readU32(frame, 1)
    if (kind === FRAME_FIRST) {
      this.#begin(id, frame)
      return undefined
    }
    const message = this.#byId.get(id)
    if (message === undefined) throw new DecodeError(`received a fragment of message ${id} without its first fragment`)
    append(message, frame.subarray(NEXT_HEADER_BYTES))
    if (kind === FRAME_MIDDLE) return undefined
    if (message.length !== message.bytes.length) {
      throw new DecodeError(`a message of ${message.bytes.length} bytes ended after only ${message.length} bytes`)
    }
    this.#byId.delete(id)
    this.#announced -= message.bytes.length
    return message.bytes
  }

  /** Whether a message has begun to arrive and is not complete. */
  get isPartial(): boolean {
    return this.#byId.size > 0
  }

  /** Frees the messages that are not complete. */
  clear(): void {
    this.#byId.clear()
    this.#announced = 0
  }

  #begin(id: number, frame: Uint8Array): void {
    const total = readU32(frame, NEXT_HEADER_BYTES)
    if (this.#byId.has(id)) throw new DecodeError(`received the first fragment of message ${id} twice`)
    if (this.#byId.size >= MAX_PARTIAL_MESSAGES)
      throw new DecodeError(`more than ${MAX_PARTIAL_MESSAGES} fragmented messages are in flight`)
    // The whole announced size is allocated immediately, so check the size first.
    if (total > MAX_MESSAGE_BYTES || this.#announced + total > 2 * MAX_MESSAGE_BYTES) {
      throw new DecodeError(`a message of ${total} bytes is above the limit of ${MAX_MESSAGE_BYTES}`)
    }
    const message = { bytes: this.#allocate(total), length: 0 }
    append(message, frame.subarray(FIRST_HEADER_BYTES))
    this.#byId.set(id, message)
    this.#announced += total
  }
}

function append(message: Assembling, piece: Uint8Array): void {
  if (piece.length > message.bytes.length - message.length) {
    throw new DecodeError(`the fragments of a message exceed its declared size of ${message.bytes.length} bytes`)
  }
  message.bytes.set(piece, message.length)
  message.length += piece.length
}
