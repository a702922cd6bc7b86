// A WebSocket as the channel of a link. Frames are read from and written to its TCP socket directly (frame-reader.ts,
// frame-writer.ts).
import type { createConnection as netConnection, Socket } from 'node:net'
import { FRAGMENT_BYTES, isFragment, isUsedAtOnce, textOfHostPort } from '@coppice/protocol'
import type { ClientOptions, WebSocket } from './ws.ts'
import { endpointOf } from '../dns/own-addresses.ts'
import type { Connect } from '../http/client.ts'
import type { Channel, ChannelOwner } from '../link/channel.ts'
import type { FrameReader } from './frame-reader.ts'
import { writeFrame } from './frame-writer.ts'
import { randomMask } from './mask.ts'
import type { PacedReads } from '../../process/time/paced-reads.ts'
import { plain } from '../../process/node-bytes.ts'
import type { TLSSocket } from '../../process/node-types.ts'
import { CLIENT_OPTIONS, CoppiceSocket } from './socket.ts'
import { arrivedBytes, takeReads } from './socket-reads.ts'
import { unauthenticated } from './unauthenticated.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import { admitsPassword, NotProved, proofOf, TUNNEL } from '../tls/proof.ts'

const FORBIDDEN = 403
const BINARY = { binary: true, compress: false } as const

export class WsChannel implements Channel {
  owner!: ChannelOwner
  readonly #ws: WebSocket
  readonly #isDialed: boolean
  #socket: Socket | undefined
  #reader: FrameReader | undefined
  #paced: PacedReads | undefined
  /** The connection was accepted and has not sent a frame yet. */
  #awaitsHello = false

  /**
   * An accepted connection is passed with its TCP `socket`. For a dialed connection, `socket` is undefined, and the
   * channel waits for the socket to be created.
   */
  constructor(ws: WebSocket, socket: Socket | undefined) {
    this.#ws = ws
    this.#isDialed = socket === undefined
    if (socket !== undefined) this.#begin(socket, true)
    else {
      let upgraded: Socket
      ws.once('upgrade', (response) => (upgraded = response.socket))
      ws.once('open', () => {
        this.#begin(upgraded, false)
        this.owner.onOpen()
      })
      // A server that is full or refuses the connection gives the reason in its status line.
      ws.once('unexpected-response', (_, { statusCode, statusMessage = '' }) => {
        if (statusCode === FORBIDDEN) this.owner.onError(statusMessage, true)
        else this.owner.onError(`refused with ${statusCode}: ${statusMessage}`)
        ws.terminate()
      })
    }
    ws.on('message', (data, isBinary) => this.owner.onFrame(plain(data as Buffer), isBinary))
    ws.on('error', (error) => {
      this.#reader?.end()
      this.owner.onError(error.message || String((error as NodeJS.ErrnoException).code), error instanceof NotProved)
    })
    ws.on('close', (code, reason) => this.owner.onClose(code, reason.toString()))
  }

  /** Undefined until the channel is open. */
  get socket(): Socket | undefined {
    return this.#socket
  }

  get secure(): boolean {
    return this.#socket !== undefined && proofOf(this.#socket) !== undefined
  }

  get isPlaintext(): boolean {
    return (this.#socket as TLSSocket | undefined)?.encrypted !== true
  }

  get peer(): CertificateName | undefined {
    return this.#socket === undefined ? undefined : proofOf(this.#socket)?.name
  }

  get isFromServer(): boolean {
    return this.hasServerCertificate || (this.#socket !== undefined && proofOf(this.#socket)?.isForCaller === true)
  }

  get isTunnel(): boolean {
    return this.hasServerCertificate && (this.#socket as TLSSocket).alpnProtocol === TUNNEL
  }

  get hasServerCertificate(): boolean {
    return this.peer !== undefined && this.peer.role !== 'client'
  }

  get bufferedBytes(): number {
    return this.#ws.bufferedAmount
  }

  get socketBytes(): number {
    return this.#socket === undefined ? 0 : arrivedBytes(this.#socket)
  }

  get isBehind(): boolean {
    return this.#paced?.isBehind === true
  }

  setBlocked(isBlocked: boolean): void {
    this.#paced?.setBlocked(isBlocked)
  }

  prioritize(): void {
    if (this.#paced !== undefined) this.#paced.isExempt = true
  }

  send(frame: Uint8Array, sent?: () => void): void {
    this.sendParts([frame], sent)
  }

  sendParts(parts: readonly Uint8Array[], sent?: () => void): void {
    // Once the closing handshake has begun, ws drops the frame, and counts it as buffered so that the sender stops.
    if (this.#ws.readyState === CoppiceSocket.OPEN) writeFrame(this.#socket!, this.#nextMask(), parts, sent)
    else this.#ws.send(Buffer.concat(parts), BINARY, sent)
  }

  cork(): void {
    this.#socket?.cork()
  }

  uncork(): void {
    this.#socket?.uncork()
  }

  admitsPassword(): boolean {
    return this.#socket !== undefined && admitsPassword(this.#socket)
  }

  admit(): void {
    if (this.#socket !== undefined) unauthenticated.knows(this.#socket)
  }

  close(code: number, reason: string): void {
    this.#ws.close(code, reason)
  }

  cut(): void {
    this.#ws.terminate()
  }

  /** No proxy can read the inside of TLS, so a key of 0 saves the work of masking there. */
  #nextMask(): number | undefined {
    if (!this.#isDialed) return undefined
    return this.isPlaintext ? randomMask() : 0
  }

  #begin(socket: Socket, accepted: boolean): void {
    this.#socket = socket
    this.#awaitsHello = accepted
    socket.on('drain', () => this.owner.onDrain())
    const onRead = (isPartial: boolean): void => this.owner.onRead?.(isPartial)
    ;({ reader: this.#reader, paced: this.#paced } = takeReads(socket, accepted, this.#onBinaryFrame, onRead))
    if (!accepted) this.prioritize()
  }

  readonly #onBinaryFrame = (frame: Uint8Array): void => {
    if (this.#awaitsHello) {
      this.#awaitsHello = false
      unauthenticated.onData(this.#socket!)
    }
    // Copy the frame unless the receiver is known to use it immediately. The receiver may keep other frames, and the
    // next socket read would overwrite their memory. A fragment needs no copy here, because reassembly copies it.
    const isLent = isFragment(frame[0]) || (frame.length <= FRAGMENT_BYTES && isUsedAtOnce(frame))
    this.owner.onFrame(isLent ? frame : frame.slice(), true)
  }
}

/** Dials a WebSocket. `connect` replaces the plain TCP connection, and is cancelled when the channel closes. */
export function dialWs(address: string, path = '/', connect?: Connect): WsChannel {
  const at = endpointOf(address)
  const url = `ws://${at === undefined ? address : textOfHostPort(at)}${path}`
  if (connect === undefined) return new WsChannel(new CoppiceSocket(url, CLIENT_OPTIONS), undefined)
  const closed = new AbortController()
  const options = by(() => connect(address, closed.signal))
  const ws = new CoppiceSocket(url, options).once('close', () => closed.abort())
  return new WsChannel(ws, undefined)
}

type Connected = (error: Error | null, socket?: Socket) => void

/**
 * Returns ws options that use `connect` to create the socket. Node accepts a socket that is created asynchronously, but
 * the types of ws do not declare this, so a cast is needed.
 */
function by(connect: () => Promise<Socket>): ClientOptions {
  const createConnection = (_: unknown, done: Connected): void => {
    connect().then((socket) => done(null, socket), done)
  }
  return { ...CLIENT_OPTIONS, createConnection: createConnection as unknown as typeof netConnection }
}
