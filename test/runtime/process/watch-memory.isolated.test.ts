// The heap from which the memory for watches is derived. V8 sizes the young generation by the host's memory.
import { getHeapStatistics } from 'node:v8'
import { expect, test, vi } from 'vitest'
import { heapLimitBytes } from '../../../packages/runtime/src/process/watch-memory.ts'

vi.mock('node:v8', () => ({ getHeapStatistics: vi.fn(() => ({ heap_size_limit: 0 })) }))

test.each([
  { options: '--max-old-space-size=48', old: 48, young: 3 },
  { options: '--max-old-space-size=64 --max_old_space_size=128', old: 128, young: 192 },
  { options: '', old: 256, young: 3 },
  { options: '', old: 4_096, young: 48 },
])('the limit is close to $old MiB beside a young generation of $young MiB', ({ options, old, young }) => {
  vi.stubEnv('NODE_OPTIONS', options)
  vi.mocked(getHeapStatistics).mockReturnValue({ heap_size_limit: (old + young) * 2 ** 20 } as never)
  expect(heapLimitBytes() / 2 ** 20).toBeGreaterThan(0.98 * old)
  expect(heapLimitBytes() / 2 ** 20).toBeLessThanOrEqual(old)
})
