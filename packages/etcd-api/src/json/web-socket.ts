// A stream of the JSON API over a WebSocket. Each message of the client holds requests, and each line of the stream is one
// message to the client. An error is a message too, because a browser cannot see the status of a failed handshake.
import { once } from 'node:events'
import type { TextSocket, WebSocketOffer } from '@coppice/runtime/server'
import { SERVER_STOPPED, type EtcdError } from '../errors.ts'
import type { IncomingMessage, Socket } from '../node-types.ts'
import { asBuffer } from '../schema/fields.ts'
import { maxRequestBytes, runStream } from '../services/admission.ts'
import type { Call, StreamingMethod, Write } from '../services/method.ts'
import { maxJsonBytes, parseBody } from './body.ts'
import type { Carrier } from './call.ts'
import { errorLine, linesOf, resultLine } from './lines.ts'

/** A browser cannot set headers, so it offers this subprotocol, and its token as a second one. */
const BEARER = 'Bearer'
const CloseCode = { NORMAL: 1000, GOING_AWAY: 1001, INTERNAL_ERROR: 1011 } as const

export class WebSocketStream implements Carrier {
  readonly request: IncomingMessage
  readonly authorization: string | undefined
  readonly output: Socket
  readonly authenticated: () => void
  readonly #socket: TextSocket
  readonly #method: StreamingMethod
  /** Whether a message has been sent in part. An error cannot be reported then. */
  #isInsideMessage = false

  /** Returns undefined if the handshake fails. */
  static accept(offer: WebSocketOffer, method: StreamingMethod): WebSocketStream | undefined {
    const socket = offer.accept({ maxMessageBytes: maxJsonBytes(maxRequestBytes(method)), protocol: BEARER })
    return socket && new WebSocketStream(offer, socket, method)
  }

  private constructor({ request, authenticated }: WebSocketOffer, socket: TextSocket, method: StreamingMethod) {
    const { authorization, 'sec-websocket-protocol': protocols = '' } = request.headers
    const [scheme, token] = protocols.split(',').map((each) => each.trim())
    this.request = request
    this.authorization = scheme === BEARER && token !== undefined ? token : authorization
    this.output = request.socket
    this.authenticated = authenticated
    this.#socket = socket
    this.#method = method
  }

  async run(call: Call): Promise<void> {
    const { signal } = call
    const write: Write = async (bytes, endsMessage) => {
      signal.throwIfAborted()
      if (!this.#send(bytes, endsMessage)) await once(this.output, 'drain', { signal })
    }
    const send = (response: object): Promise<void> => write(Buffer.from(resultLine(this.#method, response)), true)
    const requests = this.#requestsIn(this.#socket.messages())
    await runStream(call, () => this.#method.stream(call, requests, send, write))
    this.#socket.close(CloseCode.NORMAL)
  }

  sendError(error: EtcdError): void {
    if (this.#isInsideMessage) return this.#socket.close(CloseCode.INTERNAL_ERROR)
    this.#send(Buffer.from(errorLine(error)), true)
    this.#socket.close(error === SERVER_STOPPED ? CloseCode.GOING_AWAY : CloseCode.NORMAL)
  }

  async *#requestsIn(messages: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
    for await (const message of messages)
      for (const json of parseBody(asBuffer(message))) yield this.#method.request.parseJson(json)
  }

  /** Takes whole lines, or a part of one line. Returns false if the caller must wait for the socket to drain. */
  #send(bytes: Uint8Array, endsLine: boolean): boolean {
    this.#isInsideMessage = !endsLine
    if (!endsLine) return this.#socket.send(bytes, false)
    let hasSpace = true
    for (const line of linesOf(bytes)) hasSpace = this.#socket.send(line.subarray(0, -1), true)
    return hasSpace
  }
}
