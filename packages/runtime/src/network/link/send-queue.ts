// The sending side of one connection. FrameScheduler decides the order of frames. This class sends all frames of one
// event loop turn in a single system call, and closes the connection if the receiver is too slow.
import { assert, FrameScheduler, MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import type { Channel } from './channel.ts'
import type { SendBudget, Waiting } from './send-budget.ts'
import { FIRST_TRANSPORT_KIND, FRAMING } from './framing.ts'
import { monotonicMs } from '../../process/time/timers.ts'
import { afterTurn } from '../../process/time/turn.ts'

/** The rest of a large message goes out in the same turn only up to this size, because other connections wait meanwhile. */
const EAGER_BYTES = 2 * 1024 * 1024

export class SendQueue implements Waiting {
  readonly #channel: Channel
  readonly #scheduler: FrameScheduler
  /** Closes the connection, because the other end does not read. */
  readonly giveUp: () => void
  /** The budget that all client connections share. */
  budget: SendBudget | undefined
  takenAt = 0
  #corked = false
  #ended = false

  /** `onTooSlow` is called when the other end does not read. It must close the connection. */
  constructor(channel: Channel, onTooSlow: () => void) {
    this.#channel = channel
    this.#scheduler = new FrameScheduler(channel, this.onTaken, FRAMING)
    this.giveUp = onTooSlow
  }

  /** Bytes given to `send` and not yet to the kernel. */
  get queuedBytes(): number {
    return this.#scheduler.waitingBytes + this.#channel.bufferedBytes
  }

  /** Whether a large message with this same trailing payload (compared by identity) is still being sent. */
  isSending(tail: Uint8Array): boolean {
    return this.#scheduler.isSending(tail)
  }

  /**
   * Sends one encoded message. For a large message, `tail` may hold the trailing payload, which is sent after
   * `message`. Several messages may share one tail.
   */
  send(message: Uint8Array, tail?: Uint8Array): void {
    assert(message[0]! < FIRST_TRANSPORT_KIND, 'message kinds are below the transport kinds')
    if (this.#ended) return
    this.#cork()
    this.#scheduler.send(message, tail)
  }

  /** Sends one transport frame, such as a hello or a ping, ahead of any fragments that are still waiting. */
  frame(frame: Uint8Array): void {
    if (this.#ended) return
    this.#cork()
    this.#channel.send(frame)
  }

  /** Passes the frames that were buffered in this event loop turn to the kernel. Nothing is sent afterwards. */
  end(): void {
    this.#ended = true
    this.#scheduler.clear()
    this.budget?.forget(this)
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
    // Node reports a completed write only after the rest of this turn, which may apply the very record that is being sent.
    // Replies to clients can wait for that.
    const { waitingBytes } = this.#scheduler
    if (waitingBytes > 0 && waitingBytes <= EAGER_BYTES && this.budget === undefined) this.#scheduler.pump()
    if (this.queuedBytes > MAX_SEND_QUEUE_BYTES) this.giveUp()
    else this.budget?.note(this)
  }

  #uncork(): void {
    if (!this.#corked) return
    this.#corked = false
    this.#channel.uncork()
  }

  /** Called when the kernel has accepted the buffered bytes. */
  readonly onTaken = (): void => {
    this.takenAt = monotonicMs()
    this.#scheduler.pump()
  }
}
