// Feeds floods to anonymous connections of the built HTTP/2 core, whose peers never read and whose owner keeps all data.
// The program prints the most memory that one connection held during each flood, in bytes.
import { ServerConnection } from '../../../packages/runtime/src/network/http2/core/connection.ts'

const CONNECTIONS = 8
const CHUNKS = 8
const FRAMES_PER_CHUNK = 500

function frame(type, flags, id, ...parts) {
  const bytes = Buffer.concat([Buffer.alloc(9), ...parts.map((part) => Buffer.from(part))])
  bytes.writeUInt32BE(((bytes.length - 9) << 8) | type)
  bytes[4] = flags
  bytes.writeUInt32BE(id, 5)
  return bytes
}
const POST = [0x83, 0x86, 0x84]
const LONG_FIELD = [0x40, 1, 97, 127, 0x80, 30, ...Buffer.alloc(127 + 30 * 128, 'x')]
const request = (i, ...more) => frame(1, 4, 2 * i + 1, POST, ...more)

const FLOODS = {
  headers: (i) => (i === 0 ? request(0, LONG_FIELD) : request(i, Buffer.alloc(20, 0xbe))),
  continuations: (i) => (i === 0 ? frame(1, 0, 1, POST) : frame(9, 0, 1, LONG_FIELD.slice(0, 20))),
  resets: (i) => Buffer.concat([request(i), frame(3, 0, 2 * i + 1, [0, 0, 0, 8])]),
  pings: () => frame(6, 0, 0, '12345678'),
  settings: () => frame(4, 0, 0),
  streams: (i) => request(i),
  data: (i) => (i === 0 ? request(0) : frame(0, 0, 1, Buffer.alloc(20))),
  'window updates': () => frame(8, 0, 0, [0, 0, 0, 1]),
  'an unfinished frame': (i) => Buffer.from(i === 0 ? [0, 0x40, 0, 99] : []),
}

function usedBytes() {
  globalThis.gc()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

const held = {}
for (const [name, make] of Object.entries(FLOODS)) {
  const chunks = Array.from({ length: CHUNKS }, (_, chunk) =>
    Buffer.concat(Array.from({ length: FRAMES_PER_CHUNK }, (_, i) => make(chunk * FRAMES_PER_CHUNK + i))),
  )
  const before = usedBytes()
  const peers = Array.from({ length: CONNECTIONS }, () => ({ core: new ServerConnection(0, false), dataBytes: 0 }))
  for (const { core } of peers)
    core.receive(0, Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frame(4, 0, 0)]))
  held[name] = 0
  for (const [i, chunk] of chunks.entries()) {
    for (const peer of peers) {
      // The flood arrives in pieces and slowly, so that no rate limit ends it before the limits on memory are reached.
      for (let at = 0; at < chunk.length; at += 170)
        peer.core.receive((i * 2 ** 20 + at) * 1_000, chunk.subarray(at, at + 170))
      for (const event of peer.core.takeEvents()) if (event.kind === 'data') peer.dataBytes += event.bytes.length
    }
    if (i % 2 === 1) held[name] = Math.max(held[name], (usedBytes() - before) / CONNECTIONS + peers[0].dataBytes)
  }
}
console.log(JSON.stringify(held))
