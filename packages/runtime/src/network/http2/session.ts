// One accepted HTTP/2 connection. It passes bytes between the socket and the HTTP/2 core, with one write per turn of the
// event loop. A stream is either a gRPC call or a request for the routes that HTTP/1.1 has too.
import { Socket as NetSocket } from 'node:net'
import { Writer } from '@coppice/protocol'
import { ServerConnection } from './core/connection.ts'
import { ErrorCode } from './core/frames.ts'
import { encodeHeaders } from './core/hpack.ts'
import { headerOf, type RequestHead } from './core/request-head.ts'
import { isGrpc, type Http2Connection, type OnGrpcCall, type StreamHandler } from '../http/request.ts'
import type { IncomingMessage, ServerResponse, Socket } from '../../process/node-types.ts'
import { PacedReads } from '../../process/time/paced-reads.ts'
import { clearInterval, monotonicMs, setInterval, wallMs, type Timer } from '../../process/time/timers.ts'
import { afterTurn } from '../../process/time/turn.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import { expiryOf } from '../tls/open-connections.ts'
import { proofOf } from '../tls/proof.ts'
import { shareBuffer } from '../websocket/socket-reads.ts'
import { unauthenticated } from '../websocket/unauthenticated.ts'
import { isValidInHttp1, StreamExchange } from './exchange.ts'

/** The most that one turn writes, and also the most that waits in the socket before the connection stops writing. */
const WRITE_BYTES = 256 * 1024
/** The last frame of a turn may exceed the limit. */
const OUTPUT_BYTES = WRITE_BYTES + 32 * 1024
const MAX_SPARE_BUFFERS = 4
const ANONYMOUS_WRITE_BYTES = 16 * 1024
/** The input that is handled without a look at the clock: a few hundred small requests. */
const READ_BYTES = 16 * 1024
const TICK_MS = 1_000
/** How long a connection that has ended waits for the client to read the rest and to close its side, in ms. */
const LINGER_MS = 10_000
/** A connection on which no caller has shown a valid token gets GOAWAY this long after its first request, in ms. */
const ANONYMOUS_MS = 5_000
/** How long the gRPC calls of such a connection may then go on, in ms. */
const ANONYMOUS_GRACE_MS = 10_000

const BAD_REQUEST = encodeHeaders({ ':status': '400' })
/** The status is UNAVAILABLE, after which a client or a proxy tries its other endpoints. */
const NO_GRPC = encodeHeaders({
  ':status': '200',
  'content-type': 'application/grpc',
  'grpc-status': '14',
  'grpc-message': 'this server has no etcd API: use the port of a replica that hosts the key-value store',
})

/** Writing is synchronous, so all connections share one buffer. */
let output: Writer | undefined
const spareBuffers: Uint8Array[] = []
const sessions = new Set<Http2Session>()
/** Runs only while there are sessions. */
let ticker: Timer | undefined

/** The listener that has accepted a connection. */
export interface SessionOwner {
  readonly needsToken: boolean
  refusal(): string | undefined
  onRequest(request: IncomingMessage, response: ServerResponse): void
}

export class Http2Session implements Http2Connection {
  readonly socket: Socket
  readonly peer: CertificateName | undefined
  readonly core: ServerConnection
  readonly #owner: SessionOwner
  readonly #streams = new Map<number, StreamHandler>()
  /** When the client is asked to reconnect because its certificate will expire, in ms since 1970. */
  readonly #goAwayAtMs: number
  #onCall: OnGrpcCall | undefined
  /**
   * When the first request arrived; undefined once any caller on it has shown a valid token. A refusal never sets it
   * again, because a proxy carries many callers on one connection. Infinity for an unused connection: a gRPC client keeps
   * one to each endpoint, and would redial it. Pings and the limits on unauthenticated connections still apply to it.
   */
  #anonymousSince: number | undefined
  #endedAt: number | undefined
  #isFlushDue = false
  /** Whether the last tick has found the socket full. It then drains only if the peer acknowledges bytes. */
  #wasFull = false

  constructor(socket: Socket, owner: SessionOwner) {
    const now = monotonicMs()
    this.socket = socket
    this.peer = proofOf(socket)?.name
    this.core = new ServerConnection(now, !owner.needsToken)
    this.#owner = owner
    this.#goAwayAtMs = expiryOf(socket).drainAtMs
    socket.allowHalfOpen = false
    unauthenticated.stopTimer(socket)
    if (owner.needsToken) this.#anonymousSince = Infinity
    else unauthenticated.knows(socket)
  }

