// The window that limits operations in flight by their latency.
import { AdaptiveWindow } from '@coppice/protocol'
import { expect, test } from 'vitest'

const BOUNDS = { min: 8, initial: 256, max: 50_000 }

/** Sends a full window after another, with the given latency. Returns the time at which the last one completed. */
function saturate(window: AdaptiveWindow, from: number, latencyOf: (count: number) => number): number {
  let now = from
  for (let round = 0; round < 40; round++) {
    const count = window.space(now, 0)
    window.onStarted(now, round, count)
    now += latencyOf(count)
    window.onCompleted(now, round)
  }
  return now
}

/** A window that has seen one operation take a millisecond. */
function warm(): AdaptiveWindow {
  const window = new AdaptiveWindow(BOUNDS, (usualMs) => usualMs + 40)
  window.onStarted(0, 0, 1)
  window.onCompleted(1, 0)
  return window
}

test.each([0.004, 0.1, 2])('the window holds about 40 ms of work if an operation takes %d ms', (ms) => {
  const window = warm()
  saturate(window, 1, (count) => 1 + count * ms)
  expect(window.size * ms).toBeGreaterThan(35)
  expect(window.size * ms).toBeLessThan(50)
})

test('the window recovers after the members have moved far apart', () => {
  const window = warm()
  saturate(window, 1, () => 300)
  expect(window.size).toBe(BOUNDS.max)
})

test('a window that cheap operations have opened returns to its initial size when it is not used', () => {
  const window = warm()
  const now = saturate(window, 1, () => 1)
  expect(window.space(now + 500, 0)).toBe(BOUNDS.max)
  expect(window.space(now + 1_500, 0)).toBe(BOUNDS.initial)
})

test('the window does not grow while it is not full', () => {
  const window = warm()
  for (let round = 1; round < 10; round++) {
    window.onStarted(round, round, 200)
    window.onCompleted(round + 1, round)
  }
  expect(window.size).toBe(BOUNDS.initial)
})

test('the window closes while the oldest operation is overdue', () => {
  const window = warm()
  window.onStarted(1, 1, 20)
  expect([window.space(30, 20), window.space(60, 20)]).toEqual([236, -12])
})

test('a clock that goes back does not close the window', () => {
  const window = warm()
  window.onStarted(10, 1, BOUNDS.initial)
  window.onCompleted(9, 1)
  expect(window.size).toBe(2 * BOUNDS.initial)
})
