// The requirements of RFC 9113 for a server that neither pushes nor forwards. Each title begins with its section.
// The requirements for TLS are tested in test/system/etcd/tls.process.test.ts.
import { Writer } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { ServerConnection } from '../../../../../packages/runtime/src/network/http2/core/connection.ts'
import { HeaderDecoder } from '../../../../../packages/runtime/src/network/http2/core/hpack.ts'
import { EtcdError } from '../../../../../packages/etcd-api/src/errors.ts'
import { errorBlock, OK_TRAILERS, RESPONSE_HEADERS } from '../../../../../packages/etcd-api/src/grpc/status.ts'
import { ACK, block, bytes, CONTINUATION, DATA, dataBytesIn, END_HEADERS, END_STREAM, errorsIn } from './peer.ts'
import {
  frame,
  framesOf,
  GOAWAY,
  HAS_PRIORITY,
  HEADERS,
  PADDED,
  Peer,
  PING,
  POST,
  PREFACE,
  PRIORITY,
  PUSH,
} from './peer.ts'
import { request, RST, SETTINGS, settings, text, u32, WINDOW, type Bytes, type Header } from './peer.ts'

const MAX = 2 ** 31 - 1
const OPEN = request(1)
const ENDED = request(1, POST, END_STREAM)
const UNFINISHED = frame(HEADERS, 0, 1, block(POST))
const CANCEL = frame(RST, 0, 1, u32(8))
const EIGHT = '12345678'
const STATUS = Uint8Array.of(0x88)
const zeros = (length: number) => Buffer.alloc(length)
const withHeader = (...more: Header[]) => request(1, [...POST, ...more])
const without = (name: string) => POST.filter((header) => header[0] !== name)

