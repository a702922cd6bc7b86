// The reads of values that miss the page cache, with a clock that counts only the disk's time.
import { expect, test, vi } from 'vitest'
import { ThreadSleeps } from '../../../packages/replica/src/shell/values/thread-sleeps.js'
import { ValueReads } from '../../../packages/replica/src/shell/values/value-reads.js'

const clock = vi.hoisted(() => ({ now: 1 }))
vi.mock('../../../packages/runtime/src/time/timers.js', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.now,
}))

const [REGIONS, REGION_BYTES, VALUE_BYTES] = [20, 256 * 1024, 2_000]

const offsetOf = ({ address }: { address: number }) => address
const fileWith = (read: unknown) => ({ from: 0, size: REGIONS * REGION_BYTES, offsetOf, handle: { read } }) as never
const onePerRegion = (offset: number) =>
  Array.from({ length: REGIONS }, (_, i) => ({
    at: 0,
    address: i * REGION_BYTES + offset,
    length: VALUE_BYTES,
    crc: 0,
  }))

test.each([
  [0.2, 4, 0],
  [0.2, 20, REGIONS],
  [0.9, 4, REGIONS],
])('with misses of %f ms, %i lists of scattered values read %i whole regions', async (missMs, lists, regions) => {
  vi.spyOn(ThreadSleeps.prototype, 'mayHaveSlept').mockReturnValue(true)
  const read = vi.fn(async () => ({ bytesRead: REGION_BYTES }))
  const reads = new ValueReads(() => fileWith(read), { readSync: () => (clock.now += missMs) } as never)
  for (let list = 0; list < lists; list++)
    await reads.fill(new Uint8Array(VALUE_BYTES), onePerRegion(list * VALUE_BYTES))
  expect(read).toHaveBeenCalledTimes(regions)
})

test.each([
  [0.1, 2 * VALUE_BYTES],
  [2, VALUE_BYTES + REGION_BYTES],
])('in the thread pool, with reads of %f ms, two distant values of a region cost %i bytes', async (readMs, bytes) => {
  const read = vi.fn(async (_into: unknown, _at: number, length: number) => {
    clock.now += readMs
    return { bytesRead: length }
  })
  const reads = new ValueReads(() => fileWith(read), {} as never)
  vi.spyOn(reads, 'isSlow', 'get').mockReturnValue(true)
  for (const offset of [0, REGION_BYTES / 2]) await reads.fill(new Uint8Array(VALUE_BYTES), onePerRegion(offset))
  expect(read.mock.calls.reduce((sum, [, , length]) => sum + length, 0)).toBe(REGIONS * bytes)
})
