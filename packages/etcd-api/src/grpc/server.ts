// Serves gRPC on the connections that the replica's listener has recognized as HTTP/2.
import { createServer, type IncomingHttpHeaders, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { Http2Connection } from '@coppice/runtime/server'
import { tokenOfConnection } from '../credentials.js'
import { Code, EtcdError, toEtcdError, tooManyRequests } from '../errors.js'
import { METHODS } from '../services/index.js'
import type { Gateway } from '../services/method.js'
import { unsupported } from '../services/unsupported.js'
import { failStream, GrpcCall, type Peer } from './call.js'

/**
 * The maximum number of calls per connection. It limits the open streams, and also counts calls that are still running
 * after their stream was reset.
 */
const MAX_CALLS_PER_CONNECTION = 4_096
/** The flow-control windows, which bound the unread request bytes of a stream and of a connection. */
const STREAM_WINDOW_BYTES = 256 * 1024
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024
/** A connection whose unsent responses exceed this many megabytes cannot open further streams. */
const MAX_SESSION_MEMORY_MB = 256

const BY_NAME = new Map(METHODS.map((method) => [method.name, method]))

export class GrpcServer {
  readonly #gateway: Gateway
  readonly #http2 = createServer({
    maxSessionMemory: MAX_SESSION_MEMORY_MB,
    settings: { maxConcurrentStreams: MAX_CALLS_PER_CONNECTION, initialWindowSize: STREAM_WINDOW_BYTES },
  })

  constructor(gateway: Gateway) {
    this.#gateway = gateway
  }

  accept(connection: Http2Connection): void {
    const onSession = (session: ServerHttp2Session): void => this.#serve(session, connection)
    // The HTTP/2 server emits `session` synchronously, so the listener can be removed right afterwards. If TLS
    // negotiated another protocol, the server closes the socket instead.
    this.#http2.on('session', onSession).emit('connection', connection.socket)
    this.#http2.off('session', onSession)
  }

  #serve(session: ServerHttp2Session, connection: Http2Connection): void {
    let isAuthenticated = false
    const peer: Peer = {
      address: `${connection.socket.remoteAddress}:${connection.socket.remotePort}`,
      token: tokenOfConnection(connection.socket, connection.peer),
      authenticated: () => {
        if (!isAuthenticated) connection.authenticated()
        isAuthenticated = true
      },
    }
    let running = 0
    const finished = (): void => void running--
    session.once('connect', () => session.destroyed || session.setLocalWindowSize(CONNECTION_WINDOW_BYTES))
    session.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      // Stream errors can be ignored: a reset by the client also emits `close`, and that event ends the call.
      stream.on('error', ignore)
      if (headers[':method'] !== 'POST' || headers['content-type']?.startsWith('application/grpc') !== true) {
        stream.respond({ ':status': 415, 'content-type': 'text/plain' })
        if (stream.writable) stream.end('This port serves only gRPC over HTTP/2. Use HTTP/1.1 for everything else.\n')
        return
      }
      try {
        const refusal = connection.refusal()
        if (refusal !== undefined) throw new EtcdError(Code.UNAUTHENTICATED, refusal)
        const method = BY_NAME.get(headers[':path'] ?? '')
        if (method === undefined) throw unsupported(headers[':path'] ?? '')
        if (running >= MAX_CALLS_PER_CONNECTION)
          throw tooManyRequests(`this connection already has ${running} calls running, which is the limit`)
        const call = new GrpcCall(this.#gateway, peer, stream, headers)
        running++
        void call.serve(method).then(finished)
      } catch (error) {
        failStream(stream, toEtcdError(error))
      }
    })
  }
}

function ignore(): void {}
