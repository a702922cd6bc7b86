// The log's time at one replica: it goes on by the clock that heard of it last, and never runs
// ahead of true time.
import { expect, test } from 'vitest'
import { LogClock, timeSince } from '../../../../../packages/replica/src/core/services/time/log-clock.ts'
import { TrueTime } from '../../../../../packages/replica/src/core/services/time/true-time.ts'

const DRIFT = 0.05
const END = { epoch: 3, elapsedMs: 1_000 }

test('log time continues from a mark at the newest entry, less the drift', () => {
  expect(timeSince({ ...END, at: 500 }, END, 11_000, DRIFT)).toBeCloseTo(11_000)
})

test('log time counts from the newest entry after the mark, whatever the clocks show', () => {
  // 950 ms by the slowest clock of a primary are 1,000 ms; the fastest here shows 10,500 ms for
  // 10,000.
  const mark = { epoch: 3, elapsedMs: 50, at: 0 }
  expect(timeSince(mark, END, 10_500, DRIFT)).toBeCloseTo(1_000 + 9_000)
  // The entry may be as young as that.
  expect(timeSince(mark, END, 900, DRIFT)).toBe(1_000)
})

test('log time stands still with a mark of an earlier epoch', () => {
  expect(timeSince({ epoch: 2, elapsedMs: 900, at: 0 }, END, 3_600_000, DRIFT)).toBe(1_000)
})

test('an older time from the same primary changes nothing', () => {
  const clock = new LogClock(END, 0, undefined)
  clock.receive(3, 5_000, 4_000, DRIFT)
  clock.receive(3, 2_000, 9_000, DRIFT)
  expect(clock.estimate(END, 14_500, DRIFT).sure).toBeCloseTo(15_000)
})

test('a delayed message does not set the known time back', () => {
  const clock = new LogClock(END, 0, undefined)
  // Stamped 20 ms after the newest entry, and here 10 s later.
  clock.receive(3, 1_020, 10_500, DRIFT)
  const late = { epoch: 3, elapsedMs: 1_020 }
  expect(clock.estimate(late, 10_500, DRIFT).sure).toBeGreaterThan(10_900)
})

test('the time from a replica that lacks the newest entries counts from those entries', () => {
  // A member without the entries of the last 10 s counted by true time. The primary's clock was
  // slow: its newest entry says 10,500 ms, and is 100 ms old.
  const clock = new LogClock({ epoch: 3, elapsedMs: 10_500 }, 0, undefined)
  const end = { epoch: 3, elapsedMs: 10_500 }
  clock.vouched(11_100, 1_000, 0, end, DRIFT)
  expect(clock.estimate(end, 0, DRIFT).sure).toBeLessThanOrEqual(10_600)
})

test('a lower time from the primary of a later epoch takes precedence', () => {
  const clock = new LogClock(END, 0, undefined)
  clock.receive(3, 50_000, 1_000, DRIFT)
  clock.receive(4, 2_000, 2_000, DRIFT)
  expect(clock.estimate({ epoch: 4, elapsedMs: 2_000 }, 2_000, DRIFT).sure).toBe(2_000)
})

test('after a restart, the time that the host measured is kept separate', () => {
  const clock = new LogClock(END, 100, { epoch: 3, elapsedMs: 1_000, agoMs: 10_500, sure: false })
  const { sure, kept } = clock.estimate(END, 100, DRIFT)
  expect(sure).toBe(1_000)
  expect(kept).toBeCloseTo(11_000)
})

test('log time continues from the arrival of the entries of a later epoch', () => {
  const clock = new LogClock(END, 0, undefined)
  const shipped = { epoch: 5, elapsedMs: 1_200 }
  expect(clock.estimate(shipped, 60_000, DRIFT).kept).toBe(1_200)
  expect(clock.estimate(shipped, 70_500, DRIFT).sure).toBeCloseTo(11_200)
})

test('without a clock bound, true time has only an earliest value', () => {
  const time = new TrueTime(undefined)
  time.onHealth(1_000_000, 0, 0)
  expect(time.range(0, DRIFT)).toEqual({ earliestMs: 0, latestMs: Infinity })
  time.receive(900_000, 0, DRIFT)
  expect(time.range(1_050, DRIFT)).toEqual({ earliestMs: 901_000, latestMs: Infinity })
})

test('the earliest true time does not follow a wall clock that is set back', () => {
  const time = new TrueTime(50)
  time.onHealth(1_000_000, 0, 0)
  expect(time.range(0, DRIFT)).toEqual({ earliestMs: 999_950, latestMs: 1_000_050 })
  time.onHealth(940_000, 0, 0)
  expect(time.range(0, DRIFT)).toEqual({ earliestMs: 999_950, latestMs: Infinity })
})

test('true time allows for the delay between two clock readings', () => {
  const time = new TrueTime(50)
  time.onHealth(1_000_000, 200, 300)
  expect(time.range(300, DRIFT)).toEqual({ earliestMs: 999_950, latestMs: 1_000_150 })
})

test('a new primary reports no time until all times of its predecessor have passed', () => {
  const time = new TrueTime(50)
  time.onHealth(1_000_000, 0, 0)
  time.lead(4, 0, DRIFT)
  time.lead(5, 60, DRIFT)
  expect(time.rangeToSend(99, DRIFT)).toBeUndefined()
  expect(time.rangeToSend(100, DRIFT)).toEqual({ earliestMs: 1_000_050, latestMs: 1_000_150 })
  time.lead(7, 200, DRIFT)
  expect(time.rangeToSend(299, DRIFT)).toBeUndefined()
})

test('the first primary reports the time at once', () => {
  const time = new TrueTime(50)
  time.onHealth(1_000_000, 0, 0)
  for (const epoch of [1, 2]) {
    time.lead(epoch, 0, DRIFT)
    expect(time.rangeToSend(0, DRIFT)).toEqual({ earliestMs: 999_950, latestMs: 1_000_050 })
  }
})

test('a primary reports no time before it has read the wall clock', () => {
  const time = new TrueTime(50)
  time.lead(4, 0, DRIFT)
  expect(time.rangeToSend(0, DRIFT)).toBeUndefined()
  time.onHealth(1_000_000, 10, 10)
  expect(time.rangeToSend(10, DRIFT)).toBeUndefined()
  expect(time.rangeToSend(110, DRIFT)?.earliestMs).toBe(1_000_050)
})

test('a primary without a clock bound reports the time at once', () => {
  const time = new TrueTime(undefined)
  time.lead(4, 0, DRIFT)
  expect(time.rangeToSend(0, DRIFT)).toEqual({ earliestMs: 0, latestMs: Infinity })
})
