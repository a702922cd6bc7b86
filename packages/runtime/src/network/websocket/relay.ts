// Forwards a client's request or WebSocket to another server of the cluster, for clients that can reach only this
// server. The relay presents no certificate and adds no rights: the other server authorizes the client's token.
import { request as send, type IncomingHttpHeaders } from 'node:http'
import { pipeline } from 'node:stream'
import { plainConnect, type Connect } from '../http/client.ts'
import { parseRelayPath } from '../http/relay-path.ts'
import { CONNECTION_HEADERS } from '../http/request.ts'
import type { RelayTargets } from '../link/channel.ts'
import type { IncomingMessage, ServerResponse, Socket } from '../../process/node-types.ts'
import { accepted } from '../../process/open-files.ts'
import { clearTimeout, setTimeout } from '../../process/time/timers.ts'
import { proofOf } from '../tls/proof.ts'
import { unauthenticated } from './unauthenticated.ts'

const CONNECT_TIMEOUT_MS = 1_000
/**
 * The fraction of the client connections that may be relayed. The share is limited because a relay cannot tell whether
 * a client is authorized.
 */
const MAX_SHARE = 1 / 4

type Reject = (status: number, reason: string) => void

/** The number of relayed connections in this process. */
let relayed = 0

export class Relay {
  readonly #targets: RelayTargets
  readonly #connectSecure: Connect

  /** `connectSecure` opens the onward connection for clients that connected with TLS. */
  constructor(targets: RelayTargets = () => 'self', connectSecure: Connect = plainConnect) {
    this.#targets = targets
    this.#connectSecure = connectSecure
  }

  /**
   * Relays an HTTP request to another server. Returns false, without handling the request, if the request is for this
   * server.
   */
  takeRequest(request: IncomingMessage, response: ServerResponse): boolean {
    const reject: Reject = (status, reason) => void response.writeHead(status).end(`${reason}\n`)
    return this.#take(request, reject, (upstream, path) => {
      const { method } = request
      // A body needs explicit framing with every method, or the other server would read it as a further request.
      const framing = request.headers['content-length'] === undefined ? { 'transfer-encoding': 'chunked' } : {}
      const headers = { ...endToEnd(request.headers), ...framing }
      const passed = send({ createConnection: () => upstream, method, path, headers }, (answer) => {
        response.writeHead(answer.statusCode!, endToEnd(answer.headers)).flushHeaders()
        // A failure destroys both streams, which is how the client learns of it.
        pipeline(answer, response, () => upstream.destroy())
      })
      request.pipe(passed.on('error', () => response.destroy()))
    })
  }

  /**
   * Relays a WebSocket upgrade to another server, and then copies bytes in both directions without parsing them.
   * Returns false, without handling the upgrade, if the upgrade is for this server.
   */
  takeUpgrade(request: IncomingMessage, head: Uint8Array, reject: Reject): boolean {
    const { socket, method, rawHeaders } = request
    return this.#take(request, reject, (upstream, path) => {
      const lines = rawHeaders.map((text, i) => (i % 2 === 0 ? `${text}: ` : `${text}\r\n`))
      upstream.write(`${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1')
      upstream.write(head)
      upstream.once('close', () => socket.destroySoon())
      socket.pipe(upstream).pipe(socket)
    })
  }

  #take(request: IncomingMessage, reject: Reject, pass: (upstream: Socket, path: string) => void): boolean {
    const asked = parseRelayPath(request.url)
    if (asked === undefined) return false
    const addresses = this.#targets(asked.address)
    if (addresses === 'self') {
      request.url = asked.path
      return false
    }
    request.socket.on('error', () => request.socket.destroy())
    if (addresses.length === 0) reject(404, 'no server of this cluster is known at that address')
    else if (parseRelayPath(asked.path) !== undefined) reject(400, 'a request cannot be relayed more than once')
    else if (relayed >= accepted.limits.clients * MAX_SHARE)
      reject(503, 'this server is already relaying too many connections')
    else void this.#connect(request.socket, addresses, reject, (upstream) => pass(upstream, asked.path))
    return true
  }

  async #connect(
    client: Socket,
    addresses: readonly string[],
    reject: Reject,
    pass: (upstream: Socket) => void,
  ): Promise<void> {
    relayed++
    accepted.count++
    client.once('close', () => {
      relayed--
      accepted.count--
    })
    unauthenticated.onData(client)
    // Use TLS for the onward connection only if the client used TLS. Otherwise the target server would mistake a
    // plaintext client for a TLS client.
    const connect = proofOf(client) === undefined ? plainConnect : this.#connectSecure
    const problems: string[] = []
    for (const address of addresses) {
      const timeoutMs = address === addresses.at(-1) ? 3 * CONNECT_TIMEOUT_MS : CONNECT_TIMEOUT_MS
      const upstream = await inTime(connect(address), timeoutMs).catch((error: NodeJS.ErrnoException) => {
        problems.push(`${address} (${error.code ?? error.message})`)
      })
      if (client.destroyed) return void upstream?.destroy()
      if (upstream === undefined) continue
      client.once('close', () => upstream.destroy())
      return pass(upstream.setNoDelay())
    }
    // Replace all characters outside printable ASCII, because the reason becomes part of an HTTP status line.
    reject(502, `the relay cannot reach ${problems.join(', ')}`.replaceAll(/[^ -~]/g, ' '))
  }
}

function endToEnd(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !CONNECTION_HEADERS.has(name) && name !== 'trailer'),
  )
}

function inTime(connecting: Promise<Socket>, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new Error('timed out'))
      connecting.then((late) => late.destroy(), reject)
    }, timeoutMs)
    connecting.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
