// The reads that a list, a copy or a backup makes of the value files.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { monotonicMs } from '@coppice/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ValueReads } from '../../../packages/replica/src/shell/values/value-reads.js'
import { ValueFiles } from '../../../packages/replica/src/shell/values/value-files.js'

const [VALUES, VALUE_BYTES, REGION_BYTES] = [1_000, 1_000, 256 * 1024]

test('each full scan prefetches every region of a file once, and a query of a few values prefetches none', async () => {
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
    while (gaps.length > 0) await files.execute({ op: 'readValues', into, gaps: gaps.splice(0, scan ? 50 : 16), scan })
    expect(into.equals(all)).toBe(true)
    const regions = (read.mock.calls as unknown as number[][]).filter(([, , length]) => length === REGION_BYTES)
    expect(regions.map(([, , , offset]) => offset! / REGION_BYTES).sort()).toEqual(scan ? [0, 1, 2, 3] : [])
  }
})

/** A file on a slow disk whose reads fail if they touch the byte `badAt`. */
function slowFile(badAt = -1) {
  const all = randomBytes(VALUES * VALUE_BYTES)
  const read = vi.fn(async (into: Uint8Array, at: number, length: number, offset: number) => {
    if (offset <= badAt && badAt < offset + length) throw Object.assign(new Error('EIO'), { syscall: 'read' })
    return { bytesRead: all.copy(into, at, offset, offset + length) }
  })
  const file = { from: 0, size: all.length, offsetOf: ({ address }: { address: number }) => address, handle: { read } }
  const reads = new ValueReads(() => file as never, {} as never)
  vi.spyOn(reads, 'isSlow', 'get').mockReturnValue(true)
  const addresses = Array.from({ length: VALUES }, (_, n) => ((n * 7_919) % VALUES) * VALUE_BYTES)
  const gaps = addresses.map((address) => ({ at: address, address, length: VALUE_BYTES, crc: 0 }))
  return { all, read, reads, gaps, into: Buffer.alloc(all.length) }
}

test('values in a random order are read together with their neighbors', async () => {
  const { all, read, reads, gaps, into } = slowFile()
  await reads.fill(into, gaps)
  expect(into.equals(all)).toBe(true)
  expect(read.mock.calls.length).toBeLessThanOrEqual(8)
})

test('a bad sector costs only the value that lies in it', async () => {
  const { all, reads, gaps, into } = slowFile(5_500)
  await reads.fill(into, gaps)
  expect(into.equals(all.fill(0, 5_000, 6_000))).toBe(true)
})

/** Records the length of each read. The values of each chunk lie in regions of their own. */
function slowDisk() {
  const lengths: number[] = []
  const read = (_into: unknown, _at: number, length: number) =>
    new Promise((resolve) => setImmediate(resolve, lengths.push(length)))
  const file = { from: 0, offsetOf: ({ address }: { address: number }) => address, handle: { read } }
  const reads = new ValueReads(() => file as never, {} as never)
  vi.spyOn(reads, 'isSlow', 'get').mockReturnValue(true)
  let region = 0
  const fill = (values: number, length: number, scan?: object) => {
    const gaps = Array.from({ length: values }, () => ({ at: 0, address: region++ * REGION_BYTES, length, crc: 0 }))
    return reads.fill(new Uint8Array(length), gaps, scan)
  }
  return { lengths, fill }
}

test('a scan of scattered values prefetches eight times the bytes that it asks for', async () => {
  const { lengths, fill } = slowDisk()
  await fill(128, 1_024, {})
  expect(lengths.filter((length) => length === REGION_BYTES)).toHaveLength(4)
})

test('a get does not wait for the prefetch of every chunk in flight', async () => {
  const { lengths, fill } = slowDisk()
  const scan = {}
  const chunks = Array.from({ length: 32 }, () => fill(128, 1_024, scan))
  await new Promise(setImmediate)
  await Promise.all([fill(1, 777), ...chunks])
  expect(lengths.indexOf(777)).toBe(2)
})

/** Returns whether the disk counts as slow after one read that runs `stall`. */
function isSlowAfter(stall: () => void): boolean {
  const reads = new ValueReads(() => ({ offsetOf: () => 0, handle: {} }) as never, { readSync: stall } as never)
  reads.readNow({ address: 0, length: 1, crc: 0 }, new Uint8Array(1), 0, true)
  return reads.isSlow
}

test('the disk counts as slow after a long read in which the thread has slept', () => {
  expect(isSlowAfter(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60))).toBe(true)
})

test.runIf(process.platform === 'linux')('a read that is delayed without sleeping is not blamed on the disk', () => {
  const memory = new Uint8Array(2 ** 22).fill(1)
  const spin = (): void => {
    for (const end = monotonicMs() + 60; monotonicMs() < end;) memory.fill(2)
  }
  // The garbage collector may put the thread to sleep during an attempt.
  expect(Array.from({ length: 5 }, () => isSlowAfter(spin))).toContain(false)
})
