// Holds back the data that arrives over TCP for a paused server, as the kernel does for a stopped process.
import { MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import type { Channel, ChannelOwner } from '@coppice/runtime'

export class Gate {
  readonly #maxBytes: number
  #isShut = false
  #held: (() => void)[] = []
  #heldBytes = 0

  /** `maxBytes` bounds the bytes that are held while the gate is shut. A connection that sends more is closed. */
  constructor(maxBytes = MAX_SEND_QUEUE_BYTES) {
    this.#maxBytes = maxBytes
  }

  shut(): void {
    this.#isShut = true
  }

  open(): void {
    this.#isShut = false
    const held = this.#held
    this.#held = []
    this.#heldBytes = 0
    for (const run of held) run()
  }

  /** Wraps a channel, so that its incoming events pass through this gate. */
  guard(channel: Channel): Channel {
    return new GuardedChannel(channel, this)
  }

  /**
   * Runs `run` now if the gate is open, and otherwise when the gate opens. Returns false, and drops `run`, if holding
   * `bytes` more bytes would exceed the limit.
   */
  pass(bytes: number, run: () => void): boolean {
    if (!this.#isShut) run()
    else {
      if (this.#heldBytes + bytes > this.#maxBytes) return false
      this.#heldBytes += bytes
      this.#held.push(run)
    }
    return true
  }

  get shuts(): boolean {
    return this.#isShut
  }
}

class GuardedChannel implements Channel {
  readonly #channel: Channel
  readonly #gate: Gate

  constructor(channel: Channel, gate: Gate) {
    this.#channel = channel
    this.#gate = gate
  }

  set owner(owner: ChannelOwner) {
    const channel = this.#channel
    const gate = this.#gate
    channel.owner = {
      onOpen: () => owner.onOpen(),
      onFrame: (frame, isBinary) => {
        // Copy a frame that will be held back, because the next socket read overwrites its buffer.
        const own = gate.shuts ? frame.slice() : frame
        if (!gate.pass(own.length, () => owner.onFrame(own, isBinary))) channel.cut()
      },
      onDrain: () => gate.pass(0, () => owner.onDrain()),
      onError: (reason) => owner.onError(reason),
      onClose: (code, reason) => gate.pass(0, () => owner.onClose(code, reason)),
    }
  }

  get bufferedBytes(): number {
    return this.#channel.bufferedBytes
  }

  send(frame: Uint8Array, sent?: () => void): void {
    this.#channel.send(frame, sent)
  }

  cork(): void {
    this.#channel.cork()
  }

  uncork(): void {
    this.#channel.uncork()
  }

  close(code: number, reason: string): void {
    this.#channel.close(code, reason)
  }

  cut(): void {
    this.#channel.cut()
  }
}
