// The requirements of RFC 7541 for a decoder. node-http2.isolated.test.ts compares both tables with those of nghttp2.
import { expect, test } from 'vitest'
import { encodeHeaders, HeaderDecoder } from '../../../../../packages/runtime/src/network/http2/core/hpack.ts'
import { bytes, text, type Bytes } from './peer.ts'

const NEWEST = 0x80 | 62
const insert = (name: string, value: string) => bytes([0x40], text(name), text(value))

function decoder() {
  const state = new HeaderDecoder()
  return (...parts: Bytes[]) => {
    // The bytes around the block must not be read.
    const data = bytes([0xff], ...parts, [0, 0, 0])
    return state.decode(data, 1, data.length - 3).map(({ name, value }) => `${name}=${value}`)
  }
}

test.each<[string, Bytes[]]>([
  ['2.3.3 an index beyond both tables', [[NEWEST]]],
  ['2.3.3 a name index beyond both tables', [[0x40 | 62], text('x')]],
  ['4.2 a size update after a field', [[0x82, 0x20]]],
  ['5.1 an integer that is cut off', [[0xff, 0x80]]],
  ['5.1 an integer with too many bytes', [[0xff, 0x80, 0x80, 0x80, 0x80, 0]]],
  ['5.2 a missing string', [[0x01]]],
  ['5.2 a string that is cut off', [[0x01, 2], 'x']],
  ['5.2 padding of eight bits', [[0x01, 0x82, 0xf8, 0xff]]],
  ['5.2 padding that is not the beginning of EOS', [[0x01, 0x81, 0x18]]],
  ['5.2 EOS in a string', [[0x01, 0x84, 0xff, 0xff, 0xff, 0xff]]],
  ['6.1 the index 0', [[0x80]]],
  ['6.3 a table size above the setting', [[0x3f, 0xe2, 0x1f]]],
])('%s is a decoding error', (_, input) => {
  expect(() => decoder()(...input)).toThrow(expect.objectContaining({ code: 9 }))
})

test('2.3.2 and 3.2 fields keep their order, and the table may hold duplicates', () => {
  const decode = decoder()
  expect(decode(insert('a', '1'), [0x82], insert('a', '1'), insert('b', '2'))).toEqual([
    'a=1',
    ':method=GET',
    'a=1',
    'b=2',
  ])
  expect(decode([NEWEST + 2, NEWEST + 1, NEWEST])).toEqual(['a=1', 'a=1', 'b=2'])
})

test('4.1 and 4.4 an entry counts 32 bytes more than its strings, and evicts the oldest', () => {
  const decode = decoder()
  decode([0x3f, 68 - 31], insert('a', '1'), insert('b', '2'))
  expect(decode([NEWEST + 1])).toEqual(['a=1'])
  expect(decode(insert('c', '3'), [NEWEST + 1])).toEqual(['c=3', 'b=2'])
  decode(insert('d', '44'))
  expect(() => decode([NEWEST + 1])).toThrow('no entry 63')
})

test('4.2 and 4.3 two size updates empty the table and restore its size', () => {
  const decode = decoder()
  decode(insert('a', '1'))
  expect(decode([0x20, 0x3f, 0xe1, 0x1f], insert('b', '2'), [NEWEST])).toEqual(['b=2', 'b=2'])
  expect(() => decode([NEWEST + 1])).toThrow('no entry 63')
})

test('4.4 an entry that is larger than the table empties it, and can take the name of an entry that it evicts', () => {
  const decode = decoder()
  decode(insert('a', '1'))
  expect(decode([0x40 | 62], text('x'.repeat(4_064)))).toEqual([`a=${'x'.repeat(4_064)}`])
  expect(() => decode([NEWEST])).toThrow('no entry 62')
})

test('5.2 Huffman strings end with up to seven bits of padding, or are empty', () => {
  expect(decoder()([0x01, 0x81, 0x1f, 0x01, 0x81, 0xf8, 0x01, 0x80])).toEqual([
    ':authority=a',
    ':authority=&',
    ':authority=',
  ])
})

test('6.2.2 and 6.2.3 literals without indexing leave the table unchanged', () => {
  const decode = decoder()
  expect(decode([0x00], text('a'), text('1'), [0x1f, 23 - 15], text('secret'))).toEqual(['a=1', 'authorization=secret'])
  expect(() => decode([NEWEST])).toThrow('no entry 62')
})

test('the encoder never uses the dynamic table, so no size limit of the peer can be exceeded', () => {
  const headers = { ':status': '200', 'content-type': 'a', own: 'x'.repeat(127), long: 'y'.repeat(300) }
  const decode = decoder()
  expect(decode(encodeHeaders(headers))).toEqual(Object.entries(headers).map((entry) => entry.join('=')))
  expect(() => decode([NEWEST])).toThrow('no entry 62')
})
