// The parts of the store of large values: checksums, packing, the cache, and when the files come into use.
import { crc32 } from 'node:zlib'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { PIECE_MACHINE } from '../../../../../packages/replica/src/core/journal/pieces.ts'
import { crcWithGaps, joinCrcs } from '../../../../../packages/replica/src/core/journal/values/checksum.ts'
import {
  isPacked,
  pack,
  unpackBlock,
  unpackChunk,
} from '../../../../../packages/replica/src/core/journal/values/packing.ts'
import { ValueCache } from '../../../../../packages/replica/src/core/journal/values/value-cache.ts'
import { ValueStore } from '../../../../../packages/replica/src/core/journal/values/value-store.ts'
import { Space } from '../../../../../packages/replica/src/core/services/space.ts'
import { Log } from '../../../../../packages/replica/src/core/storage/log/log.ts'
import { ChunkPacker } from '../../../../../packages/replica/src/core/storage/snapshot/chunk-packer.ts'
import { ValueContent } from '../../../../../packages/sim/src/model/value-content.ts'
import fc from '../../../../kit/seeded-fast-check.ts'

const MiB = 2 ** 20

test.each([0, 1, 255, 256, 257, 65_536, 70_001, 16 * MiB + 3])(
  'the CRC of two parts, the second of %i bytes, is that of the whole',
  (length) => {
    const [first, second] = [Buffer.from('a key'), Buffer.alloc(length, 'value')]
    expect(joinCrcs(crc32(first), crc32(second), length)).toBe(crc32(Buffer.concat([first, second])))
  },
)

const parts = fc.array(fc.tuple(fc.uint8Array(), fc.uint8Array({ minLength: 32 })), { minLength: 1 }).map((pairs) => {
  let end = 0
  const gaps = pairs.map(([before, value], i) => ({
    at: (end += before.length + value.length) - value.length,
    address: 2 ** 40 + i,
    length: value.length,
    crc: crc32(value),
  }))
  return { whole: new Uint8Array(Buffer.concat([...pairs.flat(), pairs[0]![0]])), gaps }
})

test('packed bytes have the checksum of their original, and unpack to it', async () => {
  const check = fc.property(parts, ({ whole, gaps }) => {
    const block = new Uint8Array(whole.length)
    block.set(pack(whole, gaps))
    for (const unpacked of [unpackChunk(pack(whole, gaps)), { bytes: block, gaps: unpackBlock(block) }]) {
      expect(unpacked.gaps).toEqual(gaps)
      expect(crcWithGaps(nodeBytes.crc32, unpacked.bytes, whole.length, gaps)).toBe(crc32(whole))
      for (const { at, length } of gaps) unpacked.bytes.set(whole.subarray(at, at + length), at)
      expect(Buffer.compare(unpacked.bytes, whole)).toBe(0)
    }
  })
  await fc.assert(check, { numRuns: 50 })
})

test('a packed block with any flipped bit names no place outside itself', async () => {
  const check = fc.property(parts, ({ whole, gaps }) => {
    const packed = pack(whole, gaps)
    const ends = Array.from({ length: 8 * packed.length }, (_, bit) => {
      const block = new Uint8Array(whole.length)
      block.set(packed)
      block[bit >> 3]! ^= 1 << (bit & 7)
      return unpackBlock(block).map(({ at, length }) => at + length)
    })
    expect(Math.max(...ends.flat())).toBeLessThanOrEqual(whole.length)
  })
  await fc.assert(check, { numRuns: 5 })
})

test('the cache stays within its size, and keeps a value that is read again and again', () => {
  const cache = new ValueCache(20_000)
  for (let address = 0; address < 100; address++) {
    cache.set(address, new Uint8Array(1_000))
    expect(cache.get(0)).toBeDefined()
  }
  expect(cache.get(99)).toBeDefined()
  expect(cache.get(80)).toBeUndefined()
  cache.resize(0)
  expect(cache.get(0)).toBeUndefined()
})

test.each([
  ['16 MiB of large values', false, { residentBytes: 16 * MiB }],
  ['more than 16 MiB', true, { residentBytes: 17 * MiB }],
  ['more than its cache', true, { residentBytes: 2 * MiB, cacheBytes: MiB }],
  ['no space for a copy', false, { residentBytes: 900 * MiB, freeDiskBytes: 2_183 * MiB }],
  ['space for the values, a copy and 384 MiB', true, { residentBytes: 900 * MiB, freeDiskBytes: 2_184 * MiB }],
])('whether a store with %s begins to use value files is %s', (_, expected, given) => {
  const { cacheBytes, ...sizes } = { cacheBytes: undefined, ...given }
  const values = new ValueStore({ disk: new ValueContent(), cacheBytes }, nodeBytes)
  expect(Object.assign(values, sizes).accepts()).toBe(expected)
})

test('writes leave space for a copy of the value files, which a snapshot does not need', () => {
  const space = new Space()
  space.look(1_100 * MiB, undefined, new Log(0), { bytes: 10 * MiB, spareBytes: 0 }, 2_000 * MiB)
  expect(space.shortage).toBeDefined()
  expect(space.fitsSnapshot(false)).toBe(true)
})

test('the part of a copy that has arrived needs no further space, until it has been removed', () => {
  const values = new ValueStore({ disk: new ValueContent() }, nodeBytes)
  Object.assign(values, { storedBytes: 900, incoming: { bytes: 600, until: 50 } })
  expect([49, 50].map((now) => values.copyBytes(now))).toEqual([300, 900])
})

test('on a tight disk, arriving values stay in their chunks only while those fit into the space of old snapshots', () => {
  const values = new ValueStore({ disk: new ValueContent(), startBytes: 0 }, nodeBytes)
  values.freeDiskBytes = MiB
  const packer = new ChunkPacker(values, { locate: () => [{ at: 0, length: 1_000 }] } as never)
  const chunk = new Uint8Array(1_001).fill(PIECE_MACHINE)
  expect([1, 2, 3].map(() => isPacked(packer.pack(chunk, 3_000, 2_000)))).toEqual([false, false, true])
})