const CONNECTION_ERRORS: Record<string, Record<string, Bytes[]>> = {
  PROTOCOL_ERROR: {
    '4.3 a header block that another frame interrupts': [UNFINISHED, frame(PING, 0, 0, EIGHT)],
    '4.3 a header block that another stream interrupts': [UNFINISHED, request(3)],
    '5.1 DATA on an idle stream': [frame(DATA, 0, 1, 'x')],
    '5.1 RST_STREAM on an idle stream': [CANCEL],
    '5.1 WINDOW_UPDATE on an idle stream': [frame(WINDOW, 0, 1, u32(1))],
    '5.1 DATA on a stream with an even ID': [request(3), frame(DATA, 0, 2, 'x')],
    '5.1.1 a request with an even ID': [request(2)],
    '5.1.1 a request with a lower ID than an earlier one': [request(5), request(3)],
    '5.1.1 a request with the ID of a closed stream': [OPEN, CANCEL, ENDED],
    '5.5 an unknown frame inside a header block': [UNFINISHED, frame(99, 0, 1)],
    '6.1 DATA on stream 0': [frame(DATA, 0, 0, 'x')],
    '6.1 DATA with padding as long as the payload': [OPEN, frame(DATA, PADDED, 1, [2], 'x')],
    '6.2 HEADERS on stream 0': [request(0)],
    '6.2 HEADERS with too much padding': [frame(HEADERS, END_HEADERS | PADDED, 1, [200], block(POST))],
    '6.3 PRIORITY on stream 0': [frame(PRIORITY, 0, 0, zeros(5))],
    '6.4 RST_STREAM on stream 0': [frame(RST, 0, 0, u32(8))],
    '6.5 SETTINGS on a stream': [OPEN, frame(SETTINGS, 0, 1)],
    '6.5.2 an ENABLE_PUSH of 2': [settings([2, 2])],
    '6.5.2 a MAX_FRAME_SIZE below 16,384': [settings([5, 16_383])],
    '6.5.2 a MAX_FRAME_SIZE of 2^24': [settings([5, 2 ** 24])],
    '6.7 PING on a stream': [OPEN, frame(PING, 0, 1, EIGHT)],
    '6.8 GOAWAY on a stream': [OPEN, frame(GOAWAY, 0, 1, zeros(8))],
    '6.9 a connection window that grows by 0': [frame(WINDOW, 0, 0, u32(0))],
    '6.10 CONTINUATION on stream 0': [UNFINISHED, frame(CONTINUATION, END_HEADERS, 0)],
    '6.10 CONTINUATION on another stream': [UNFINISHED, frame(CONTINUATION, END_HEADERS, 3)],
    '6.10 CONTINUATION after END_HEADERS': [OPEN, frame(CONTINUATION, END_HEADERS, 1)],
    '6.10 DATA after CONTINUATION without END_HEADERS': [UNFINISHED, frame(CONTINUATION, 0, 1), frame(DATA, 0, 1)],
    '8.4 PUSH_PROMISE': [OPEN, frame(PUSH, END_HEADERS, 1, u32(2), block(POST))],
  },
  FRAME_SIZE_ERROR: {
    '4.2 DATA above the maximum frame size': [OPEN, frame(DATA, 0, 1, zeros(16_385))],
    '4.2 HEADERS above the maximum frame size': [frame(HEADERS, END_HEADERS, 1, zeros(16_385))],
    '4.2 padded DATA without the length of its padding': [OPEN, frame(DATA, PADDED, 1)],
    '4.2 HEADERS too short for their priority': [frame(HEADERS, END_HEADERS | HAS_PRIORITY, 1, zeros(4))],
    '4.2 GOAWAY of seven bytes': [frame(GOAWAY, 0, 0, zeros(7))],
    // Section 5.4.1 lets a server treat a stream error as a connection error, and no reset may name an idle stream.
    '6.3 PRIORITY of four bytes': [frame(PRIORITY, 0, 1, zeros(4))],
    '6.4 RST_STREAM of three bytes': [OPEN, frame(RST, 0, 1, zeros(3))],
    '6.5 a SETTINGS acknowledgement with a payload': [frame(SETTINGS, ACK, 0, zeros(6))],
    '6.5 SETTINGS of five bytes': [frame(SETTINGS, 0, 0, zeros(5))],
    '6.7 PING of seven bytes': [frame(PING, 0, 0, zeros(7))],
    '6.9 WINDOW_UPDATE of five bytes': [frame(WINDOW, 0, 0, zeros(5))],
  },
  FLOW_CONTROL_ERROR: {
    '6.5.2 an INITIAL_WINDOW_SIZE of 2^31': [settings([4, MAX + 1])],
    '6.9.1 a connection window above 2^31-1': [frame(WINDOW, 0, 0, u32(MAX))],
    '6.9.2 a setting that lifts a window above 2^31-1': [
      OPEN,
      frame(WINDOW, 0, 1, u32(MAX - 65_535)),
      settings([4, 65_536]),
    ],
  },
  COMPRESSION_ERROR: { '4.3 a header block that cannot be decoded': [frame(HEADERS, END_HEADERS, 1, [0x80])] },
}

for (const [code, cases] of Object.entries(CONNECTION_ERRORS))
  test.each(Object.entries(cases))(`%s ends the connection with ${code}`, (_, input) => {
    const peer = new Peer()
    expect(peer.errorsOf(...input)).toBe(`connection ${code}`)
    expect(peer.server.isClosed).toBe(true)
    expect(peer.send(frame(PING, 0, 0, EIGHT))).toEqual([])
  })

