// The part of HTTP/2 that a member of the fleet needs. With node:http2, the clients take more CPU time than the servers,
// and a large fleet starves in its own processes. Response headers are not decoded, and requests are too small and too
// rare to fill a flow-control window.
import net from 'node:net'
import tls from 'node:tls'

const [DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE] = [0, 1, 3, 4, 6, 7, 8]
const [END_STREAM, ACK, END_HEADERS] = [1, 1, 4]
const HEAD_BYTES = 9
const INITIAL_WINDOW_SIZE = [0, 4]
const ONE_GIB = [0x40, 0, 0, 0]
const EMPTY = Buffer.alloc(0)
const PREFACE = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  frameOf(SETTINGS, 0, 0, [...INITIAL_WINDOW_SIZE, ...ONE_GIB]),
  frameOf(WINDOW_UPDATE, 0, 0, ONE_GIB),
])
/** The key exchange of Go's clients. Node's default depends on the host, and P-384 takes four times the CPU time. */
const secureContext = tls.createSecureContext({ ecdhCurve: 'X25519' })
const readBuffer = Buffer.alloc(64 * 1_024)

export class GrpcConnection {
  #socket
  #headers
  #streams = new Map()
  #lastId = -1
  #unparsed = EMPTY

  /** A failure or a GOAWAY closes the connection, which ends all its streams. */
  constructor(address, isSecure, token) {
    const [host, port] = address.split(':')
    const onread = { buffer: readBuffer, callback: (length) => this.#read(readBuffer.subarray(0, length)) }
    // The servers are this benchmark's own, and etcd signs its certificates itself.
    this.#socket = isSecure
      ? tls.connect({ host, port, onread, secureContext, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
      : net.connect({ host, port, onread })
    this.#socket.on('error', () => this.close()).on('close', () => this.#streams.forEach((_, id) => this.#end(id)))
    this.#socket.setNoDelay().write(PREFACE)
    this.#headers = {
      ':method': 'POST',
      ':scheme': isSecure ? 'https' : 'http',
      ':authority': address,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(token && { token }),
    }
  }

  /** Returns a function that sends bytes on the new stream. The headers go with the first ones. */
  open(path, onData, onEnd) {
    let id
    return (bytes, isLast = false) => {
      const frames = []
      if (id === undefined) {
        id = this.#lastId += 2
        this.#streams.set(id, { onData, onEnd })
        frames.push(frameOf(HEADERS, END_HEADERS, id, literals({ ':path': path, ...this.#headers })))
      }
      this.#socket.write(Buffer.concat([...frames, frameOf(DATA, isLast ? END_STREAM : 0, id, bytes)]))
    }
  }

  close() {
    this.#socket.destroy()
  }

  #read(bytes) {
    let rest = Buffer.concat([this.#unparsed, bytes])
    while (rest.length >= HEAD_BYTES && !this.#socket.destroyed) {
      const end = HEAD_BYTES + rest.readUIntBE(0, 3)
      if (rest.length < end) break
      this.#onFrame(rest[3], rest[4], rest.readUInt32BE(5), rest.subarray(HEAD_BYTES, end))
      rest = rest.subarray(end)
    }
    this.#unparsed = rest.length === 0 ? EMPTY : rest
  }

  #onFrame(type, flags, id, payload) {
    if (type === DATA) this.#streams.get(id)?.onData(payload)
    if (type === RST_STREAM || (type <= HEADERS && flags & END_STREAM)) this.#end(id)
    else if (type === GOAWAY) this.close()
    else if ((type === SETTINGS || type === PING) && flags !== ACK)
      this.#socket.write(frameOf(type, ACK, 0, type === PING ? payload : EMPTY))
  }

  #end(id) {
    this.#streams.get(id)?.onEnd()
    this.#streams.delete(id)
  }
}

function frameOf(type, flags, id, payload) {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + payload.length)
  frame.writeUIntBE(payload.length, 0, 3)
  frame.set([type, flags], 3)
  frame.writeUInt32BE(id, 5)
  frame.set(payload, HEAD_BYTES)
  return frame
}

/** Encodes headers in HPACK without its tables. */
function literals(headers) {
  const fields = Object.entries(headers).map(([name, value]) => `\0${withLength(name)}${withLength(value)}`)
  return Buffer.from(fields.join(''), 'latin1')
}

function withLength(text) {
  if (text.length >= 127) throw new Error(`a header of ${text.length} bytes is too long for this client`)
  return String.fromCharCode(text.length) + text
}
