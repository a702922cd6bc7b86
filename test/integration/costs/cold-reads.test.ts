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

test.each([
  [0.2, 4, 0],
  [0.2, 20, REGIONS],
  [0.9, 4, REGIONS],
])('with misses of %f ms, %i lists of scattered values read %i whole regions', async (missMs, lists, regions) => {
  vi.spyOn(ThreadSleeps.prototype, 'mayHaveSlept').mockReturnValue(true)
  const read = vi.fn(async () => ({ bytesRead: REGION_BYTES }))
  const offsetOf = ({ address }: { address: number }) => address
  const file = { from: 0, size: REGIONS * REGION_BYTES, offsetOf, handle: { read } }
  const reads = new ValueReads(() => file as never, { readSync: () => (clock.now += missMs) } as never)
  for (let list = 0; list < lists; list++) {
    const addresses = Array.from({ length: REGIONS }, (_, i) => i * REGION_BYTES + list * VALUE_BYTES)
    const gaps = addresses.map((address) => ({ at: 0, address, length: VALUE_BYTES, crc: 0 }))
    await reads.fill(new Uint8Array(VALUE_BYTES), gaps)
  }
  expect(read).toHaveBeenCalledTimes(regions)
})
