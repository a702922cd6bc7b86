// Node's conversions between bytes and strings agree with Buffer, so stored text reads the same in every release.
import { crc32 } from 'node:zlib'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { expect, test } from 'vitest'
import fc from '../../kit/seeded-fast-check.ts'

test('any bytes decode as with Buffer, also malformed ones and a byte order mark', async () => {
  const bytes = fc.array(fc.constantFrom(0x00, 0x61, 0x80, 0xa0, 0xbb, 0xbf, 0xc3, 0xe0, 0xed, 0xef, 0xf0, 0xff))
  const decodesAlike = fc.property(bytes, (inner) => {
    const view = Uint8Array.of(1, 2, ...inner, 3).subarray(1)
    for (const encoding of ['utf8', 'latin1'] as const)
      expect(nodeBytes[encoding](view, 1, 1 + inner.length)).toBe(Buffer.from(inner).toString(encoding))
  })
  await fc.assert(decodesAlike, { examples: [[[0xef, 0xbb, 0xbf, 0x61]]] })
})

test('text is written as with Buffer, also half of a surrogate pair', () => {
  const text = 'aé€😀\ud800'
  const target = new Uint8Array(32).subarray(3)
  expect(target.subarray(2, 2 + nodeBytes.writeUtf8(target, text, 2))).toEqual(new Uint8Array(Buffer.from(text)))
})

test('a range outside of the bytes is refused, although their buffer has it', () => {
  const view = new Uint8Array(8).subarray(2, 6)
  for (const decode of [nodeBytes.utf8, nodeBytes.latin1]) {
    expect(() => decode(view, 0, 5)).toThrow(RangeError)
    expect(() => decode(view, -1, 2)).toThrow(RangeError)
  }
})

const all = Uint8Array.from({ length: 256 }, (_, i) => i)

test('latin1 maps each byte to one character and back', () => {
  const text = nodeBytes.latin1(all, 0, 256)
  expect([...text].map((char) => char.charCodeAt(0))).toEqual([...all])
  const target = new Uint8Array(258)
  expect(nodeBytes.writeLatin1(target, text, 1)).toBe(256)
  expect(target.subarray(1, 257)).toEqual(all)
  expect(nodeBytes.latin1(all, 65, 68)).toBe('ABC')
})

test('utf8 decodes a range and measures a text', () => {
  const text = 'Hain – 灌木 🌳'
  const target = new Uint8Array(64)
  const n = nodeBytes.writeUtf8(target, text, 3)
  expect(n).toBe(nodeBytes.utf8Length(text))
  expect(nodeBytes.utf8(target, 3, 3 + n)).toBe(text)
  expect(nodeText.decode(nodeText.encode(text))).toBe(text)
})

test('encoded text is a plain array, so that slice copies it', () => {
  const bytes = nodeText.encode('abc')
  expect(bytes.constructor).toBe(Uint8Array)
})

test('the crc32 of a range equals that of zlib', () => {
  expect(nodeBytes.crc32(all, 10, 200)).toBe(crc32(all.subarray(10, 200)))
})
