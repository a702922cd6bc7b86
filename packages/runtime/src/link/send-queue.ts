// What leaves one connection (rule R6): small messages at once, large ones in fragments, so that a
// small one never waits behind more than BULK_WINDOW_BYTES. Everything of one turn leaves in one
// system call.
import { assert, BULK_WINDOW_BYTES, FRAGMENT_BYTES, MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import type { Channel } from './channel.js'
import type { SendBudget, Waiting } from './send-budget.js'
import { FIRST_TRANSPORT_KIND, Fragmenter } from './framing.js'
import { monotonicMs } from '../time/timers.js'
import { afterTurn } from '../time/turn.js'

export class SendQueue implements Waiting {
  readonly #channel: Channel
  /** The other end does not take what is sent. */
  readonly giveUp: () => void
  /** What bounds all connections to clients together. */
  budget: SendBudget | undefined
  takenAt = 0
  #corked = false
  #ended = false
  #bulk: Fragmenter[] = []
  #bulkBytes = 0
  #nextStream = 1

  /** `onTooSlow`: the other end does not take what is sent; close the connection. */
  constructor(channel: Channel, onTooSlow: () => void) {
    this.#channel = channel
    this.giveUp = onTooSlow
  }

  /** Bytes given to `send` and not yet to the kernel. */
  get queuedBytes(): number {
    return this.#bulkBytes + this.#channel.bufferedBytes
  }

  /** Whether a big message with this very tail is still being sent. */
  isSending(tail: Uint8Array): boolean {
    return this.#bulk.some((each) => each.tail === tail)
  }

  /**
   * Sends one encoded message: `message`, followed by `tail` when it is a big one with bytes that
   * others share.
   */
  send(message: Uint8Array, tail?: Uint8Array): void {
    assert(message[0]! < FIRST_TRANSPORT_KIND, 'message kinds are below the transport kinds')
    if (tail === undefined && message.length <= FRAGMENT_BYTES) return this.frame(message)
    const fragmenter = new Fragmenter(message, this.#nextStream, tail)
    assert(fragmenter.bytesLeft > FRAGMENT_BYTES, 'only a big message has a tail')
    this.#bulk.push(fragmenter)
    this.#nextStream = (this.#nextStream + 1) >>> 0
    this.#bulkBytes += fragmenter.bytesLeft
    this.#cork()
    this.pump()
  }

  /** Sends one transport frame, before any fragment that still waits. */
  frame(frame: Uint8Array): void {
    if (this.#ended) return
    this.#cork()
    this.#channel.send(frame)
  }

  /** Gives what is corked to the kernel; nothing is sent afterwards. */
  end(): void {
    this.#ended = true
    this.#bulk = []
    this.#bulkBytes = 0
    this.#uncork()
  }

  #cork(): void {
    if (this.#corked) return
    this.#corked = true
    this.#channel.cork()
    afterTurn(this.#onTurnEnd)
  }

  readonly #onTurnEnd = (): void => {
    this.#uncork()
    if (this.#ended) return
    if (this.queuedBytes > MAX_SEND_QUEUE_BYTES) this.giveUp()
    else this.budget?.note(this)
  }

  #uncork(): void {
    if (!this.#corked) return
    this.#corked = false
    this.#channel.uncork()
  }

  /** The kernel has taken what it was given. */
  readonly onTaken = (): void => {
    this.takenAt = monotonicMs()
    this.pump()
  }

  /** There may be room for the next piece of a big message. */
  readonly pump = (): void => {
    for (let next = this.#bulk[0]; next !== undefined && !this.#ended; next = this.#bulk[0]) {
      const size = Math.min(FRAGMENT_BYTES, next.bytesLeft)
      if (this.#channel.bufferedBytes + size > BULK_WINDOW_BYTES) return
      this.#bulkBytes -= size
      const frame = next.next()
      if (next.bytesLeft === 0) this.#bulk.shift()
      // Called when the kernel has it: then there is room for the next one.
      this.#channel.send(frame, this.onTaken)
    }
  }
}