const STREAM_ERRORS: Record<string, Record<string, Bytes[]>> = {
  STREAM_CLOSED: {
    '5.1 DATA after END_STREAM': [ENDED, frame(DATA, 0, 1, 'x')],
    '5.1 HEADERS after END_STREAM': [ENDED, request(1, [['a', 'b']], END_STREAM)],
  },
  FLOW_CONTROL_ERROR: {
    '6.9.1 a stream window above 2^31-1': [OPEN, frame(WINDOW, 0, 1, u32(MAX))],
    "6.9.1 DATA beyond the stream's window": [OPEN, ...Array(17).fill(frame(DATA, 0, 1, zeros(16_384)))],
  },
  PROTOCOL_ERROR: {
    '6.9 a stream window that grows by 0': [OPEN, frame(WINDOW, 0, 1, u32(0))],
    '8.1 trailers without END_STREAM': [OPEN, request(1, [['a', 'b']])],
    '8.1 trailers with a pseudo-header': [OPEN, request(1, [[':path', '/']], END_STREAM)],
    '8.1.1 more data than content-length': [withHeader(['content-length', '1']), frame(DATA, 0, 1, 'xy')],
    '8.1.1 less data than content-length': [withHeader(['content-length', '2']), frame(DATA, END_STREAM, 1, 'x')],
    '8.1.1 a content-length that is no number': [withHeader(['content-length', '-1'])],
    '8.1.1 two content-lengths': [withHeader(['content-length', '1'], ['content-length', '2'])],
    ...Object.fromEntries(
      ['', 'A', 'a b', 'a:b', '\0', '\x7f', '\xff'].map((name) => [
        `8.2.1 the header name ${JSON.stringify(name)}`,
        [withHeader([name, 'x'])],
      ]),
    ),
    ...Object.fromEntries(
      ['a\0b', 'a\rb', 'a\nb', ' a', 'a\t'].map((value) => [
        `8.2.1 the header value ${JSON.stringify(value)}`,
        [withHeader(['x', value])],
      ]),
    ),
    '8.2.1 a line feed in a pseudo-header': [withHeader([':authority', 'a\nb'])],
    ...Object.fromEntries(
      ['connection', 'proxy-connection', 'keep-alive', 'transfer-encoding', 'upgrade', 'te'].map((name) => [
        `8.2.2 the header "${name}: gzip"`,
        [withHeader([name, 'gzip'])],
      ]),
    ),
    '8.3 an unknown pseudo-header': [withHeader([':other', 'x'])],
    '8.3 the pseudo-header of a response': [withHeader([':status', '200'])],
    '8.3 a pseudo-header after a regular one': [withHeader(['a', 'b'], [':authority', 'x'])],
    ...Object.fromEntries(POST.map((header) => [`8.3 a repeated ${header[0]}`, [withHeader(header)]])),
    ...Object.fromEntries(POST.map(([name]) => [`8.3.1 a request without ${name}`, [request(1, without(name))]])),
    '8.3.1 an empty :path': [request(1, [...without(':path'), [':path', '']])],
    '8.5 CONNECT with a path': [
      request(1, [
        [':method', 'CONNECT'],
        [':authority', 'a:1'],
        [':path', '/'],
      ]),
    ],
    '8.5 CONNECT without an authority': [request(1, [[':method', 'CONNECT']])],
  },
}

for (const [code, cases] of Object.entries(STREAM_ERRORS))
  test.each(Object.entries(cases))(`%s resets only its stream, with ${code}`, (_, input) => {
    const peer = new Peer()
    expect(peer.errorsOf(...input, request(3, POST, END_STREAM))).toBe(`stream 1 ${code}`)
    expect(peer.eventNames).toMatch(/^(request 1, .*closed 1, )?request 3, end 3$/)
  })

const ACCEPTED: Record<string, Bytes[]> = {
  '4.1 a frame of an unknown type': [frame(99, 0xff, 0, 'x'), frame(99, 0, 7), ENDED],
  '4.1 an undefined flag': [frame(HEADERS, END_HEADERS | END_STREAM | 0xd2, 1, block(POST))],
  '4.1 the reserved bit of a stream ID': [request(2 ** 31 + 1, POST, END_STREAM)],
  '5.1 PRIORITY on an idle stream': [frame(PRIORITY, 0, 9, zeros(5)), ENDED],
  '5.1 WINDOW_UPDATE and PRIORITY after END_STREAM': [
    ENDED,
    frame(WINDOW, 0, 1, u32(1)),
    frame(PRIORITY, 0, 1, zeros(5)),
  ],
  '6.2 padding and a priority in HEADERS': [frame(HEADERS, 0x2d, 1, [3], zeros(5), block(POST), zeros(3))],
  '6.5.2 an unknown setting': [settings([0xf000, MAX + 5]), ENDED],
  '6.5.3 repeated settings, of which the last counts': [settings([4, 1], [4, MAX]), ENDED],
  '6.8 GOAWAY with an unknown code': [OPEN, frame(GOAWAY, 0, 0, u32(0), u32(999), 'why'), frame(DATA, END_STREAM, 1)],
  '6.10 a header block cut in the middle of a field': [
    frame(HEADERS, END_STREAM, 1, block(POST).subarray(0, 5)),
    frame(CONTINUATION, 0, 1),
    frame(CONTINUATION, END_HEADERS, 1, block(POST).subarray(5)),
  ],
  '8.1 trailers': [OPEN, request(1, [['a', 'b']], END_STREAM)],
  '8.2.2 the header "te: trailers"': [request(1, [...POST, ['te', 'trailers']], END_STREAM)],
  '8.5 CONNECT, which the owner then refuses': [
    request(
      1,
      [
        [':method', 'CONNECT'],
        [':authority', 'a:1'],
      ],
      END_STREAM,
    ),
  ],
}

