// One channel of a tunnel. It has its own flow control, so a caller whose upload must wait holds up no other caller.
import { DecodeError } from '@coppice/protocol'
import type { Channel, ChannelOwner } from '../link/channel.ts'
import { CLOSE_GOING_AWAY } from '../link/close-codes.ts'
import type { CertificateName } from '../tls/certificate-name.ts'

/** A channel stops sending while the other end has not credited this many bytes. Both ends must agree on it. */
export const CHANNEL_WINDOW_BYTES = 4 * 1024 * 1024
const CREDIT_EVERY_BYTES = CHANNEL_WINDOW_BYTES / 16
/** A channel's turn ends with the frame that reaches this size. */
const TURN_BYTES = 64 * 1024

/** What a channel needs of its tunnel. */
export interface ChannelCarrier {
  /** Asks for a call of `takeTurn`. */
  schedule(channel: TunnelChannel): void
  sendData(channel: TunnelChannel, frame: Uint8Array, sent: (() => void) | undefined): void
  sendCredit(channel: TunnelChannel, bytes: number): void
  /** Also calls `onClosed`. */
  sendClose(channel: TunnelChannel, code: number, reason: string): void
  socketBytesOf(channel: TunnelChannel): number
}

export class TunnelChannel implements Channel {
  owner!: ChannelOwner
  readonly id: number
  readonly peer: CertificateName | undefined
  readonly secure = true
  readonly isFromServer = true
  readonly detectsSilence = true
  /** The size of the frames in `#queue`. */
  bufferedBytes = 0
  readonly #tunnel: ChannelCarrier
  #queue: { readonly frame: Uint8Array; readonly sent: (() => void) | undefined }[] = []
  /** The bytes that this end may still send. The last frame may take it below 0. */
  #credit = CHANNEL_WINDOW_BYTES
  /** The received bytes that have not been credited to the other end. */
  #owedBytes = 0
  #isBlocked = false
  /** The request to close the channel, which is sent after the queued frames. */
  #closing: { readonly code: number; readonly reason: string } | undefined
  #isClosed = false

  constructor(tunnel: ChannelCarrier, id: number, peer: CertificateName | undefined) {
    this.#tunnel = tunnel
    this.id = id
    this.peer = peer
  }

  get socketBytes(): number {
    return this.#tunnel.socketBytesOf(this)
  }

  send(frame: Uint8Array, sent?: () => void): void {
    if (this.#isClosed || this.#closing !== undefined) return
    this.#queue.push({ frame, sent })
    this.bufferedBytes += frame.length
    this.#tunnel.schedule(this)
  }

  /** The tunnel corks its socket itself. */
  cork(): void {}
  uncork(): void {}

  /** Withholds credit. The frames that the other end may still send are delivered. */
  setBlocked(isBlocked: boolean): void {
    this.#isBlocked = isBlocked
    this.#giveCredit()
  }

  close(code: number, reason: string): void {
    if (this.#isClosed) return
    this.#closing ??= { code, reason }
    this.#tunnel.schedule(this)
  }

  cut(): void {
    const { code = CLOSE_GOING_AWAY, reason = '' } = this.#closing ?? {}
    if (!this.#isClosed) this.#tunnel.sendClose(this, code, reason)
  }

  /** Returns the number of bytes that it has sent. */
  takeTurn(): number {
    const allowedBytes = Math.min(this.#credit, TURN_BYTES)
    let bytes = 0
    let count = 0
    for (const { frame, sent } of this.#queue) {
      if (bytes >= allowedBytes) break
      this.#tunnel.sendData(this, frame, sent)
      bytes += frame.length
      count++
    }
    this.#queue.splice(0, count)
    this.#credit -= bytes
    this.bufferedBytes -= bytes
    if (this.#queue.length > 0) {
      if (this.#credit > 0) this.#tunnel.schedule(this)
    } else if (this.#closing === undefined) this.owner.onDrain()
    else this.cut()
    return bytes
  }

  onData(frame: Uint8Array): void {
    if (this.#owedBytes >= CHANNEL_WINDOW_BYTES) throw new DecodeError(`channel ${this.id} exceeds its window`)
    this.#owedBytes += frame.length
    this.owner.onFrame(frame, true)
    this.owner.onRead?.(false)
    this.#giveCredit()
  }

  onCredit(bytes: number): void {
    this.#credit += bytes
    if (this.#queue.length > 0) this.#tunnel.schedule(this)
  }

  onClosed(code: number, reason: string): void {
    this.#isClosed = true
    this.#queue = []
    this.bufferedBytes = 0
    this.owner.onClose(code, reason)
  }

  #giveCredit(): void {
    if (this.#isBlocked || this.#isClosed || this.#owedBytes < CREDIT_EVERY_BYTES) return
    this.#tunnel.sendCredit(this, this.#owedBytes)
    this.#owedBytes = 0
  }
}
