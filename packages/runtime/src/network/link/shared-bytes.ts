// Caches the encoding of a message that goes to several servers in one turn, so that the message is encoded only once
// per protocol version.
import { EMPTY_BYTES, encodeMessage, type Message } from '@coppice/protocol'
import { joined } from '../../process/concat-bytes.ts'
import { nodeText } from '../../process/node-bytes.ts'
import { afterTurn } from '../../process/time/turn.ts'

export class SharedBytes<M extends Message> {
  readonly #isSame: (a: M, b: M) => boolean
  #last: M | undefined
  #version = 0
  #bytes: Uint8Array = EMPTY_BYTES

  readonly #header: Uint8Array | undefined

  /**
   * `isSame` returns whether two messages have the same encoding, given the same protocol version. `header` is
   * prepended to each encoded message.
   */
  constructor(isSame: (a: M, b: M) => boolean, header?: Uint8Array) {
    this.#isSame = isSame
    this.#header = header
  }

  /** The encoding of a message for a protocol version. */
  of(message: M, version: number): Uint8Array {
    const last = this.#last
    if (last === undefined) afterTurn(this.#forget)
    else if (version === this.#version && this.#isSame(last, message)) return this.#bytes
    this.#last = message
    this.#version = version
    const bytes = encodeMessage(message, nodeText)
    this.#bytes = this.#header === undefined ? bytes : joined(this.#header, bytes)
    return this.#bytes
  }

  readonly #forget = (): void => {
    this.#last = undefined
    this.#bytes = EMPTY_BYTES
  }
}
