// The connections with which a client looks for a successor of its cluster, with a clock that the test controls.
import { afterEach, expect, test, vi } from 'vitest'
import { ClusterChoice } from '../../../../packages/runtime/src/network/link/cluster-choice.ts'

vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}))

afterEach(() => void vi.useRealTimers())

const newLink = () => ({ open: () => undefined, refuse: () => undefined })

test.each([
  ['an active', false, 5_000],
  ['a quiet', true, 60_000],
])('%s client looks for a successor after a failure, at doubling intervals', async (_, isQuiet, earliestMs) => {
  vi.useFakeTimers()
  const dial = vi.fn(() => {
    throw new Error('unreachable')
  })
  const choice = new ClusterChoice(['c1', 'c2'], dial)
  choice.isQuiet = () => isQuiet
  const lost = newLink()
  for (const link of [newLink(), lost]) choice.add(link)
  choice.remove(lost, true)
  const dialsAfter = (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => dial.mock.calls.length)
  expect(await dialsAfter(earliestMs - 1)).toBe(0)
  expect(await dialsAfter(earliestMs + 1)).toBe(2)
  expect(await dialsAfter(4 * earliestMs)).toBe(4)
})
