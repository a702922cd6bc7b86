// A channel over the browser's own WebSocket. This file replaces ws-channel.ts there.
import { parseHostPort, textOfHostPort } from '@coppice/protocol'
import type { Channel, ChannelOwner } from '../link/channel.ts'
import { CLOSE_NORMAL, shortReason } from '../link/close-codes.ts'
import type { Timer } from '../../process/time/timers.ts'
import { clearInterval, setInterval } from '../../process/browser/timers.ts'

// The parts of the DOM API that this file uses. The package is compiled without the DOM types.
interface PageSocket {
  binaryType: 'arraybuffer'
  readonly bufferedAmount: number
  onopen: (() => void) | null
  onmessage: ((event: { readonly data: ArrayBuffer | string }) => void) | null
  onerror: (() => void) | null
  onclose: ((event: { readonly code: number; readonly reason: string }) => void) | null
  send(data: Uint8Array): void
  close(code?: number, reason?: string): void
}
interface Page {
  readonly WebSocket: new (url: string) => PageSocket
  readonly location?: { readonly origin: string }
}

const page = globalThis as unknown as Page

/**
 * The interval in ms at which the channel checks whether its send buffer has drained. Polling is needed because the
 * browser has no event for this.
 */
const LOOK_EVERY_MS = 5
/** The close code of a connection that closed without a close frame (RFC 6455, 7.1.5). */
const CLOSE_ABNORMAL = 1006

class PageChannel implements Channel {
  owner!: ChannelOwner
  readonly secure: boolean
  readonly #socket: PageSocket
  /** Callbacks that run when the send buffer is empty. */
  #sent: (() => void)[] = []
  #look: Timer | undefined
  #isOver = false

  constructor(address: string, path: string, secure: boolean) {
    this.secure = secure
    const socket = new page.WebSocket(`${secure ? 'wss' : 'ws'}://${address}${path}`)
    this.#socket = socket
    socket.binaryType = 'arraybuffer'
    socket.onopen = () => this.owner.onOpen()
    socket.onmessage = ({ data }) => {
      if (typeof data === 'string') this.owner.onFrame(new Uint8Array(), false)
      else this.owner.onFrame(new Uint8Array(data), true)
    }
    // The browser does not expose the cause of an error.
    socket.onerror = () =>
      this.owner.onError(
        `the connection failed, or the server does not allow the origin of this page: ${wayIn(secure)}`,
      )
    socket.onclose = ({ code, reason }) => this.#end(code, reason)
  }

  get isPlaintext(): boolean {
    return !this.secure
  }

  get bufferedBytes(): number {
    return this.#socket.bufferedAmount
  }

  send(frame: Uint8Array, sent?: () => void): void {
    if (this.#isOver) return
    this.#socket.send(frame)
    if (sent !== undefined) this.#sent.push(sent)
    this.#look ??= setInterval(this.#lookWhetherSent, LOOK_EVERY_MS)
  }

  /** Does nothing, because the browser batches writes automatically. */
  cork(): void {}
  uncork(): void {}

  close(_code: number, reason: string): void {
    // Always use the normal close code, because a page may not send any of the other codes that servers use.
    this.#socket.close(CLOSE_NORMAL, shortReason(reason))
  }

  cut(): void {
    this.#socket.close()
    this.#end(CLOSE_ABNORMAL, '')
  }

  readonly #lookWhetherSent = (): void => {
    if (this.#socket.bufferedAmount > 0) return
    this.#stopLooking()
    const sent = this.#sent
    this.#sent = []
    for (const callback of sent) callback()
    this.owner.onDrain()
  }

  #stopLooking(): void {
    clearInterval(this.#look)
    this.#look = undefined
  }

  #end(code: number, reason: string): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#stopLooking()
    this.owner.onClose(code, reason)
  }
}

function wayIn(secure: boolean): string {
  const origin = `the servers need --allow-origin ${page.location?.origin ?? 'ORIGIN'}`
  return secure ? `${origin}, and certificates that this browser trusts` : origin
}

function channelTo(address: string, secure: boolean, path = '/'): Channel {
  const at = parseHostPort(address)
  return new PageChannel(at === undefined ? address : textOfHostPort(at), path, secure)
}

/** Connects without TLS. */
export const dialWs = (address: string, path?: string): Channel => channelTo(address, false, path)

/**
 * Connects with TLS. The browser verifies the certificate against its own CAs; a page cannot inspect the certificate.
 */
export const secureDial = () => dialSecure

const dialSecure = (address: string, path?: string): Channel => channelTo(address, true, path)
