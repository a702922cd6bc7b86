// A Temporal.Duration as a duration. This is no unit test, because `npm test` also runs on a Node that was built without
// Temporal, such as that of conda-forge.
import { expect, test } from 'vitest'
import { parseDuration, shownDuration } from '../../../packages/protocol/src/parsing/duration.ts'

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
])('an object of Temporal that is no duration is refused and shown: %$', (value, shown) => {
  expect([parseDuration(value as never), shownDuration(value as never)]).toEqual([undefined, shown])
})
