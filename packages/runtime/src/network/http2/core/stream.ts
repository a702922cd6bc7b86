// The state of one open stream, and the events that a connection reports about its streams.
import type { RequestHead } from './request-head.ts'

/** Each `request` is followed by exactly one `closed` with its ID, which is the last event of that stream. */
export type StreamEvent =
  | { readonly kind: 'request'; readonly id: number; readonly head: RequestHead }
  /** `bytes` is a view of the received chunk. The peer may send more once the owner has released these bytes. */
  | { readonly kind: 'data'; readonly id: number; readonly bytes: Uint8Array }
  /** `end`: the request is complete. `drain`: all data of an unfinished response has been sent. */
  | { readonly kind: 'end' | 'drain' | 'closed'; readonly id: number }

/** A flow-control window for received data (RFC 9113, section 5.2). */
export class ReceiveWindow {
  /** The bytes that the peer may still send. */
  available: number
  /** The bytes that have been consumed, and not yet announced to the peer. */
  #consumed = 0

  constructor(bytes: number) {
    this.available = bytes
  }

  /** Returns the increment to send in a WINDOW_UPDATE, or 0 while the peer has enough left to go on. */
  consume(bytes: number): number {
    const consumed = (this.#consumed += bytes)
    if (2 * consumed < this.available) return 0
    this.available += consumed
    this.#consumed = 0
    return consumed
  }
}

export class Stream {
  readonly id: number
  readonly receiveWindow: ReceiveWindow
  /** Whether the peer has sent END_STREAM. */
  isRequestComplete = false
  /** Whether the stream may stay open indefinitely. */
  isLongLived = false
  /** The bytes that `content-length` still promises, or -1 without that header. */
  expectedBytes: number
  /** The bytes that were delivered to the owner and not released yet. */
  heldBytes = 0

  /** The bytes that may be sent. It is negative after the peer has lowered its initial window below what was sent. */
  sendWindow: number
  /** The response in the order of sending: the header block, the data, and the block that ends the stream. */
  headers: Uint8Array | undefined = undefined
  readonly chunks: Uint8Array[] = []
  lastBlock: Uint8Array | undefined = undefined
  /** The bytes of the first chunk that have been sent. */
  sentOfChunk = 0

  constructor(id: number, expectedBytes: number, receiveWindow: number, sendWindow: number) {
    this.id = id
    this.expectedBytes = expectedBytes
    this.receiveWindow = new ReceiveWindow(receiveWindow)
    this.sendWindow = sendWindow
  }
}