test.each(Object.entries(ACCEPTED))('%s is accepted', (_, input) => {
  const peer = new Peer()
  expect([peer.errorsOf(...input), peer.eventNames]).toEqual(['', 'request 1, end 1'])
})

test('3.4 the first frame of the server is SETTINGS, and does not enable push', () => {
  const { type, flags, id, payload } = new Peer().greeting[0]!
  expect([type, flags, id]).toEqual([SETTINGS, 0, 0])
  expect(payload).toEqual(settings([3, 4_096], [4, 262_144], [6, 16_384]).subarray(9))
})

test.each([
  ['a wrong preface', ['PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n']],
  ['a first frame that is not SETTINGS', [PREFACE, OPEN]],
  ['a first frame that is an acknowledgement', [PREFACE, frame(SETTINGS, ACK, 0)]],
])('3.4 %s ends the connection', (_, input) => {
  expect(new Peer({ handshake: false }).errorsOf(...input)).toBe('connection PROTOCOL_ERROR')
})

test("3.4 the client's first SETTINGS are acknowledged after the server's own", () => {
  const server = new ServerConnection(0, false)
  const out = new Writer()
  server.receive(0, bytes(PREFACE, settings()))
  server.flush(out, Infinity)
  expect(framesOf(Buffer.from(out.view()))).toMatchObject([
    { type: SETTINGS, flags: 0 },
    { type: SETTINGS, flags: ACK },
  ])
})

test('4.1 undefined flags and the reserved bit of a request are not sent back', () => {
  const peer = new Peer()
  const answers = peer.send(
    frame(PING, 0xfe, 2 ** 31, EIGHT),
    frame(SETTINGS, 0xfe, 2 ** 31),
    request(2 ** 31 + 1, POST, 0xd3),
  )
  peer.server.finish(1, STATUS)
  expect([...answers, ...peer.read()].map(({ flags, id }) => [flags, id])).toEqual([
    [ACK, 0],
    [ACK, 0],
    [END_HEADERS | END_STREAM, 1],
  ])
})

test('4.2 a frame of 16,384 bytes is accepted, and no larger one is sent', () => {
  const peer = new Peer()
  expect(peer.errorsOf(settings([5, 2 ** 20]), OPEN, frame(DATA, END_STREAM, 1, zeros(16_384)))).toBe('')
  peer.server.respond(1, zeros(20_000))
  peer.server.send(1, zeros(20_000))
  peer.server.finish(1, zeros(20_000))
  expect(peer.read().map(({ type, flags, payload }) => [type, flags, payload.length])).toEqual([
    [HEADERS, 0, 16_384],
    [CONTINUATION, END_HEADERS, 3_616],
    [DATA, 0, 16_384],
    [DATA, 0, 3_616],
    [HEADERS, END_STREAM, 16_384],
    [CONTINUATION, END_HEADERS, 3_616],
  ])
})

test('4.3 the header block of a rejected request still changes the table', () => {
  const peer = new Peer()
  peer.send(frame(HEADERS, END_HEADERS, 1, [0x40], text('kept'), text('yes')))
  peer.send(frame(HEADERS, END_HEADERS, 3, block(POST), [0x80 | 62]))
  expect(peer.events).toMatchObject([{ id: 3, head: { fields: [{}, {}, {}, { name: 'kept', value: 'yes' }] } }])
})

test('4.3.1 the first header block after a smaller table size begins with a size update', () => {
  const peer = new Peer()
  peer.send(settings([1, 100]), ENDED, request(3, POST, END_STREAM))
  for (const id of [1, 3]) peer.server.finish(id, STATUS)
  expect(peer.read().map(({ payload }) => [...payload])).toEqual([[0x20, 0x88], [0x88]])
})

