// The reads of values, on a model of a disk with a page cache. The clock counts only the disk's time.
import { randomBytes } from 'node:crypto'
import { nextTurn } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { ValueReads } from '../../../../packages/replica/src/shell/values/value-reads.ts'

const clock = { now: 1 }
const PORTS = { now: () => clock.now, nextTurn }

const [VALUES, VALUE_BYTES, PAGE_BYTES, REGION_BYTES] = [8_192, 1_000, 4_096, 256 * 1024]
const stored = randomBytes(VALUES * VALUE_BYTES)
const REGIONS = Math.ceil(stored.length / REGION_BYTES)

/** A read of a page that is not cached takes `missMs`, and one that touches the byte `badAt` fails. */
function diskWith(missMs: number, badAt = -1) {
  const cached = new Set<number>()
  const seen = { bytes: 0, misses: 0, inline: 0, pooled: [] as number[] }
  const read = (into: Uint8Array, at: number, length: number, offset: number): number => {
    if (offset <= badAt && badAt < offset + length) throw Object.assign(new Error('EIO'), { syscall: 'read' })
    const before = cached.size
    for (let page = Math.floor(offset / PAGE_BYTES); page * PAGE_BYTES < offset + length; page++) cached.add(page)
    if (cached.size > before) {
      seen.misses++
      clock.now += missMs
    }
    seen.bytes += length
    return stored.copy(into, at, offset, offset + length)
  }
  const handle = {
    async read(...args: Parameters<typeof read>) {
      seen.pooled.push(args[2])
      await new Promise(setImmediate)
      return read(...args)
    },
    readSync(...args: Parameters<typeof read>): number {
      seen.inline++
      return read(...args)
    },
  }
  const file = { from: 0, offsetOf: ({ address }: { address: number }) => address, handle }
  return { seen, reads: new ValueReads(() => file as never, PORTS), into: Buffer.alloc(stored.length) }
}

const gapOf = (n: number) => ({ at: n * VALUE_BYTES, address: n * VALUE_BYTES, length: VALUE_BYTES, crc: 0 })
const shuffled = () => Array.from({ length: VALUES }, (_, n) => gapOf((n * 7_919) % VALUES))
const everyNth = (step: number) => Array.from({ length: Math.floor(VALUES / step) }, (_, n) => gapOf(n * step))

test.each([0, 5])('values in a random order are read with their neighbors, if a miss takes %i ms', async (missMs) => {
  const { seen, reads, into } = diskWith(missMs)
  await reads.fill(into, shuffled())
  expect(into.equals(stored)).toBe(true)
  expect(seen.inline + seen.pooled.length).toBe(REGIONS)
})

test.each([0, 5])('a bad sector costs only the value in it, if a miss takes %i ms', async (missMs) => {
  const { reads, into } = diskWith(missMs, 5_000_500)
  await reads.fill(into, shuffled(), 'range')
  expect(into.equals(Buffer.from(stored).fill(0, 5_000_000, 5_001_000))).toBe(true)
})

test.each([
  ['range', 0.2, 8],
  ['range', 2, 3],
  ['all', 0.1, 3],
  ['all', 2, 3],
] as const)('a cold scan (%s) with misses of %f ms waits at most %i times a region', async (scan, missMs, misses) => {
  const { seen, reads, into } = diskWith(missMs)
  for (const gaps = shuffled(); gaps.length > 0;) await reads.fill(into, gaps.splice(0, 50), scan)
  expect(into.equals(stored)).toBe(true)
  expect(seen.misses).toBeLessThanOrEqual(misses * REGIONS)
  expect(seen.pooled.filter((length) => length === REGION_BYTES)).toHaveLength(REGIONS)
  // A value that has been read ahead needs no trip to the pool.
  expect(seen.pooled.length).toBeLessThan(VALUES / 20)
})

test.each(['range', 'all'] as const)('a scan (%s) from the page cache reads only its values, inline', async (scan) => {
  const { seen, reads, into } = diskWith(0)
  const gaps = everyNth(100)
  for (let list = 0; list < 50; list++) await reads.fill(into, gaps, scan)
  expect(seen).toMatchObject({ bytes: 50 * gaps.length * VALUE_BYTES, pooled: [] })
})

test.each([2, 3, 8, 100])('a write over 1 in %i cold values reads at most twice their bytes', async (step) => {
  for (const missMs of [0.2, 5]) {
    const { seen, reads, into } = diskWith(missMs)
    // The misses of an earlier list do not make the write read ahead.
    await reads.fill(into, everyNth(263), 'range')
    seen.bytes = 0
    const gaps = everyNth(step)
    await reads.fill(into, gaps)
    expect(seen.bytes).toBeLessThanOrEqual(2 * gaps.length * VALUE_BYTES)
  }
})

test('a get on a slow disk does not wait for a whole scan', async () => {
  const { seen, reads, into } = diskWith(100)
  const scan = reads.fill(into, everyNth(100), 'range')
  await Promise.all([reads.fill(into, [{ ...gapOf(1), length: 777 }]), scan])
  expect(seen.pooled.indexOf(777)).toBe(2)
})

test.each([
  ['one delayed read', [10], false],
  ['delayed reads that are far apart', [10, ...Array<number>(20).fill(0), 10], false],
  ['two slow reads within a few', [2, 0, 0, 2], true],
  ['one stall', [60], true],
])('%s (%j ms) makes the disk count as slow for a while: %s', (_, delays, isSlow) => {
  const left = [...delays]
  const readSync = () => (clock.now += left.shift()!)
  const reads = new ValueReads(() => ({ offsetOf: () => 0, handle: { readSync } }) as never, PORTS)
  while (left.length > 0) reads.readNow(gapOf(0), new Uint8Array(VALUE_BYTES), 0, true)
  expect(reads.isSlow).toBe(isSlow)
  clock.now += 60_000
  expect(reads.isSlow).toBe(false)
})
