// A WebSocket that an HTTP route has accepted for a text protocol of its own. It has flow control in both directions.
import type { TextSocket } from '../http/request.ts'
import type { IncomingMessage, Socket } from '../../process/node-types.ts'
import { WebSocketServer, type WebSocket } from './ws.ts'

/** The socket is not read while messages of this size wait for the route. */
const MAX_UNREAD_BYTES = 64 * 1024
const MESSAGE_OVERHEAD_BYTES = 128

/** Returns undefined if the handshake is invalid, which has been answered then, or if the client has gone. */
export function acceptTextSocket(
  request: IncomingMessage,
  head: Buffer,
  { maxMessageBytes, protocol }: { readonly maxMessageBytes: number; readonly protocol: string },
): TextSocket | undefined {
  const upgrader = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: maxMessageBytes,
    handleProtocols: (offered) => offered.has(protocol) && protocol,
  })
  let accepted: TextSocket | undefined
  upgrader.handleUpgrade(request, request.socket, head, (ws) => (accepted = new WsTextSocket(ws, request.socket)))
  return accepted
}

class WsTextSocket implements TextSocket {
  readonly #ws: WebSocket
  readonly #socket: Socket
  readonly #unread: Buffer[] = []
  #unreadBytes = 0
  #onMessage: (() => void) | undefined

  constructor(ws: WebSocket, socket: Socket) {
    this.#ws = ws
    this.#socket = socket
    ws.pause()
    ws.on('message', (message: Buffer) => {
      this.#unread.push(message)
      this.#unreadBytes += message.length + MESSAGE_OVERHEAD_BYTES
      if (this.#unreadBytes >= MAX_UNREAD_BYTES) ws.pause()
      this.#onMessage?.()
    })
    // The library has sent a close frame with the reason.
    ws.on('error', () => this.#end())
    ws.on('close', () => this.#onMessage?.())
  }

  messages(): AsyncIterable<Buffer> {
    this.#ws.resume()
    return this.#read()
  }

  async *#read(): AsyncGenerator<Buffer> {
    const ws = this.#ws
    while (ws.readyState === ws.OPEN) {
      const message = this.#unread.shift()
      if (message === undefined) await new Promise<void>((resolve) => (this.#onMessage = resolve))
      else {
        this.#unreadBytes -= message.length + MESSAGE_OVERHEAD_BYTES
        if (this.#unreadBytes < MAX_UNREAD_BYTES) ws.resume()
        yield message
      }
    }
  }

  send(text: Uint8Array, endsMessage: boolean): boolean {
    const ws = this.#ws
    if (ws.readyState === ws.OPEN) ws.send(text, { binary: false, fin: endsMessage })
    return !this.#socket.writableNeedDrain
  }

  close(code: number): void {
    this.#ws.close(code)
    this.#end()
  }

  /** Further input is discarded unparsed. Closing without reading it could reset the connection, and lose the last message. */
  #end(): void {
    this.#socket.removeAllListeners('data').resume().end()
  }
}