test('5.1 frames that cross a reset are discarded, and their data is returned to the window', () => {
  const peer = new Peer({ authenticated: false })
  peer.send(OPEN)
  peer.server.reset(1, 8)
  peer.read()
  const data = frame(DATA, 0, 1, zeros(16_384))
  const frames = peer.send(data, data, frame(WINDOW, 0, 1, u32(1)), request(1, [['a', 'b']], END_STREAM), CANCEL)
  expect(frames).toEqual([{ type: WINDOW, flags: 0, id: 0, payload: u32(32_768) }])
  expect(peer.eventNames).toBe('request 1, closed 1')
})

test('5.1.2 a request beyond the advertised number of streams is refused, until a stream closes', () => {
  const peer = new Peer({ authenticated: false })
  expect(peer.errorsOf(...Array.from({ length: 129 }, (_, i) => request(2 * i + 1)))).toBe('stream 257 REFUSED_STREAM')
  expect(peer.errorsOf(CANCEL, request(259))).toBe('')
})

test('5.2 header blocks are sent although the windows are empty', () => {
  const peer = new Peer()
  peer.send(settings([4, 0]), ENDED)
  peer.server.respond(1, STATUS)
  peer.server.finish(1, STATUS)
  expect(peer.read().map(({ flags }) => flags)).toEqual([END_HEADERS, END_HEADERS | END_STREAM])
})

test('5.4.2 and 6.4 nothing is sent on a stream that the client has reset, whatever the code', () => {
  const peer = new Peer()
  peer.send(OPEN)
  peer.server.respond(1, STATUS)
  peer.server.send(1, zeros(10))
  expect(peer.send(frame(RST, 0, 1, u32(999)))).toEqual([])
  peer.server.finish(1, STATUS)
  peer.server.reset(1, 8)
  expect([peer.read(), peer.eventNames]).toEqual([[], 'request 1, closed 1'])
})

test('6.1 padding is removed from data, and counts for flow control', () => {
  const peer = new Peer({ authenticated: false })
  const padded = frame(DATA, PADDED, 1, [255], 'x', zeros(255))
  const frames = peer.send(OPEN, ...Array(86).fill(padded))
  expect(peer.events[1]).toEqual({ kind: 'data', id: 1, bytes: bytes('x') })
  expect(frames.map(({ id, payload }) => [id, payload.readUInt32BE()])).toEqual([0, 1].map((id) => [id, 86 * 256]))
})

test('6.5.3 settings are acknowledged', () => {
  expect(new Peer().send(settings([3, 1]))).toEqual([{ type: SETTINGS, flags: ACK, id: 0, payload: zeros(0) }])
})

test('6.7 a ping is answered with its payload, and an answer is not', () => {
  const peer = new Peer()
  expect(peer.send(frame(PING, 0, 0, '\xff2345678'))).toEqual([
    { type: PING, flags: ACK, id: 0, payload: bytes('\xff2345678') },
  ])
  expect(peer.send(frame(PING, ACK, 0, EIGHT))).toEqual([])
})

test('6.8 a graceful shutdown answers every request up to the last stream ID, which never grows', () => {
  const peer = new Peer()
  peer.server.shutDown(0, '')
  const [first, ping] = peer.read()
  expect(first).toMatchObject({ type: GOAWAY, payload: bytes(u32(MAX), u32(0)) })
  const [second] = peer.send(ENDED, frame(PING, ACK, 0, ping!.payload))
  expect(second).toMatchObject({ type: GOAWAY, payload: bytes(u32(1), u32(0)) })
  expect([peer.errorsOf(request(3)), peer.server.isClosed]).toEqual(['stream 3 REFUSED_STREAM', false])
  peer.server.finish(1, STATUS)
  expect(peer.read()).toMatchObject([{ type: HEADERS, id: 1 }])
  expect([peer.eventNames, peer.server.isClosed]).toEqual(['request 1, end 1, closed 1', true])
})

test('6.8 a connection that has drained answers the frames that it received before its last write', () => {
  const peer = new Peer()
  peer.server.shutDown(0, '')
  peer.server.receive(0, frame(PING, ACK, 0, peer.read()[1]!.payload))
  expect(peer.errorsOf(request(1))).toBe('connection NO_ERROR, stream 1 REFUSED_STREAM')
  expect(peer.server.isClosed).toBe(true)
})

test('6.8 and 8.7 the GOAWAY of an error names the last stream that reached the owner', () => {
  const frames = new Peer().send(request(7), request(9, []), request(2))
  expect(frames.at(-1)!.payload.readUInt32BE()).toBe(7)
})

