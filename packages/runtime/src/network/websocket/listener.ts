// The listening side of a server's port. It accepts WebSockets, and passes the requests of HTTP/1.1 and HTTP/2 through
// the same checks to the same routes.
import { createServer, IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { parseHostPort, textOfHostPort } from '@coppice/protocol'
import { WebSocketServer } from './ws.ts'
import { NO_ROUTE, plainConnect } from '../http/client.ts'
import type { Channel, Dial, Listener, OnRefused, Transport } from '../link/channel.ts'
import { connectionOf, isGrpc, type OnRequest, type WebSocketOffer } from '../http/request.ts'
import { Http2Session } from '../http2/session.ts'
import { onAccepted } from '../../process/time/paced-reads.ts'
import { AcceptWait } from './accept-wait.ts'
import { clearTimeout, setTimeout } from '../../process/time/timers.ts'
import type { TlsVersion } from '../tls/client-handshakes.ts'
import { rateLimited } from './refusal-log.ts'
import type { Server, ServerResponse, Socket } from '../../process/node-types.ts'
import { accepted } from '../../process/open-files.ts'
import { prefetchAddress } from '../dns/lookup.ts'
import { probePort } from './probe-port.ts'
import { divertHttp2 } from '../http2/preface.ts'
import { isOwnName, originRefusal, senderOf } from '../http/origin.ts'
import { CoppiceSocket, SOCKET_LIMITS } from './socket.ts'
import { StartupError } from '../../process/startup-error.ts'
import { unauthenticated } from './unauthenticated.ts'
import type { ChangingClientTrust } from '../tls/client-trust.ts'
import { proofOf } from '../tls/proof.ts'
import { dialWs, WsChannel } from './ws-channel.ts'
import { acceptTextSocket } from './text-socket.ts'
import { Relay } from './relay.ts'

/** The time for the headers of a request, and again for its body, in ms. Node checks headers every LOOK_EVERY_MS. */
const REQUEST_MS = 5_000
const LOOK_EVERY_MS = 1_000
/** An admitted caller gets REQUEST_MS again whenever it has sent this much in that time. */
const PROGRESS_BYTES = 1_024
/**
 * A connection that an HTTP handler has kept open is closed after this many ms without a request. Clients' connection
 * pools close their idle connections sooner.
 */
const KEEP_ALIVE_MS = 120_000

const GRPC_OVER_HTTP1 = 'gRPC needs HTTP/2, but this call arrived over HTTP/1.1; check the configuration of the proxy'

/** A server without a certificate dials this path, so that its input does not take turns with that of clients. */
const SERVER_PATH = '/?server'

const SOCKETS = { ...SOCKET_LIMITS, clientTracking: false, WebSocket: CoppiceSocket } as const

/** The options of a listener. */
export interface ListenOptions {
  /** Handles HTTP requests before the server's own routes. */
  readonly requests?: OnRequest | undefined
  /** The origins of other web pages that may connect to the server, as `https://host[:port]`. */
  readonly allowOrigins?: readonly string[] | undefined
  /** The oldest version of TLS that clients may use. Default: 1.3. */
  readonly tlsMinVersion?: TlsVersion | undefined
  /** The CAs, as PEM, whose client certificates identify users of the etcd API. */
  readonly userCas?: string | undefined
  /** @internal Takes the place of `userCas`, and can change while the server runs. */
  readonly clientTrust?: ChangingClientTrust | undefined
}

/**
 * A server that accepts connections and passes them on to a listener's HTTP server, for example after terminating TLS.
 */
export interface Entrance {
  readonly server: Server
  /**
   * Returns the one-line reason why requests on this socket are refused, or undefined if they are allowed. A refusal
   * has already been logged.
   */
  refuse(socket: Socket): string | undefined
  needsToken(): boolean
  /** Whether the server's certificate is valid for this host name. */
  hasName(name: string): boolean
}

const itself: (http: Server) => Entrance = (http) => ({
  server: http,
  refuse: () => undefined,
  needsToken: () => false,
  hasName: () => false,
})

/**
 * Node treats every request with an Upgrade header as an upgrade. This class leaves only those to WebSocket, so that a
 * request with another offer, such as h2c, is answered as usual (RFC 9110, section 7.8).
 */
class Request extends IncomingMessage {
  declare offersUpgrade: boolean | null

  get upgrade(): boolean {
    if (this.offersUpgrade !== true) return false
    return this.method === 'CONNECT' || (this.method === 'GET' && this.headers.upgrade?.toLowerCase() === 'websocket')
  }

  set upgrade(offered: boolean | null) {
    this.offersUpgrade = offered
  }
}

/** Accepts WebSockets on host:port; port 0 takes a free one. */
export async function listenOn(
  address: string,
  onChannel: (channel: Channel, from: string) => void,
  onRefused: OnRefused = () => undefined,
  { requests = nobody, allowOrigins = [] }: ListenOptions = {},
  onRequest: OnRequest = nobody,
  entranceOf = itself,
  relay = new Relay(),
): Promise<Listener> {
  const at = parseHostPort(address)
  if (at === undefined) throw new StartupError('ADDRESS_UNUSABLE', `'${address}' is not a valid address; use host:port`)
  const { host, port } = at
  const timing = { requestTimeout: 0, headersTimeout: REQUEST_MS, connectionsCheckingInterval: LOOK_EVERY_MS }
  const http = createServer({ ...timing, keepAliveTimeout: KEEP_ALIVE_MS, IncomingMessage: Request })
  /** The HTTP connections that `unauthenticated` may no longer close when the listener closes. */
  const kept = new Set<Socket>()
  const keep = (socket: Socket): void => {
    if (!kept.has(socket) && !socket.destroyed) kept.add(socket.once('close', () => kept.delete(socket)))
  }
  divertHttp2(http, (socket) => {
    keep(socket)
    const session: Http2Session = new Http2Session(socket, {
      needsToken: needsToken(),
      refusal: () => refuse(socket),
      onRequest: (request, response) => route(request, response, () => session.authenticated()),
    })
    if (onRequest.http2?.(session) !== true) session.start()
  })
  const report = rateLimited(onRefused)
  const { server, refuse, needsToken, hasName } = entranceOf(http)
  void accepted.limits
  const acceptWait = new AcceptWait()
  server.on('connection', (socket: Socket) => {
    acceptWait.onAccepted(socket, onAccepted())
    takePlace(socket)
  })
  const upgrader = new WebSocketServer({ ...SOCKETS, noServer: true })
  const policy = { allowOrigins, hasName, needsToken }
  const refusalOf = (request: IncomingMessage, socket: Socket): string | undefined => {
    const refusal = refuse(socket)
    if (refusal !== undefined || senderOf(request, policy) !== 'foreign') return refusal
    const foreign = originRefusal(request)
    report(nameOf(socket), foreign)
    return foreign
  }
  const route = (request: IncomingMessage, response: ServerResponse, onAdmitted: () => void): void => {
    const socket = connectionOf(request)
    let isAdmitted = false
    const authenticated = (): void => {
      isAdmitted = true
      onAdmitted()
    }
    abortIfLate(request, () => isAdmitted)
    const refusal = refusalOf(request, socket)
    if (refusal !== undefined)
      return void response.writeHead(403, refusal, { 'content-type': 'text/plain; charset=utf-8' }).end(`${refusal}\n`)
    if (relay.takeRequest(request, response)) return
    const proof = proofOf(socket)
    const byOwnName = isOwnName(request, policy)
    const isOtherPage = senderOf(request, policy) !== 'own'
    const asker = { peer: proof?.name, secure: proof !== undefined, byOwnName, isOtherPage, authenticated }
    if (requests(request, response, asker) || onRequest(request, response, asker)) return
    if (isGrpc(request.method, request.headers['content-type']))
      report(nameOf(socket), GRPC_OVER_HTTP1, 'GRPC_OVER_HTTP1')
    describeProtocols(response)
  }
  http.on('request', (request, response) => {
    const { socket } = request
    unauthenticated.stopTimer(socket)
    toOriginForm(request)
    // Close the connection after the response. Node closes idle connections only if the HTTP server itself is
    // listening, which is not always the case here.
    response.setHeader('connection', 'close')
    route(request, response, () => {
      // All callers of a proxy have one address, so the limit for that address must not evict those with a token.
      unauthenticated.onData(socket)
      keep(socket)
    })
  })
  http.on('upgrade', (request, _, head) => {
    const { socket } = request
    kept.delete(socket)
    toOriginForm(request)
    const refusal = refusalOf(request, socket)
    if (refusal !== undefined) return turnAway(socket, 403, refusal)
    if (relay.takeUpgrade(request, head, (status, reason) => turnAway(socket, status, reason))) return
    const offer: WebSocketOffer = {
      request,
      authenticated: () => unauthenticated.onData(socket),
      accept: (options) => acceptTextSocket(request, head, options),
      refuse: (status, reason) => turnAway(socket, status, reason),
    }
    if (onRequest.webSocket?.(offer) === true) {
      unauthenticated.stopTimer(socket)
      // Node no longer handles the socket's errors, and the route may take a while to accept it.
      return keep(socket.on('error', () => socket.destroy()))
    }
    upgrader.handleUpgrade(request, socket, head, (ws) => {
      const channel = new WsChannel(ws, socket)
      if (channel.hasServerCertificate || (request.url === SERVER_PATH && !needsToken())) channel.prioritize()
      onChannel(channel, nameOf(socket))
    })
  })
  await bound(server, host, port)
  const { address: ip, port: boundPort } = server.address() as AddressInfo
  return {
    address: textOfHostPort({ host: ip, port: boundPort }),
    full: () => (accepted.count - unauthenticated.count > accepted.limits.clients ? fullMessage() : undefined),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        unauthenticated.leave(boundPort)
        http.closeAllConnections()
        for (const socket of kept) socket.destroy()
      }),
  }
}

