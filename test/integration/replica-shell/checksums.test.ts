// Stored checksums do not depend on which implementation computes them.
import { crc32 as zlibCrc32 } from 'node:zlib'
import { crc32 as nativeCrc32 } from '@node-rs/crc32'
import { expect, test, vi } from 'vitest'
import { seeded } from '../../kit/random.mjs'

const random = seeded(1)
const bytes = Uint8Array.from({ length: 300_000 }, () => 256 * random())

async function checkWith(library: () => object) {
  const load = vi.fn(library)
  vi.resetModules()
  vi.doMock('@node-rs/crc32', load)
  const { crc32, storeBytes } = await import('../../../packages/replica/src/shell/store/checksums.js')
  expect(crc32(Buffer.from('123456789'))).toBe(0xcbf4_3926)
  expect(crc32(bytes)).toBe(zlibCrc32(bytes))
  await vi.dynamicImportSettled()
  expect(load, 'a few long inputs do not load the library').not.toHaveBeenCalled()
  for (let i = 0; i < 120; i++) crc32(bytes)
  await vi.dynamicImportSettled()
  for (let start = 0; start < 1_000; start++) {
    const end = start + Math.floor(2 ** (18 * random()))
    const initial = Math.floor(2 ** 32 * random())
    const part = bytes.subarray(start, end)
    expect([storeBytes.crc32(bytes, start, end), crc32(part, initial)]).toEqual([
      zlibCrc32(part),
      zlibCrc32(part, initial),
    ])
  }
  return load.mock.results.map(({ type }) => type)
}

test('the native library gives the checksums of zlib', async () => {
  const crc32 = vi.fn(nativeCrc32)
  expect(await checkWith(() => ({ crc32 }))).toEqual(['return'])
  expect(crc32).toHaveBeenCalled()
})

test('a platform without the library gets the same checksums, and looks for it only once', async () => {
  expect(
    await checkWith(() => {
      throw new Error('there is no binary')
    }),
  ).toEqual(['throw'])
})

test('the binary of another library is not used', async () => {
  expect(await checkWith(() => ({ crc32: undefined }))).toEqual(['return'])
})
