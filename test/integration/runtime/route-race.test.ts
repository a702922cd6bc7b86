// When a client tries further routes to a server that does not answer, with a clock that the test controls.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { RouteRace } from '../../../packages/runtime/src/link/route-race.js'
import { directRoute, keyOfRoute, Routes } from '../../../packages/runtime/src/link/routes.js'

vi.mock('../../../packages/runtime/src/time/timers.js', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => Date.now(),
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}))

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Returns the times at which the routes were tried. */
function race(routes: Routes): number[] {
  const began = Date.now()
  const times: number[] = []
  const dial = () => (times.push(Date.now() - began), { close: vi.fn(), cut: vi.fn(), uncork: vi.fn() })
  const attempt = new RouteRace({ target: { address: 'a:1', role: 'replica', id: 'a' }, routes, dial } as never)
  vi.advanceTimersByTime(2_000)
  attempt.cancel()
  return times
}

test.each([
  [5, 300],
  [400, 800],
  [5_000, 1_000],
])('after a connection that took %i ms, the first route gets %i ms, and 300 ms after a failure', (tookMs, waitMs) => {
  const routes = new Routes({ entries: ['b:1'] })
  routes.lastOpenMs = tookMs
  expect(race(routes)).toEqual([0, waitMs])
  expect(race(routes)).toEqual([0, 300])
})

test.each([
  ['is the only one after failing for 1 s', [0, 1_000], 1_000, 0],
  ['gets an alternative after failing for 3 s', [0, 1_000, 2_000, 3_000], 3_500, 1],
  ['is the only one if its last failure is old', [0], 10_000, 0],
  ['gets an alternative if it fails again after an old failure', [0, 10_000], 10_000, 1],
])('a direct route that used to work %s', (_, failuresAtMs, nowMs, otherRoutes) => {
  const routes = new Routes({ entries: ['b:1'] })
  const [target, direct] = [{ address: 'a:1', role: 'replica', id: 'a' } as const, directRoute('a:1')]
  routes.onOpen(target, direct)
  const began = Date.now()
  for (const ms of failuresAtMs) {
    vi.setSystemTime(began + ms)
    routes.onUnreachable(target, direct)
  }
  vi.setSystemTime(began + nowMs)
  expect(routes.next(target, new Set([keyOfRoute(direct)]))).toHaveLength(otherRoutes)
})
