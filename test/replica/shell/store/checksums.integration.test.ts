// Stored checksums do not depend on which implementation computes them.
import { crc32 as zlibCrc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { crc32, loadNativeCrc, storeBytes } from '../../../../packages/replica/src/shell/store/checksums.ts'
import { seeded } from '../../../kit/random.mjs'

test('short and long inputs have the checksums of zlib', async () => {
  await loadNativeCrc()
  const random = seeded(1)
  const bytes = Uint8Array.from({ length: 300_000 }, () => 256 * random())
  expect(crc32(Buffer.from('123456789'))).toBe(0xcbf4_3926)
  for (let start = 0; start < 1_000; start++) {
    const end = start + Math.floor(2 ** (18 * random()))
    const initial = Math.floor(2 ** 32 * random())
    const part = bytes.subarray(start, end)
    expect([storeBytes.crc32(bytes, start, end), crc32(part, initial)]).toEqual([
      zlibCrc32(part),
      zlibCrc32(part, initial),
    ])
  }
})