  start(onCall?: OnGrpcCall): void {
    const { socket } = this
    if (socket.destroyed) return
    this.#onCall = onCall
    if (sessions.add(this).size === 1)
      ticker = setInterval(() => sessions.forEach((each) => each.#tick(monotonicMs())), TICK_MS).unref()
    socket.on('drain', () => {
      if (this.#wasFull) this.core.onPeerAlive(monotonicMs())
      this.flushSoon()
    })
    socket.once('close', () => {
      sessions.delete(this)
      if (sessions.size === 0) clearInterval(ticker)
      this.#close('the connection is closed')
    })
    const reads = new PacedReads(socket, (bytes, mayGoOn) => this.#receive(bytes, mayGoOn))
    socket.setNoDelay(true).on('data', (chunk: Buffer) => reads.push(chunk))
    shareBuffer(socket, (bytes) => {
      // Requests keep their bytes. The first bytes of the connection may still wait in the stream.
      const chunk = Buffer.from(bytes)
      if (socket.readableLength > 0) socket.push(chunk)
      else reads.push(chunk)
    })
    socket.resume()
  }

  refusal(): string | undefined {
    return this.#owner.refusal()
  }

  authenticated(): void {
    if (this.#anonymousSince === undefined) return
    this.#anonymousSince = undefined
    unauthenticated.knows(this.socket)
    this.core.authenticate()
    this.flushSoon()
  }

  flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    afterTurn(this.#flush)
  }

  drain(): void {
    this.core.shutDown(monotonicMs(), 'the server is stopping')
    for (const stream of this.#streams.values()) stream.onDraining()
    this.flushSoon()
  }

  #tick(now: number): void {
    if (this.#endedAt !== undefined && now - this.#endedAt >= LINGER_MS) this.socket.destroy()
    const anonymousMs = now - (this.#anonymousSince ?? now)
    const reason = 'this connection has shown no valid token'
    if (anonymousMs >= ANONYMOUS_MS + ANONYMOUS_GRACE_MS && !this.#isCallerWaiting) this.#close(reason)
    else if (anonymousMs >= ANONYMOUS_MS) this.core.shutDown(now, reason)
    if (wallMs() >= this.#goAwayAtMs) this.core.shutDown(now, 'the client certificate is about to expire')
    this.#wasFull = this.socket.writableNeedDrain
    this.core.tick(now)
    if (this.core.hasOutput || this.core.isClosed) this.flushSoon()
  }

  /**
   * A login may take any time, and so may a route, as over HTTP/1.1. A relay, for example, never learns whether its
   * caller has a token.
   */
  get #isCallerWaiting(): boolean {
    return [...this.#streams.values()].some((each) =>
      each instanceof StreamExchange ? !each.response.writableEnded : each.isLoggingIn === true,
    )
  }

  /** Returns the number of bytes that are left for a later turn. */
  #receive(bytes: Uint8Array, mayGoOn: () => boolean): number {
    let at = 0
    do {
      const length = Math.min(READ_BYTES, bytes.length - at)
      this.core.receive(monotonicMs(), Buffer.from(bytes.buffer, bytes.byteOffset + at, length))
      this.#dispatch()
      at += length
    } while (at < bytes.length && mayGoOn())
    this.flushSoon()
    return bytes.length - at
  }

  #close(reason: string): void {
    this.core.close(ErrorCode.NO_ERROR, reason)
    this.#dispatch()
  }

  readonly #flush = (): void => {
    const { core, socket } = this
    const maxBytes = this.#anonymousSince === undefined ? WRITE_BYTES : ANONYMOUS_WRITE_BYTES
    // A socket reports `drain` only after its own limit has been reached.
    const hasSpace = socket.writableLength < maxBytes || !socket.writableNeedDrain
    this.#isFlushDue = false
    if (this.#endedAt === undefined && socket.writable && (hasSpace || core.isClosed)) {
      output ??= new Writer(OUTPUT_BYTES)
      output.reset()
      core.flush(output, maxBytes)
      if (output.length > 0) send(socket, output)
      if (core.isClosed) {
        this.#endedAt = monotonicMs()
        socket.end()
      } else if (core.hasOutput) this.flushSoon()
    }
    this.#dispatch()
  }

  #dispatch(): void {
    for (const event of this.core.takeEvents()) {
      if (event.kind === 'request') {
        this.#onRequest(event.id, event.head)
        continue
      }
      const stream = this.#streams.get(event.id)
      if (stream === undefined) continue
      if (event.kind === 'data') stream.onData(event.bytes)
      else if (event.kind === 'end') stream.onEnd()
      else if (event.kind === 'drain') stream.onDrain()
      else {
        this.#streams.delete(event.id)
        stream.onClosed()
      }
    }
  }

  #onRequest(id: number, head: RequestHead): void {
    if (this.#anonymousSince === Infinity) this.#anonymousSince = monotonicMs()
    if (isGrpc(head.method, headerOf(head, 'content-type'))) {
      if (this.#onCall === undefined) return this.core.finish(id, NO_GRPC)
      const call = this.#onCall(id, head)
      if (call !== undefined) this.#streams.set(id, call)
    } else if (isValidInHttp1(head)) {
      const exchange = new StreamExchange(this, id, head)
      this.#streams.set(id, exchange)
      this.#owner.onRequest(exchange.request, exchange.response)
    } else this.core.finish(id, BAD_REQUEST)
  }
}

/** A large write lends its buffer to the socket, because fresh memory for a copy costs more than the write itself. */
function send(socket: Socket, out: Writer): void {
  if (out.length < WRITE_BYTES / 2 || !(socket instanceof NetSocket)) return void socket.write(Buffer.from(out.view()))
  const { buffer } = out
  out.buffer = spareBuffers.pop() ?? new Uint8Array(OUTPUT_BYTES)
  socket.write(buffer.subarray(0, out.length), (error) => {
    if (!error && spareBuffers.length < MAX_SPARE_BUFFERS) spareBuffers.push(buffer)
  })
}
