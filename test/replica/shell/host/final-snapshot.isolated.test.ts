// The time limit of a stop's last snapshot.
import { afterEach, expect, test, vi } from 'vitest'
import { FinalSnapshot } from '../../../../packages/replica/src/shell/host/final-snapshot.ts'

const clock = vi.hoisted(() => ({ now: 0 }))
vi.mock('@coppice/runtime', () => ({ monotonicMs: () => clock.now }))
vi.mock('@coppice/runtime/internal/helpers', () => ({
  holdingTimers: {
    after(ms: number, run: () => void) {
      const timer = setTimeout(run, ms)
      return () => clearTimeout(timer)
    },
  },
}))
afterEach(() => void vi.useRealTimers())

test('a stop waits for a snapshot until six seconds after the request to leave', async () => {
  vi.useFakeTimers()
  const snapshot = new FinalSnapshot()
  const [begin, ended] = [vi.fn(), vi.fn()]
  snapshot.startClock()
  clock.now += 4_000
  void Promise.all([snapshot.take(begin), snapshot.take(begin)]).then(ended)
  await vi.advanceTimersByTimeAsync(1_999)
  expect(ended).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(1)
  expect(ended).toHaveBeenCalled()
  expect(begin).toHaveBeenCalledOnce()
})

test('a stop continues as soon as the core has finished, and leaves no timer', async () => {
  vi.useFakeTimers()
  const snapshot = new FinalSnapshot()
  await snapshot.take(() => snapshot.end())
  expect(vi.getTimerCount()).toBe(0)
})
