// The limits, the keep-alive and the fairness of one HTTP/2 connection.
import { expect, test } from 'vitest'
import { ACK, block, CONTINUATION, DATA, END_HEADERS, END_STREAM, errorsIn, frame, GOAWAY, HEADERS } from './peer.ts'
import { Peer, PING, POST, PRIORITY, request, RST, SETTINGS, settings, text, u32, WINDOW } from './peer.ts'

const CALM = 'connection ENHANCE_YOUR_CALM'
const ping = frame(PING, 0, 0, '12345678')
const anonymous = () => new Peer({ authenticated: false })
const cancelled = (i: number) => Buffer.concat([request(2 * i + 3), frame(RST, 0, 2 * i + 3, u32(8))])

test.each<[string, (i: number) => Buffer, number]>([
  ['pings', () => ping, 1_000],
  ['settings', () => settings(), 20],
  ['priorities', () => frame(PRIORITY, 0, 1, Buffer.alloc(5)), 1_000],
  ['window updates', () => frame(WINDOW, 0, 0, u32(1)), 1_000],
  ['empty DATA frames', () => frame(DATA, 0, 1), 1_000],
  ['unknown frames', () => frame(99, 0, 0), 1_000],
  ['cancelled requests', cancelled, 1_000],
  ['malformed requests', (i) => request(2 * i + 3, []), 1_000],
])('a flood of %s ends an anonymous connection, and a steady trickle does not', (_, make, limit) => {
  const [flooded, trickled] = [anonymous(), anonymous()]
  for (const peer of [flooded, trickled]) peer.send(request(1))
  flooded.send(...Array.from({ length: limit - 60 > 0 ? limit - 60 : limit - 2 }, (_, i) => make(i)))
  expect(flooded.server.isClosed).toBe(false)
  expect(flooded.errorsOf(...Array.from({ length: 60 }, (_, i) => make(limit + i)))).toContain(CALM)
  for (let i = 0; i < 2 * limit; i++, trickled.now += 5_000 / limit) trickled.send(make(i))
  expect(trickled.server.isClosed).toBe(false)
})

test('an authenticated client may cancel any number of calls', () => {
  const peer = new Peer()
  expect(peer.errorsOf(...Array.from({ length: 25_000 }, (_, i) => cancelled(i)))).toBe('')
})

test('a client may answer every DATA frame with a ping and two window updates', () => {
  const peer = anonymous()
  peer.send(request(1))
  for (let i = 0; i < 2_000; i++) {
    peer.server.send(1, Uint8Array.of(1))
    peer.send(ping, frame(WINDOW, 0, 0, u32(1)), frame(WINDOW, 0, 1, u32(1)))
  }
  expect(peer.server.isClosed).toBe(false)
})

test('a client that pings slowly and never reads is disconnected', () => {
  const { server } = anonymous()
  let pings = 0
  while (!server.isClosed && pings < 100_000) server.receive(++pings * 10, ping)
  expect(pings).toBe(Math.ceil((32 * 1024) / ping.length))
})

test('a header block may have eight CONTINUATION frames and 16 KiB', () => {
  const begin = frame(HEADERS, 0, 1, block(POST))
  const empty = Array(7).fill(frame(CONTINUATION, 0, 1))
  expect(anonymous().errorsOf(begin, ...empty, frame(CONTINUATION, END_HEADERS, 1))).toBe('')
  expect(anonymous().errorsOf(begin, ...empty, ...empty.slice(0, 2))).toBe(CALM)
  expect(anonymous().errorsOf(begin, frame(CONTINUATION, 0, 1, Buffer.alloc(16_384)))).toBe(
    `status 431 for 1, stream 1 NO_ERROR, ${CALM}`,
  )
})

test('headers that expand beyond 16 KiB get the status 431', () => {
  const peer = anonymous()
  const bomb = frame(
    HEADERS,
    END_HEADERS,
    1,
    block(POST),
    [0x40],
    text('a'),
    text('x'.repeat(4_000)),
    Buffer.alloc(12_000, 0xbe),
  )
  expect([peer.errorsOf(bomb, request(3)), peer.eventNames]).toEqual([
    'status 431 for 1, stream 1 NO_ERROR',
    'request 3',
  ])
})

