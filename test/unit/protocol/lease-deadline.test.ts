// For how long something may be believed, counted from the sending of what confirmed it.
import { expect, test } from 'vitest'
import { latestOf, LeaseDeadline, type Clock } from '@coppice/protocol'

const clock = (now: number, latest?: number): Clock => ({
  now: () => now,
  ...(latest === undefined ? {} : { latest: () => latest }),
  after: () => () => undefined,
  endOfTurn: () => undefined,
})

test('latestOf_clockThatComparesItself_isPreferred', () => {
  expect(latestOf(clock(5, 9))).toBe(9)
  expect(latestOf(clock(5))).toBe(5)
})

test('holds_neverConfirmed_isFalse', () => {
  expect(new LeaseDeadline().holds(-1e9)).toBe(false)
})

test('holds_endsBeforeItsTimeFromTheSending', () => {
  const tenure = new LeaseDeadline()
  tenure.prolong(1_000, 500)
  expect(tenure.holds(1_490)).toBe(true)
  expect(tenure.holds(1_499)).toBe(false)
})

test('prolong_answersOutOfOrder_shortenNothing', () => {
  const tenure = new LeaseDeadline()
  tenure.prolong(2_000, 500)
  tenure.prolong(1_000, 500)
  expect(tenure.holds(2_400)).toBe(true)
  tenure.end()
  expect(tenure.holds(2_400)).toBe(false)
})
