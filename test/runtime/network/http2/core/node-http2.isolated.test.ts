// Compares the HTTP/2 core with node:http2, which is built on nghttp2: as a server that gets the same bytes, and as a
// client that compresses headers.
import { once } from 'node:events'
import { connect, createServer } from 'node:http2'
import { duplexPair, type Duplex } from 'node:stream'
import { Writer } from '@coppice/protocol'
import { expect, onTestFinished, test } from 'vitest'
import { ServerConnection } from '../../../../../packages/runtime/src/network/http2/core/connection.ts'
import { encodeHeaders } from '../../../../../packages/runtime/src/network/http2/core/hpack.ts'
import { rounds } from '../../../../kit/index.mjs'
import fc from '../../../../kit/seeded-fast-check.ts'
import { ACK, block, bytes, CONTINUATION, DATA, END_HEADERS, END_STREAM, errorsIn, frame, framesOf } from './peer.ts'
import { GOAWAY, HEADERS, PADDED, Peer, PING, POST, PREFACE, PRIORITY, PUSH, request, RST, SETTINGS } from './peer.ts'
import { settings, text, u32, WINDOW, type Frame, type Header } from './peer.ts'

const FULL: Header[] = [...POST, [':authority', 'host']]
const LAST_PING = 'the end!'

/** A server's interpretation of its input: its complete requests, and whether it has ended the connection. */
interface Verdict {
  readonly requests: string[]
  readonly isClosed: boolean
}

function verdictOfCore(input: Buffer): Verdict {
  const peer = new Peer()
  peer.send(input)
  const open = new Map<number, string>()
  const requests: string[] = []
  for (const event of peer.events) {
    const { kind, id } = event
    if (kind === 'request') open.set(id, `${id} ${event.head.fields.flatMap(({ name, value }) => [name, value])} `)
    else if (kind === 'data') open.set(id, open.get(id) + Buffer.from(event.bytes).toString('latin1'))
    else if (kind === 'end') requests.push(open.get(id)!)
  }
  return { requests: requests.sort(), isClosed: peer.server.isClosed }
}

async function verdictOfNode(input: Buffer): Promise<Verdict> {
  const [client, socket] = duplexPair()
  const requests: string[] = []
  const ignore = () => undefined
  const server = createServer().on('sessionError', ignore)
  server.on('stream', (stream, _headers, _flags, ...[raw]: unknown[]) => {
    let body = ''
    stream.on('error', ignore).on('data', (chunk: Buffer) => (body += chunk.toString('latin1')))
    stream.on('end', () => stream.rstCode || stream.destroyed || requests.push(`${stream.id} ${raw} ${body}`))
  })
  server.emit('connection', socket)
  client.write(bytes(PREFACE, settings(), frame(SETTINGS, ACK, 0), input, frame(PING, 0, 0, LAST_PING)))
  const isClosed = await new Promise<boolean>((resolve) => {
    socket.on('close', () => resolve(true))
    client.on('data', (chunk: Buffer) => {
      if (chunk.includes(LAST_PING)) resolve(false)
      else if (chunk.includes(bytes([GOAWAY, 0], u32(0)))) resolve(true)
    })
  })
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)
  const verdict = { requests: requests.toSorted(), isClosed }
  socket.destroy()
  return verdict
}

/** Newer versions of nghttp2 close the connection for some malformed requests. The core resets only their streams. */
const { isClosed: closesOnMalformed } = await verdictOfNode(request(1, [...FULL, ['te', 'a']], END_STREAM))
/** Newer versions of nghttp2 also ignore all PRIORITY frames. */
const { isClosed: checksPriority } = await verdictOfNode(frame(PRIORITY, 0, 0, u32(1), [1]))

// Names with invalid characters are left out: Node drops such a header, where RFC 9113 rejects the request.
const name = fc.constantFrom('a', 'x-y', 'token', 'Upper', 'connection', 'te', ':path', ':other')
const header = fc.tuple(
  fc.oneof({ arbitrary: fc.constantFrom('a', 'x-y'), weight: 6 }, name),
  fc.stringMatching(/^[a-z]{1,40}$/),
)
const wellFramed = fc.record({
  headers: fc.array(fc.record({ header, isIndexed: fc.boolean() }), { maxLength: 4 }),
  cut: fc.option(fc.nat(40)),
  chunks: fc.array(fc.record({ data: fc.string(), padding: fc.option(fc.nat(20)) }), { maxLength: 3 }),
  hasTrailers: fc.boolean(),
})
/** Frames that both servers must take or refuse alike, wherever they stand between two requests. */
const between = fc.oneof(
  { arbitrary: fc.constant(bytes()), weight: 4 },
  {
    arbitrary: fc.constantFrom(frame(99, 3, 5, 'x'), frame(PRIORITY, 0, 99, u32(0), [1]), settings([77, 1])),
    weight: 4,
  },
  fc.constantFrom(
    ...[DATA, HEADERS, ...(checksPriority ? [PRIORITY] : []), RST, PUSH, CONTINUATION].map((type) =>
      frame(type, END_HEADERS, 0, u32(1), [1]),
    ),
    ...[SETTINGS, PING, GOAWAY, WINDOW].map((type) => frame(type, 0, 0, [1, 2, 3])),
    ...[0, 2 ** 31 - 1].map((increment) => frame(WINDOW, 0, 0, u32(increment))),
    ...[RST, WINDOW, DATA].map((type) => frame(type, 0, 999, u32(1))),
    settings([2, 2]),
    settings([4, 2 ** 31]),
    settings([5, 1]),
    request(998, FULL),
    frame(HEADERS, END_HEADERS, 999, [0xff, 0x70]),
  ),
)

