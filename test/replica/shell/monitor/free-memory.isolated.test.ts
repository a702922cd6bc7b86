// A replica whose memory is almost full returns the unused part of its heap, which would otherwise make it refuse writes.
import { getHeapSpaceStatistics } from 'node:v8'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FreeMemory } from '../../../../packages/replica/src/shell/monitor/free-memory.ts'

const MiB = 2 ** 20
const GROWN_BYTES = 16 * MiB

vi.mock('@coppice/runtime/server', async (original) => ({
  ...(await original()),
  freeMemory: () => ({ freeBytes: 8 * MiB, limitBytes: 384 * MiB }),
}))

const youngBytes = () => getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')!.space_size

/** The young generation grows when many of its objects survive. */
function growYoungGeneration() {
  const kept = []
  for (let round = 0; round < 100 && youngBytes() < GROWN_BYTES; round++)
    for (let i = 0; i < 100_000; i++) kept[i] = JSON.parse(`[${i}]`)
  expect(youngBytes()).toBeGreaterThanOrEqual(GROWN_BYTES)
}

test('a young generation that has grown is shrunk when the memory is almost full', () => {
  growYoungGeneration()
  const memory = new FreeMemory()
  onTestFinished(() => memory.stop())
  memory.start()
  expect(youngBytes()).toBeLessThan(GROWN_BYTES / 2)
})
