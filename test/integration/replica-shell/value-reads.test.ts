// The reads that a copy or a backup makes of the value files.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ValueFiles } from '../../../packages/replica/src/shell/values/value-files.js'

const [VALUES, VALUE_BYTES, REGION_BYTES] = [1_000, 1_000, 256 * 1024]

test('each full scan prefetches every region of a file once, and a query prefetches none', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-values-'))
  const files = new ValueFiles(dir)
  onTestFinished(() => files.close().then(() => rmSync(dir, { recursive: true })))
  const all = randomBytes(VALUES * VALUE_BYTES)
  await files.execute({ op: 'appendValues', address: 0, parts: [all] })
  const read = vi.spyOn(files.current!.handle, 'read')
  for (const scan of [{}, {}, undefined]) {
    read.mockClear()
    const into = Buffer.alloc(all.length)
    const addresses = Array.from({ length: VALUES }, (_, n) => ((n * 7_919) % VALUES) * VALUE_BYTES)
    const gaps = addresses.map((address) => ({ at: address, address, length: VALUE_BYTES, crc: 0 }))
    while (gaps.length > 0) await files.execute({ op: 'readValues', into, gaps: gaps.splice(0, 50), scan })
    expect(into.equals(all)).toBe(true)
    const regions = (read.mock.calls as unknown as number[][]).filter(([, , length]) => length === REGION_BYTES)
    expect(regions.map(([, , , offset]) => offset! / REGION_BYTES).sort()).toEqual(scan ? [0, 1, 2, 3] : [])
  }
})
