// For how long something may be believed, counted from the sending of what confirmed it.
import { expect, test } from 'vitest'
import { latestOf, LeaseDeadline, type Clock } from '@coppice/protocol'

const clock = (now: number, latest?: number): Clock => ({
  now: () => now,
  ...(latest === undefined ? {} : { latest: () => latest }),
  after: () => () => undefined,
  endOfTurn: () => undefined,
})

test('latestOf prefers a clock that checks itself', () => {
  expect(latestOf(clock(5, 9))).toBe(9)
  expect(latestOf(clock(5))).toBe(5)
})

test('a lease that was never confirmed does not hold', () => {
  expect(new LeaseDeadline().holds(-1e9)).toBe(false)
})

test('a lease ends before its duration has passed since the request was sent', () => {
  const tenure = new LeaseDeadline()
  tenure.prolong(1_000, 500)
  expect(tenure.holds(1_490)).toBe(true)
  expect(tenure.holds(1_499)).toBe(false)
})

test('answers that arrive out of order do not shorten a lease', () => {
  const tenure = new LeaseDeadline()
  tenure.prolong(2_000, 500)
  tenure.prolong(1_000, 500)
  expect(tenure.holds(2_400)).toBe(true)
  tenure.end()
  expect(tenure.holds(2_400)).toBe(false)
})