test("6.9.1 data is sent only within the stream's and the connection's window", () => {
  const peer = new Peer()
  peer.send(settings([4, 10]), ENDED)
  peer.server.send(1, zeros(100_000))
  expect(dataBytesIn(peer.read())).toBe(10)
  expect(dataBytesIn(peer.send(frame(WINDOW, 0, 1, u32(200_000))))).toBe(65_525)
  expect(dataBytesIn(peer.send(frame(WINDOW, 0, 0, u32(2 ** 31 + 7))))).toBe(7)
})

test("6.9.1 data beyond the connection's window ends the connection", () => {
  const data = [1, 1, 3, 3].map((id) => frame(DATA, 0, id, zeros(16_384)))
  expect(new Peer({ authenticated: false }).errorsOf(OPEN, request(3), ...data)).toBe('connection FLOW_CONTROL_ERROR')
})

test('6.9.2 a changed initial window applies to open streams, and can make their windows negative', () => {
  const peer = new Peer()
  peer.send(settings([4, 10]), ENDED)
  peer.server.send(1, zeros(100))
  expect(dataBytesIn(peer.read())).toBe(10)
  expect(dataBytesIn(peer.send(settings([4, 4]), frame(WINDOW, 0, 1, u32(6))))).toBe(0)
  expect(dataBytesIn(peer.send(settings([4, 7])))).toBe(3)
})

test('8.1 a response that ends before its request is followed by a reset without an error', () => {
  const peer = new Peer()
  peer.send(OPEN)
  peer.server.finish(1, STATUS)
  const frames = peer.read()
  expect([frames[0]!.flags, errorsIn(frames)]).toEqual([END_HEADERS | END_STREAM, 'stream 1 NO_ERROR'])
})

test('6.9 the data of a stream that is reset for it still counts for the window of the connection', () => {
  const peer = new Peer({ authenticated: false })
  const data = (id: number) => frame(DATA, 0, id, zeros(16_384))
  const frames = peer.send(ENDED, data(1), request(3, POST, END_STREAM), data(3))
  expect(frames.filter(({ type }) => type === WINDOW)).toMatchObject([{ id: 0, payload: u32(32_768) }])
})

test('8.2 and 8.3 a response begins with its status, and no text of an error makes a field invalid', () => {
  const error = new EtcdError(3, ' a\r\nB: \0é% ', `${'x'.repeat(1_999)} cut`)
  const blocks = [RESPONSE_HEADERS, OK_TRAILERS, errorBlock(error, true), errorBlock(error, false)]
  const fields = blocks.map((each) => new HeaderDecoder().decode(each, 0, each.length))
  expect(fields.flat().filter(({ isValid }) => !isValid)).toEqual([])
  expect(fields.map((each) => each.map(({ name }) => name).join())).toEqual([
    ':status,content-type',
    'grpc-status',
    ':status,content-type,grpc-status,grpc-message,coppice-details',
    'grpc-status,grpc-message,coppice-details',
  ])
})

test('8.3.1 a Host header does not replace the authority', () => {
  const peer = new Peer()
  peer.send(withHeader([':authority', 'a:1'], ['host', 'b:2']))
  expect(peer.events).toMatchObject([{ head: { authority: 'a:1' } }])
})

test('10.5.1 a header block above the limit still changes the table', () => {
  const peer = new Peer()
  const tooLarge = frame(HEADERS, END_HEADERS, 1, block(POST), [0x40], text('a'), text('b'), Array(600).fill(0x80 | 62))
  const next = frame(HEADERS, END_HEADERS, 3, block(POST), [0x80 | 62])
  expect(peer.errorsOf(tooLarge, next)).toBe('status 431 for 1, stream 1 NO_ERROR')
  expect(peer.events).toMatchObject([{ id: 3, head: { fields: [{}, {}, {}, { name: 'a', value: 'b' }] } }])
})

test.each(['http://127.0.0.1:2379', '#initially=[a:1;b:2]'])(
  "the authority %s of etcd's older clients is accepted",
  (authority) => {
    const peer = new Peer()
    peer.send(withHeader([':authority', authority]))
    expect(peer.events).toMatchObject([{ head: { authority } }])
  },
)
