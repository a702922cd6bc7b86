// The heartbeat timer of links, with a clock that the test controls.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { beatEarly, joinHeartbeat, leaveHeartbeat } from '../../../../packages/runtime/src/network/link/heartbeat.ts'

const stall = vi.hoisted(() => ({ ms: 0 }))

vi.mock('../../../../packages/runtime/src/process/time/timers.ts', () => ({
  monotonicMs: () => Date.now() + stall.ms,
  setInterval: (run: () => void, ms: number) => setInterval(run, ms),
  setImmediate: (run: () => void) => setTimeout(run, 1),
  clearInterval: (timer: NodeJS.Timeout) => clearInterval(timer),
}))

let beats: number[] = []
const link = { onBeat: (elapsedMs: number) => void beats.push(elapsedMs) }

beforeEach(() => {
  vi.useFakeTimers()
  beats = []
  joinHeartbeat(link)
})

afterEach(() => {
  leaveHeartbeat(link)
  vi.useRealTimers()
})

test('the links of a process that is woken often enough need no timer, and count all of the time once', () => {
  for (let i = 0; i < 4; i++) {
    vi.advanceTimersByTime(300)
    beatEarly()
    beatEarly()
  }
  expect(beats).toEqual([300, 300, 300, 300])
  vi.advanceTimersByTime(1_000)
  expect(beats.slice(4)).toEqual([500, 500])
})

test('the beat of thousands of links is spread over several turns', () => {
  const others = Array.from({ length: 1_999 }, () => ({ ...link }))
  others.forEach(joinHeartbeat)
  vi.advanceTimersByTime(500)
  expect(beats).toHaveLength(512)
  vi.advanceTimersByTime(10)
  expect(beats).toHaveLength(2_000)
  others.forEach(leaveHeartbeat)
})

test('a stall of the process counts as one beat of silence', () => {
  stall.ms += 10_000
  beatEarly()
  expect(beats).toEqual([500])
})
