import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { queueDial } from '../../../../packages/runtime/src/network/link/dial-queue.ts'

const clock = vi.hoisted(() => ({ ms: 0 }))
vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.ms,
}))
afterEach(() => nextTurn())

test('a process begins eight connections in a turn, in order, and none that was cancelled', async () => {
  const begun: number[] = []
  const cancels = Array.from({ length: 20 }, (_, i) => queueDial(() => begun.push(i)))
  expect(begun).toHaveLength(8)
  cancels[9]!()
  await nextTurn()
  expect(begun).toHaveLength(16)
  await nextTurn()
  expect(begun).toEqual([...cancels.keys()].filter((i) => i !== 9))
})

test.each([
  [150, 0, 100],
  [1_500, 0.125, 1_000],
  [60_000, 0, 1_024],
  [60_000, 0.25, 800],
  [60_000, 10, 20],
  [60_000, 1_000, 8],
])(
  'after a turn of %i ms, a process that needs %d ms for each begins %i connections',
  async (turnMs, dialMs, count) => {
    let begun = 0
    const dial = () => {
      if (++begun > 8) clock.ms += dialMs
    }
    const cancels = Array.from({ length: 2_000 }, () => queueDial(() => dial()))
    clock.ms += turnMs
    await nextTurn()
    for (const cancel of cancels) cancel()
    expect(begun).toBe(8 + count)
  },
)