test(
  'the core and node:http2 accept the same requests, and close the connection on the same frames',
  { timeout: 3_600_000 },
  async () => {
    const seen = { requests: 0, rejected: 0, closed: 0 }
    const session = fc.array(fc.tuple(wellFramed, between), { minLength: 1, maxLength: 4 })
    const property = fc.property(session, async (steps) => {
      const parts = steps.flatMap(([{ headers, cut, chunks, hasTrailers }, extra], i) => {
        const id = 2 * i + 1
        const indexed = ([key, value]: Header) => bytes([0x40], text(key), text(value), [0xbe])
        const fields = bytes(
          block(FULL),
          ...headers.map((each) => (each.isIndexed ? indexed(each.header) : block([each.header]))),
        )
        return [
          frame(HEADERS, cut === null ? END_HEADERS : 0, id, fields.subarray(0, cut ?? undefined)),
          cut === null ? '' : frame(CONTINUATION, END_HEADERS, id, fields.subarray(cut)),
          ...chunks.map(({ data, padding }) =>
            padding === null
              ? frame(DATA, 0, id, data)
              : frame(DATA, PADDED, id, [padding], data, Buffer.alloc(padding)),
          ),
          hasTrailers ? request(id, [['a', 'b']], END_STREAM) : frame(DATA, END_STREAM, id),
          extra,
        ]
      })
      const [ours, theirs] = [verdictOfCore(bytes(...parts)), await verdictOfNode(bytes(...parts))]
      const isForMalformed = closesOnMalformed && theirs.isClosed && ours.requests.length < steps.length
      expect(ours.isClosed || isForMalformed).toBe(theirs.isClosed)
      // Node destroys the streams of a failed connection before it has delivered their data.
      if (ours.isClosed) return void seen.closed++
      if (!theirs.isClosed) expect(ours.requests).toEqual(theirs.requests)
      seen.requests += ours.requests.length
      seen.rejected += steps.length - ours.requests.length
    })
    await fc.assert(property, { numRuns: rounds(300, 30_000) })
    for (const count of Object.values(seen)) expect(count).toBeGreaterThan(20)
  },
)

test('every entry of the static table is the one that node:http2 decodes', async () => {
  const regular = Array.from({ length: 61 - 14 }, (_, i) => 15 + i)
  // The names are indexed and given a value, because nghttp2 rejects several of these headers without one.
  const blocks = regular.map((index) => bytes(block(FULL), [0x0f, index - 15], text('0')))
  blocks.push(bytes([0x82, 0x84, 0x86, 0x01], text('h'), [0x90]), bytes([0x83, 0x85, 0x87, 0x01], text('h')))
  const frames = blocks.map((fields, i) => frame(HEADERS, END_HEADERS | END_STREAM, 2 * i + 1, fields))
  const verdict = verdictOfCore(bytes(...frames))
  const theirs = await Promise.all(frames.map(verdictOfNode))
  expect(verdict).toEqual({ requests: theirs.flatMap(({ requests }) => requests).sort(), isClosed: false })
  // Only transfer-encoding is forbidden.
  expect(verdict.requests).toHaveLength(blocks.length - 1)
})

/** Serves a socket with the core. Each response has the request's headers as JSON, and then its body. */
function echo(socket: Duplex, sent: Frame[]): void {
  const server = new ServerConnection(0, true)
  socket.on('data', (chunk: Buffer) => {
    server.receive(0, chunk)
    for (const event of server.takeEvents()) {
      if (event.kind === 'request') {
        server.respond(event.id, encodeHeaders({ ':status': '200' }))
        server.send(
          event.id,
          Buffer.from(`${JSON.stringify(event.head.fields.map(({ name, value }) => [name, value]))}\n`),
        )
      } else if (event.kind === 'data') {
        server.send(event.id, event.bytes)
        server.release(event.id, event.bytes.length)
      } else if (event.kind === 'end') server.finish(event.id, encodeHeaders({ done: 'yes' }))
    }
    const out = new Writer()
    server.flush(out, Infinity)
    sent.push(...framesOf(Buffer.from(out.view())))
    // Node's client aborts if it is given data while it is writing.
    if (out.length > 0) setImmediate(() => socket.write(out.view()))
  })
}

test("node's client gets its headers and bodies back, with every Huffman code, small windows and no header table", async () => {
  const [near, far] = duplexPair()
  const sent: Frame[] = []
  echo(far, sent)
  const session = connect('http://host', {
    createConnection: () => near,
    settings: { initialWindowSize: 5_000, headerTableSize: 0 },
  })
  onTestFinished(() => session.destroy())
  // nghttp2 uses the Huffman code only where it saves space, so each byte is surrounded by ones with short codes.
  const values = Array.from(
    { length: 255 },
    (_, i) => `${'a'.repeat(20)}${String.fromCharCode(i + 1)}${'e'.repeat(i % 8)}0`,
  )
  const exchange = async (value: string, i: number) => {
    const body = Buffer.alloc(i % 50 === 0 ? 400_000 : i, i)
    const stream = session.request({ ':method': 'POST', ':path': `/${i % 5}`, [`h${i % 90}`]: value }).end(body)
    const [[trailers], chunks] = await Promise.all([once(stream, 'trailers'), stream.toArray()])
    const response = Buffer.concat(chunks)
    const fields = Object.fromEntries(JSON.parse(response.subarray(0, response.indexOf('\n')).toString()))
    expect([fields[':path'], fields[`h${i % 90}`], trailers.done]).toEqual([`/${i % 5}`, value, 'yes'])
    expect(response.subarray(response.indexOf('\n') + 1).equals(body)).toBe(true)
  }
  const valid = values.filter((value) => !/[\r\n]/.test(value))
  await Promise.all([...valid, ...valid].map(exchange))
  expect(errorsIn(sent)).toBe('')
})
