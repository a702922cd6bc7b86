// A scripted client of the HTTP/2 core. It builds and parses frames without the core's code.
import { Writer } from '@coppice/protocol'
import { ServerConnection } from '../../../../../packages/runtime/src/network/http2/core/connection.ts'
import type { StreamEvent } from '../../../../../packages/runtime/src/network/http2/core/stream.ts'

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
export const [DATA, HEADERS, PRIORITY, RST, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION] = [
  0, 1, 2, 3, 4, 5, 6, 7, 8, 9,
] as const
export const [END_STREAM, ACK, END_HEADERS, PADDED, HAS_PRIORITY] = [1, 1, 4, 8, 32] as const
const ERRORS =
  `NO_ERROR PROTOCOL_ERROR INTERNAL_ERROR FLOW_CONTROL_ERROR SETTINGS_TIMEOUT STREAM_CLOSED FRAME_SIZE_ERROR
  REFUSED_STREAM CANCEL COMPRESSION_ERROR CONNECT_ERROR ENHANCE_YOUR_CALM`.split(/\s+/)

export type Bytes = Uint8Array | readonly number[] | string
export type Header = readonly [name: string, value: string]

export interface Frame {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly payload: Buffer
}

/** Strings are taken as Latin-1. */
export function bytes(...parts: readonly Bytes[]): Buffer {
  return Buffer.concat(
    parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : Buffer.from(part))),
  )
}

export function u32(value: number): Buffer {
  return Buffer.from([value >>> 24, value >>> 16, value >>> 8, value])
}

export function frame(type: number, flags: number, id: number, ...parts: readonly Bytes[]): Buffer {
  const payload = bytes(...parts)
  return bytes(u32(payload.length).subarray(1), [type, flags], u32(id), payload)
}

export function settings(...entries: readonly (readonly [number, number])[]): Buffer {
  return frame(SETTINGS, 0, 0, ...entries.flatMap(([id, value]) => [[id >> 8, id], u32(value)]))
}

/** An HPACK string without Huffman coding. */
export function text(value: string): Buffer {
  const rest = (n: number): number[] => (n < 128 ? [n] : [(n & 127) | 128, ...rest(n >> 7)])
  return bytes(value.length < 127 ? [value.length] : [127, ...rest(value.length - 127)], value)
}

export function block(headers: readonly Header[]): Buffer {
  return bytes(...headers.flatMap(([name, value]) => [[0], text(name), text(value)]))
}

export const POST: readonly Header[] = [
  [':method', 'POST'],
  [':scheme', 'http'],
  [':path', '/a'],
]

export function request(id: number, headers = POST, flags = 0): Buffer {
  return frame(HEADERS, END_HEADERS | flags, id, block(headers))
}

/** Throws unless `data` is a whole number of frames. */
export function framesOf(data: Buffer): Frame[] {
  const frames: Frame[] = []
  for (let at = 0; at < data.length;) {
    const end = at + 9 + data.readUIntBE(at, 3)
    if (end > data.length) throw new Error('the output ends in the middle of a frame')
    frames.push({
      type: data[at + 3]!,
      flags: data[at + 4]!,
      id: data.readUInt32BE(at + 5),
      payload: data.subarray(at + 9, end),
    })
    at = end
  }
  return frames
}

export class Peer {
  readonly server: ServerConnection
  readonly events: StreamEvent[] = []
  /** The frames that the server sent before it had received anything. */
  readonly greeting: Frame[]
  now = 0

  constructor({ authenticated = true, handshake = true } = {}) {
    this.server = new ServerConnection(0, authenticated)
    this.greeting = this.read()
    if (handshake) this.send(PREFACE, settings(), frame(SETTINGS, ACK, 0))
  }

  /** Returns what the server sends in response. */
  send(...parts: readonly Bytes[]): Frame[] {
    this.server.receive(this.now, bytes(...parts))
    return this.read()
  }

  read(maxBytes = Infinity): Frame[] {
    const out = new Writer()
    this.server.flush(out, maxBytes)
    for (const event of this.server.takeEvents()) this.events.push(event)
    return framesOf(Buffer.from(out.view()))
  }

  /** Returns the errors that the input causes, such as "connection PROTOCOL_ERROR" or "stream 1 CANCEL". */
  errorsOf(...parts: readonly Bytes[]): string {
    return errorsIn(this.send(...parts))
  }

  get eventNames(): string {
    return this.events.map(({ kind, id }) => `${kind} ${id}`).join(', ')
  }
}

export function errorsIn(frames: readonly Frame[]): string {
  const describe = ({ type, id, payload }: Frame): string[] => {
    if (type === GOAWAY) return [`connection ${ERRORS[payload.readUInt32BE(4)]}`]
    if (type === HEADERS && payload.toString('latin1') === '\x08\x03431') return [`status 431 for ${id}`]
    return type === RST ? [`stream ${id} ${ERRORS[payload.readUInt32BE()]}`] : []
  }
  return frames.flatMap(describe).join(', ')
}

export function dataBytesIn(frames: readonly Frame[]): number {
  return frames.reduce((sum, { type, payload }) => sum + (type === DATA ? payload.length : 0), 0)
}
