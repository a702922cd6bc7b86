// The ways to write a duration.
import { expect, test } from 'vitest'
import {
  parseDuration,
  parseStoredDuration,
  positiveDuration,
  shownDuration,
} from '../../../packages/protocol/src/parsing/duration.ts'
import { SPELLINGS } from '../support/spellings.ts'

const NONE = ['250', ' 1.5 ', '', 's', '-1s', '10 days', 'soon', -1, NaN]

test('parseDuration reads every spelling', () => {
  for (const [written, ms] of SPELLINGS) expect([written, parseDuration(written)]).toEqual([written, ms])
  expect(NONE.map(parseDuration)).toEqual(NONE.map(() => undefined))
})

test('a stored duration without a unit means milliseconds', () => {
  expect(['250', '2s', 'soon'].map(parseStoredDuration)).toEqual([250, 2_000, undefined])
})

test('parseDuration accepts zero, and positiveDuration rejects it', () => {
  expect([0, '0', '0s'].map(parseDuration)).toEqual([0, 0, 0])
  expect([0, '0', '0s'].map(positiveDuration)).toEqual([undefined, undefined, undefined])
})

test.each(SPELLINGS)('positiveDuration reads %j', (written, ms) => {
  expect(positiveDuration(written)).toBe(ms)
})

test.each<[unknown, string]>([
  [{ seconds: 30 }, '{"seconds":30}'],
  [null, 'null'],
  [NaN, 'NaN'],
  [30n, '30'],
])('a value that is no duration is refused and shown: %$', (value, shown) => {
  expect([parseDuration(value as never), shownDuration(value as never)]).toEqual([undefined, shown])
})