const nobody: OnRequest = () => false

function abortIfLate(request: IncomingMessage, isAdmitted: () => boolean): void {
  const { socket } = request
  let { bytesRead } = socket
  const check = (): void => {
    if (request.complete) return
    if (!isAdmitted() || socket.bytesRead - bytesRead < PROGRESS_BYTES) return void socket.destroy()
    ;({ bytesRead } = socket)
    timer = setTimeout(check, REQUEST_MS).unref()
  }
  let timer = setTimeout(check, REQUEST_MS).unref()
  request.once('close', () => request.complete && clearTimeout(timer))
}

/** A proxy may send a whole URL as the target, whose host then replaces the Host header (RFC 9112, section 3.2.2). */
function toOriginForm(request: IncomingMessage): void {
  const [, host, rest] = /^https?:\/\/([^/?]+)\/?(.*)$/i.exec(request.url ?? '') ?? []
  if (host === undefined) return
  request.url = `/${rest}`
  request.headers.host = host
}

/** The response to an HTTP request that has no route. */
function describeProtocols(response: ServerResponse): void {
  response
    .writeHead(NO_ROUTE, { 'content-type': 'text/plain', upgrade: 'websocket' })
    .end('This is a Coppice server. Connect to it with a Coppice client, over WebSocket.\n')
}

