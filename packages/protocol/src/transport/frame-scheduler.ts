// Decides in which order the frames of one connection are sent. Large messages are sent in fragments, one message at a
// time and subject to the socket's backpressure. A small message normally overtakes the waiting large messages (rule
// R6), but never a large message of its own ordered stream (rule O1).
import { assert } from '../base/assert.ts'
import { NO_STREAM, streamOf } from '../codec/streams.ts'
import { DEFAULT_FRAMING, Fragmenter, type Framing } from './fragments.ts'

/** The socket to which a scheduler writes. */
export interface FrameSink {
  /** Bytes that were sent and that the kernel has not taken yet. */
  readonly bufferedBytes: number
  /** Sends one frame, and calls `taken` when the kernel has taken it. */
  send(frame: Uint8Array, taken?: () => void): void
  /** Like `send`, for a frame that consists of these parts. It saves a copy of each fragment. */
  sendParts?(parts: readonly Uint8Array[], taken?: () => void): void
}

interface LargeMessage {
  readonly fragmenter: Fragmenter
  readonly stream: number
  /**
   * The small messages of the same stream that must wait for this large message. They were submitted after this message
   * and before the stream's next large message.
   */
  readonly followers: Uint8Array[]
}

/** The send order of one connection. */
export class FrameScheduler {
  /** Bytes that wait here and have not been given to the sink. */
  waitingBytes = 0
  readonly #sink: FrameSink
  readonly #onTaken: () => void
  readonly #framing: Framing
  #large: LargeMessage[] = []
  /** For each ordered stream, the newest of its large messages that are still waiting in `#large`. */
  readonly #lastByStream = new Map<number, LargeMessage>()
  #nextId = 1

  /** `onTaken` is called when the kernel has taken a fragment, and must call `pump`. */
  constructor(sink: FrameSink, onTaken: () => void, framing = DEFAULT_FRAMING) {
    this.#sink = sink
    this.#onTaken = onTaken
    this.#framing = framing
  }

  /** Whether a large message with this same tail object is still waiting to be sent. */
  isSending(tail: Uint8Array): boolean {
    return this.#large.some(({ fragmenter }) => fragmenter.tail === tail)
  }

  /** Sends one encoded message. A large one may end in a `tail` that other messages share. */
  send(message: Uint8Array, tail?: Uint8Array): void {
    if (tail !== undefined || message.length > this.#framing.fragmentBytes) return this.#sendLarge(message, tail)
    const ahead = this.#lastByStream.size === 0 ? undefined : this.#lastByStream.get(streamOf(message))
    if (ahead === undefined) return this.#sink.send(message)
    ahead.followers.push(message)
    this.waitingBytes += message.length
  }

  /** Sends fragments until the socket's window is full. */
  pump(): void {
    const { fragmentBytes, windowBytes } = this.#framing
    for (let next = this.#large[0]; next !== undefined; next = this.#large[0]) {
      const { fragmenter } = next
      const size = Math.min(fragmentBytes, fragmenter.bytesLeft)
      if (this.#sink.bufferedBytes + size > windowBytes) return
      this.waitingBytes -= size
      if (this.#sink.sendParts === undefined) this.#sink.send(fragmenter.next(), this.#onTaken)
      else this.#sink.sendParts(fragmenter.nextParts(), this.#onTaken)
      if (fragmenter.bytesLeft === 0) this.#finish(next)
    }
  }

  /** Drops everything that waits. */
  clear(): void {
    this.#large = []
    this.#lastByStream.clear()
    this.waitingBytes = 0
  }

  #sendLarge(message: Uint8Array, tail: Uint8Array | undefined): void {
    const fragmenter = new Fragmenter(message, this.#nextId, tail, this.#framing)
    assert(fragmenter.bytesLeft > this.#framing.fragmentBytes, 'only a large message has a tail')
    this.#nextId = (this.#nextId + 1) >>> 0
    const large = { fragmenter, stream: streamOf(message), followers: [] }
    this.#large.push(large)
    if (large.stream !== NO_STREAM) this.#lastByStream.set(large.stream, large)
    this.waitingBytes += fragmenter.bytesLeft
    this.pump()
  }

  #finish(large: LargeMessage): void {
    this.#large.shift()
    if (this.#lastByStream.get(large.stream) === large) this.#lastByStream.delete(large.stream)
    for (const follower of large.followers) {
      this.waitingBytes -= follower.length
      // The small messages that waited for the large one may fill the socket's window. Pass the callback, so that
      // sending resumes with the next fragment once the kernel has taken these messages.
      this.#sink.send(follower, this.#onTaken)
    }
  }
}
