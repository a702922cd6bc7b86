// Presents one HTTP/2 stream as Node's request and response, so that a route is written once for both HTTP versions.
// The stream stands in for the request's socket: a route that destroys its socket resets only that stream.
import { IncomingMessage, METHODS, ServerResponse, type IncomingHttpHeaders } from 'node:http'
import { Writable } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { ErrorCode } from './core/frames.ts'
import { encodeHeaders } from './core/hpack.ts'
import { isPseudo, type RequestHead } from './core/request-head.ts'
import { CONNECTION_HEADERS, type Http2Connection, type StreamHandler } from '../http/request.ts'
import type { Socket, X509Certificate } from '../../process/node-types.ts'
import { certificateFrom, inheritProof, proofOf } from '../tls/proof.ts'

/** Node's HTTP/1.1 server keeps only the first of these headers, and joins the values of the others that routes read. */
const SINGLE_HEADERS = new Set(['authorization', 'content-type', 'host'])
const CONTINUE = encodeHeaders({ ':status': '100' })

/** HTTP/2 allows characters that HTTP/1.1 does not. Routes and the relay rely on the stricter rules. */
export function isValidInHttp1({ method, path, fields }: RequestHead): boolean {
  return (
    METHODS.includes(method) &&
    /^[!-~\x80-\xff]+$/.test(path) &&
    fields.every(({ name, value }) => /^:?[\w!#$%&'*+.^`|~-]+$/.test(name) && /^[\t -~\x80-\xff]*$/.test(value))
  )
}

/** Only Node's own server can clear the flag behind `writableNeedDrain`. */
class StreamResponse extends ServerResponse {}
Object.defineProperty(StreamResponse.prototype, 'writableNeedDrain', {
  get(this: ServerResponse) {
    return this.socket?.writableNeedDrain === true
  },
})

/** The response is written to this stream as its head in the syntax of HTTP/1.1, followed by its plain body. */
export class StreamExchange extends Writable implements StreamHandler {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  bytesRead = 0
  readonly #connection: Http2Connection
  readonly #id: number
  /** The bytes that wait for the route to read them. They are not released, so flow control bounds them. */
  #unreadBytes = 0
  #hasResponded = false
  /** Completes the write whose bytes the core has not sent yet. */
  #onSent: (() => void) | undefined

  constructor(connection: Http2Connection, id: number, head: RequestHead) {
    super()
    this.#connection = connection
    this.#id = id
    const { remoteAddress, remotePort, localAddress, localPort } = connection.socket
    const socket = Object.assign(this, { remoteAddress, remotePort, localAddress, localPort }) as unknown as TLSSocket
    const proof = proofOf(connection.socket)
    if (proof !== undefined) inheritProof(socket, proof)
    this.request = requestOf(socket, head)
    this.request._read = () => this.#release()
    const response = (this.response = new StreamResponse(this.request))
    response.useChunkedEncodingByDefault = false
    response.removeHeader('transfer-encoding')
    response.assignSocket(socket)
    response.once('finish', () => {
      connection.core.end(id)
      connection.flushSoon()
    })
    this.on('drain', () => response.emit('drain'))
    if (this.request.headers.expect?.toLowerCase() === '100-continue') connection.core.inform(id, CONTINUE)
  }

  /** See `connectionOf`. */
  get connectionSocket(): Socket {
    return this.#connection.socket
  }

  onData(bytes: Uint8Array): void {
    this.bytesRead += bytes.length
    this.#unreadBytes += bytes.length
    // A view would keep its whole chunk in memory.
    if (this.request.push(Buffer.from(bytes))) this.#release()
  }

  onEnd(): void {
    this.request.complete = true
    this.request.push(null)
  }

  onDrain(): void {
    const onSent = this.#onSent
    this.#onSent = undefined
    onSent?.()
  }

  onClosed(): void {
    this.destroy()
  }

  /** A GET that is streaming may never end, and its client can repeat it at another server. */
  onDraining(): void {
    if (this.request.method === 'GET' && this.#hasResponded && !this.response.writableEnded) this.destroy()
  }

  getPeerX509Certificate(): X509Certificate | undefined {
    return certificateFrom(this.#connection.socket as TLSSocket)
  }

  /** A route calls this before it waits indefinitely. The connection's pings detect a peer that has vanished. */
  setKeepAlive(): this {
    this.#connection.core.markLongLived(this.#id)
    this.#connection.flushSoon()
    return this
  }

  /** Has no effect, because the connection has other callers. */
  setTimeout(): this {
    return this
  }

  override _writev(parts: { chunk: Buffer }[], done: () => void): void {
    const { core } = this.#connection
    let bytes = parts.length === 1 ? parts[0]!.chunk : Buffer.concat(parts.map(({ chunk }) => chunk))
    // Node writes a head in one piece.
    if (!this.#hasResponded && bytes.length > 0) {
      const end = bytes.indexOf('\r\n\r\n')
      core.respond(this.#id, headerBlockOf(bytes.toString('latin1', 0, end)))
      bytes = bytes.subarray(end + 4)
      this.#hasResponded = true
    }
    this.#connection.flushSoon()
    if (bytes.length === 0) return done()
    core.send(this.#id, bytes)
    this.#onSent = done
  }

  /** The reset reports an error to the client, and the route sees its request and its response close. */
  override _destroy(_error: Error | null, done: () => void): void {
    this.#connection.core.reset(this.#id, ErrorCode.INTERNAL_ERROR)
    this.#connection.flushSoon()
    const { request } = this
    if (!request.destroyed) request.destroy(Object.assign(new Error('aborted'), { code: 'ECONNRESET' }))
    done()
  }

  #release(): void {
    if (this.#unreadBytes === 0) return
    this.#connection.core.release(this.#id, this.#unreadBytes)
    this.#connection.flushSoon()
    this.#unreadBytes = 0
  }
}

function requestOf(socket: Socket, { method, path, authority, fields }: RequestHead): IncomingMessage {
  const values = new Map<string, string>(authority === '' ? [] : [['host', authority]])
  for (const field of fields) {
    const { name, value } = field
    const earlier = values.get(name)
    if (isPseudo(field) || (earlier !== undefined && SINGLE_HEADERS.has(name))) continue
    values.set(name, earlier === undefined ? value : `${earlier}${name === 'cookie' ? ';' : ','} ${value}`)
  }
  const headers: IncomingHttpHeaders = Object.fromEntries(values)
  const version = { httpVersion: '2.0', httpVersionMajor: 2, httpVersionMinor: 0 }
  return Object.assign(new IncomingMessage(socket), version, { method, url: path, headers })
}

function headerBlockOf(head: string): Uint8Array {
  const [statusLine, ...lines] = head.split('\r\n')
  const blocks = [encodeHeaders({ ':status': statusLine!.split(' ')[1]! })]
  for (const line of lines) {
    const name = line.slice(0, line.indexOf(':')).toLowerCase()
    if (!CONNECTION_HEADERS.has(name)) blocks.push(encodeHeaders({ [name]: line.slice(name.length + 1).trim() }))
  }
  return Buffer.concat(blocks)
}
