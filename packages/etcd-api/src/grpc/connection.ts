// The gRPC calls of one HTTP/2 connection. Each call is admitted or refused by itself, because a proxy carries many
// callers on one connection.
import { admitsPassword } from '@coppice/runtime/internal/helpers'
import { AUTHENTICATED, type Http2Connection, type RequestHead, type ServerConnection } from '@coppice/runtime/server'
import { tokenOfConnection } from '../credentials.ts'
import { Code, EtcdError, toEtcdError, tooManyRequests } from '../errors.ts'
import { METHODS } from '../services/index.ts'
import type { Gateway } from '../services/method.ts'
import { ConnectionSlots } from '../services/slots.ts'
import { unsupported } from '../services/unsupported.ts'
import { GrpcCall, type CallOwner } from './call.ts'
import { asRetried } from './retries.ts'
import { errorBlock } from './status.ts'

const BY_NAME = new Map(METHODS.map((method) => [method.name, method]))

export class GrpcConnection implements CallOwner {
  readonly gateway: Gateway
  readonly http2: ServerConnection
  readonly address: string
  readonly certificateToken: string
  readonly slots: ConnectionSlots
  /** Resolves when the socket has closed. */
  readonly closed: Promise<void>
  readonly #accepted: Http2Connection
  /** The calls whose methods are running. A method may outlive a stream that the client has reset. */
  #running = 0
  isDraining = false

  constructor(gateway: Gateway, accepted: Http2Connection) {
    const { socket } = accepted
    this.gateway = gateway
    this.http2 = accepted.core
    this.address = `${socket.remoteAddress}:${socket.remotePort}`
    this.certificateToken = tokenOfConnection(gateway.access, socket)
    this.slots = ConnectionSlots.of(socket)
    this.#accepted = accepted
    this.closed = new Promise((resolve) => socket.once('close', () => resolve()))
    accepted.start((id, head) => this.#onCall(id, head))
    // If the certificate is refused, the connection stays anonymous, and each of its calls reports the reason.
    if (gateway.access.authMode() === 'closed' && this.certificateToken !== '')
      gateway.tokens.verify(this.certificateToken).then(
        () => this.onAuthenticated(),
        () => undefined,
      )
  }

  onAuthenticated(): void {
    this.#accepted.authenticated()
  }

  admitsPassword(): boolean {
    return admitsPassword(this.#accepted.socket)
  }

  onMethodEnded(): void {
    this.#running--
  }

  flushSoon(): void {
    this.#accepted.flushSoon()
  }

  /** Stops accepting calls, and ends those that would wait indefinitely. */
  drain(): void {
    this.isDraining = true
    this.#accepted.drain()
  }

  #onCall(id: number, head: RequestHead): GrpcCall | undefined {
    const method = BY_NAME.get(head.path)
    try {
      const refusal = this.#accepted.refusal()
      if (refusal !== undefined) throw new EtcdError(Code.UNAUTHENTICATED, refusal)
      if (method === undefined) throw unsupported(head.path)
      if (this.#running >= AUTHENTICATED.maxStreams + this.http2.extraStreams)
        throw tooManyRequests(`this connection already has ${this.#running} calls running, which is the limit`)
      const call = new GrpcCall(this, id, head, method)
      this.#running++
      call.start()
      return call
    } catch (error) {
      this.http2.finish(id, errorBlock(asRetried(toEtcdError(error), method), true))
      return undefined
    }
  }
}
