// When a client tries further routes to a server that does not answer, with a clock that the test controls.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { RouteRace } from '../../../../packages/runtime/src/network/link/route-race.ts'
import { directRoute, keyOfRoute, Routes } from '../../../../packages/runtime/src/network/link/routes.ts'

vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  setInterval: (run: () => void, ms: number) => setInterval(run, ms),
  clearInterval: (timer: NodeJS.Timeout) => clearInterval(timer),
  monotonicMs: () => Date.now(),
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}))

beforeEach(() => void vi.useFakeTimers())
afterEach(async () => {
  vi.useRealTimers()
  // The dial queue counts the connections of each turn.
  await nextTurn()
})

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
  ['is the only one when it fails for the first time in a minute', [0, 60_000], 60_000, 0],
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

test.each([
  [0, 3_000],
  [Infinity, 10_000],
  [5_000, 5_000],
])('a client that is patient for %d ms gives up a handshake after %i ms', (patientForMs, expectedMs) => {
  const began = Date.now()
  const failedAfterMs: number[] = []
  const owner = {
    isPatient: () => Date.now() - began < patientForMs,
    onFailed: () => failedAfterMs.push(Date.now() - began),
  }
  const dial = () => ({ close: vi.fn(), cut: vi.fn(), uncork: vi.fn() })
  const routes = new Routes({ entries: [] })
  const attempt = new RouteRace({ target: { address: 'a:1', role: 'replica', id: 'a' }, routes, dial, owner } as never)
  vi.advanceTimersByTime(20_000)
  attempt.cancel()
  expect(failedAfterMs).toEqual([expectedMs])
})

test('a patient client no longer counts as queued when the handshakes ahead of it have stood still for 1.5 s', () => {
  const dial = () => ({ close: vi.fn(), cut: vi.fn(), uncork: vi.fn(), slot: { progress: 0 } })
  const [routes, owner] = [new Routes({ entries: [] }), { isPatient: () => true }]
  const attempt = new RouteRace({ target: { address: 'a:1', role: 'replica', id: 'a' }, routes, dial, owner } as never)
  const isQueuedAfter = (ms: number) => (vi.advanceTimersByTime(ms), attempt.isQueued)
  const states = [isQueuedAfter(1_000), isQueuedAfter(500)]
  attempt.cancel()
  expect(states).toEqual([true, false])
})