function nameOf(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? '?'}`
}

/**
 * Counts a new connection against the process's limit. Above the limit, the connection is refused before anything is
 * read from it, because each connection uses a file descriptor that a server may need.
 */
function takePlace(socket: Socket): void {
  accepted.count++
  socket.once('close', () => accepted.count--)
  if (accepted.count > accepted.limits.all && !unauthenticated.makeSpace()) turnAway(socket, 503, fullMessage())
  else unauthenticated.admit(socket)
}

function turnAway(socket: Socket, status: number, reason: string): void {
  // Handle socket errors here, because Node no longer handles them after an upgrade request.
  socket.on('error', () => socket.destroy())
  socket.end(`HTTP/1.1 ${status} ${reason}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`)
  socket.destroySoon()
}

function fullMessage(): string {
  const { files, clients } = accepted.limits
  return `the server has ${clients} client connections, the maximum that its limit of ${files} open files allows`
}

/** A fleet reconnects all at once, and a connection that finds this queue full loses a second. Node's default is 511. */
const BACKLOG = 4_096

function bound(server: Server, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => reject(explainedError(error, host, port)))
    server.listen(port, host, BACKLOG, resolve)
  })
}

function explainedError(error: NodeJS.ErrnoException, host: string, port: number): Error {
  if (error.code === 'EADDRINUSE') {
    return new StartupError('PORT_TAKEN', `port ${port} of ${host} is taken by another process`, error)
  }
  return new StartupError('ADDRESS_UNUSABLE', `cannot listen on port ${port} of ${host}: ${error.message}`, error)
}

/** WebSockets over TCP, without TLS. */
export function plainTransport(options: ListenOptions = {}): Transport {
  const dial: Dial = (address, path = SERVER_PATH) => dialWs(address, path)
  return {
    dial,
    dialForCallers: dial,
    connect: plainConnect,
    knock: probePort,
    prefetch: prefetchAddress,
    listen: (address, onChannel, onRefused, onRequest, relayTargets) =>
      listenOn(address, onChannel, onRefused, options, onRequest, itself, new Relay(relayTargets)),
  }
}

/** WebSockets over TCP. */
export const wsTransport: Transport = plainTransport()
