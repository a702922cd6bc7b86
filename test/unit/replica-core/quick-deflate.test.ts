// The encoder for backups of random data. zlib is the oracle for its format and its size.
import { createHash } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { deflateIfRandom } from '../../../packages/replica/src/shell/backup/quick-deflate.js'
import { rounds } from '../../kit/index.mjs'
import fc from '../seeded-fast-check.js'

const random = (outputLength: number, seed = 0) =>
  createHash('shake128', { outputLength }).update(String(seed)).digest()
const values = (count: number, valueOf: (n: number) => (Uint8Array | string)[]) =>
  Buffer.concat(Array.from({ length: count }, (_, n) => valueOf(n).map((part) => Buffer.from(part))).flat())
const isRestored = (bytes: Buffer, packed = deflateIfRandom(bytes)!) => inflateRawSync(packed).equals(bytes)

test('zlib inflates matches of every length', () => {
  for (let length = 0; length < 800; length++)
    expect(isRestored(Buffer.concat([Buffer.alloc(length), random(2_000)]))).toBe(true)
})

test('a match is found at the limits of each distance code, and not beyond the window', () => {
  const limits = Array.from({ length: 11 }, (_, n) => [24 << n, 32 << n]).flat()
  for (const distance of limits.flatMap((limit) => [limit - 1, limit, limit + 1])) {
    const start = random(20, 1)
    const bytes = Buffer.concat([start, Buffer.alloc(distance - 20), start, random(40_000)])
    expect(isRestored(bytes)).toBe(true)
    const isMatched = deflateIfRandom(bytes)!.length < deflateIfRandom(bytes.fill(random(20, 2), 0, 20))!.length - 8
    if (distance > 32) expect(isMatched).toBe(distance <= 32_768)
  }
})

test('zlib inflates any mixture of random bytes and repetitions', () => {
  const literals = fc.oneof(fc.nat(80), fc.nat(3_000), fc.integer({ min: 65_500, max: 65_620 }))
  const distances = fc.oneof(fc.nat(40), fc.nat(40_000))
  let encoded = 0
  const check = fc.property(fc.array(fc.tuple(literals, fc.nat(1_200), distances)), fc.nat(), (parts, seed) => {
    const bytes = random(
      parts.reduce((sum, [skipped, copied]) => sum + skipped + copied, 1),
      seed,
    ).subarray(1)
    let at = 0
    for (const [skipped, copied, distance] of parts)
      for (const end = (at += skipped) + copied; at < end; at++) bytes[at] = bytes[at - distance] ?? 0
    const packed = deflateIfRandom(bytes)
    if (packed === undefined) return
    encoded++
    expect(isRestored(bytes, packed)).toBe(true)
  })
  fc.assert(check, { numRuns: rounds(200, 20_000) })
  expect(encoded).toBeGreaterThan(100)
})

test.each([
  ['random data', random(131_072)],
  [
    'encrypted values with their keys',
    values(128, (n) => [`/registry/secrets/s${n}k8s:enc:aescbc:v1:`, random(1_000, n)]),
  ],
  [
    'values that are half text',
    values(16, (n) => [`key${n}`, random(4_000, n), Buffer.alloc(4_000, 'a line of text')]),
  ],
])('the result for %s is within 5 %% of the size that zlib reaches', (_, bytes) => {
  expect(deflateIfRandom(bytes)!.length).toBeLessThan(1.05 * deflateRawSync(bytes, { level: 1 }).length)
})

test.each([
  ['JSON', values(3_000, (n) => [JSON.stringify({ name: `pod-${n}`, port: n * 7_919 })])],
  ['base64', Buffer.from(random(99_000).toString('base64'))],
  ['text after random data', values(3_000, (n) => [n === 0 ? random(30_000) : `{"name":"pod-${n * 7_919}"}`])],
  ['copies of three random values', values(32, (n) => [`key${n}`, random(8_192, n % 3)])],
  ['zeros', Buffer.alloc(131_072)],
  ['an empty block', Buffer.alloc(0)],
])('%s is left to zlib', (_, bytes) => expect(deflateIfRandom(bytes)).toBeUndefined())
