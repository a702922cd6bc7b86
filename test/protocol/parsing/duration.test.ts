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

test.each(['PT0S', 'PT0.0015S', 'PT0.000000001S', 'PT90M', 'P2W3DT4H5M6.007S'])(
  'the Temporal.Duration %s has the length that Temporal gives it in UTC',
  (text) => {
    const duration = Temporal.Duration.from(text)
    expect(parseDuration(duration)).toBe(duration.total({ unit: 'milliseconds', relativeTo: '2027-01-01' }))
  },
)

test.each<[unknown, string]>([
  [Temporal.Duration.from('P1M'), 'the Temporal.Duration "P1M" (months have no fixed length)'],
  [Temporal.Duration.from('P1Y1D'), 'the Temporal.Duration "P1Y1D" (years have no fixed length)'],
  [Temporal.Duration.from('P1Y1M'), 'the Temporal.Duration "P1Y1M" (years and months have no fixed length)'],
  [Temporal.Duration.from('-PT1S'), 'the Temporal.Duration "-PT1S"'],
  [Temporal.PlainTime.from('00:30'), 'the Temporal.PlainTime "00:30:00"'],
  [{ seconds: 30 }, '{"seconds":30}'],
  [null, 'null'],
  [NaN, 'NaN'],
  [30n, '30'],
])('a value that is no duration is refused and shown: %$', (value, shown) => {
  expect([parseDuration(value as never), shownDuration(value as never)]).toEqual([undefined, shown])
})
