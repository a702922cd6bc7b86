// Stored checksums do not depend on which implementation computes them.
import { createRequire } from 'node:module'
import { crc32 as zlibCrc32 } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { seeded } from '../../kit/random.mjs'

const random = seeded(1)
const bytes = Uint8Array.from({ length: 300_000 }, () => 256 * random())

async function checkWith(load: (name: string) => unknown) {
  const require = vi.fn(load)
  vi.resetModules()
  vi.doMock('node:module', () => ({ createRequire: () => require }))
  const { crc32, storeBytes } = await import('../../../packages/replica/src/shell/store/checksums.js')
  expect(crc32(Buffer.from('123456789'))).toBe(0xcbf4_3926)
  expect(require).not.toHaveBeenCalled()
  for (let start = 0; start < 1_000; start++) {
    const end = start + Math.floor(2 ** (18 * random()))
    const initial = Math.floor(2 ** 32 * random())
    const part = bytes.subarray(start, end)
    expect([storeBytes.crc32(bytes, start, end), crc32(part, initial)]).toEqual([
      zlibCrc32(part),
      zlibCrc32(part, initial),
    ])
  }
  return require.mock.results.map(({ type }) => type)
}

test('the native library gives the checksums of zlib', async () => {
  expect(await checkWith(createRequire(import.meta.url))).toEqual(['return'])
})

test('a platform without the library gets the same checksums, and looks for it only once', async () => {
  expect(await checkWith((name) => createRequire(import.meta.url)(`${name}-absent`))).toEqual(['throw'])
})

test('the binary of another library is not used', async () => {
  expect(await checkWith(() => ({}))).toEqual(['return'])
})