test('a SETTINGS frame may have 32 entries', () => {
  expect(anonymous().errorsOf(settings(...Array(32).fill([3, 1])))).toBe('')
  expect(anonymous().errorsOf(settings(...Array(33).fill([3, 1])))).toBe(CALM)
})

test('authentication raises the number of streams and both windows', () => {
  const peer = anonymous()
  expect(peer.greeting).toMatchObject([{ payload: settings([3, 128], [4, 65_535], [6, 16_384]).subarray(9) }])
  peer.send(request(1))
  peer.server.authenticate()
  expect(peer.read()).toMatchObject([{ type: SETTINGS }, { type: WINDOW, id: 0, payload: u32(4 * 2 ** 20 - 65_535) }])
  expect(peer.errorsOf(...Array(16).fill(frame(DATA, 0, 1, Buffer.alloc(16_384))))).toBe('')
  expect(peer.errorsOf(...Array.from({ length: 4_096 }, (_, i) => request(2 * i + 3)))).toBe(
    'stream 8193 REFUSED_STREAM',
  )
})

test('a silent client is pinged after 15 s, and disconnected 20 s later unless it answers', () => {
  const peer = new Peer()
  const at = (now: number) => (peer.server.tick((peer.now = now)), peer.read())
  peer.send(request(1))
  expect(at(14_999)).toEqual([])
  peer.send(frame(PING, ACK, 0, at(15_000)[0]!.payload))
  expect([at(29_999), at(30_000), at(49_999)]).toMatchObject([[], [{ type: PING }], []])
  expect(errorsIn(at(50_000))).toBe('connection NO_ERROR')
  expect([peer.server.isClosed, peer.eventNames]).toEqual([true, 'request 1, closed 1'])
})

test('a shutdown goes on after a second if the client does not answer its ping', () => {
  const peer = new Peer()
  peer.server.shutDown(0, '')
  peer.server.tick(1_000)
  expect([peer.read().map(({ type }) => type), peer.server.isClosed]).toEqual([[GOAWAY, PING, GOAWAY], true])
})

test('large responses take turns, and a small one waits for one frame of each', () => {
  const peer = new Peer()
  const requests = [1, 3, 5].map((id) => request(id, POST, END_STREAM))
  peer.send(settings([4, 2 ** 30]), frame(WINDOW, 0, 0, u32(2 ** 30)), ...requests)
  for (const id of [1, 3]) peer.server.send(id, Buffer.alloc(2 ** 20))
  expect(peer.read(40_000).map(({ id }) => id)).toEqual([1, 3, 1])
  peer.server.send(5, Uint8Array.of(1))
  expect(peer.read(40_000).map(({ id }) => id)).toEqual([3, 1, 5, 3])
})

test.each([0, 0x80])(
  'on an authenticated connection, the largest header ends only its own request (Huffman bit %i)',
  (bit) => {
    // Five zero bits are the code of the digit 0.
    const value = text((bit === 0 ? '0' : '\0').repeat(131_000))
    value[0]! |= bit
    const fields = Buffer.concat([block(POST), Buffer.of(0), text('cookie'), value])
    const part = (i: number) => fields.subarray(i * 16_384, (i + 1) * 16_384)
    const rest = [1, 2, 3, 4, 5, 6, 7].map((i) => frame(CONTINUATION, i === 7 ? END_HEADERS : 0, 1, part(i)))
    const peer = new Peer()
    expect(peer.errorsOf(frame(HEADERS, END_STREAM, 1, part(0)), ...rest, request(3))).toBe('status 431 for 1')
    expect(peer.eventNames).toBe('request 3')
  },
)

test('a ping does not time out while the peer is receiving a download', () => {
  const { server } = new Peer()
  server.tick(15_000)
  server.onPeerAlive(34_000)
  server.tick(53_000)
  expect(server.isClosed).toBe(false)
  server.tick(54_000)
  expect(server.isClosed).toBe(true)
})
