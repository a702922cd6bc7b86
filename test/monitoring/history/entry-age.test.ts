// The age of a log entry, which is that of a lock whose fencing token it is.
import { expect, test } from 'vitest'
import { COLUMNS } from '../../../packages/monitoring/src/history/columns.ts'
import { entryAge } from '../../../packages/monitoring/src/history/entry-age.ts'
import { History } from '../../../packages/monitoring/src/history/history.ts'

const HOUR_S = 3_600

/** The age of an entry at a server that has seen entry 1000 + N being committed just before second N. */
function sampled(seconds: number, epochAt: (second: number) => number = () => 1) {
  const history = new History(COLUMNS.map(({ thinning }) => thinning))
  for (let second = 0; second <= seconds; second++) {
    const values: Record<string, number> = { atMs: second * 1_000, epoch: epochAt(second), commitIndex: 1_001 + second }
    history.add(COLUMNS.map(({ name }) => values[name] ?? 0))
  }
  return (index: number) => entryAge(history.tiers(), index, seconds * 1_000)
}

test('an age is never too high, and too low by at most the distance between two samples', () => {
  const ageOf = sampled(6 * HOUR_S)
  for (const [ageS, errorS] of [
    [0, 0],
    [7, 0],
    [899, 15],
    [HOUR_S + 7, 15],
    [5 * HOUR_S + 7, 60],
  ] as const) {
    const { ms, isLowerBound } = ageOf(1_000 + 6 * HOUR_S - ageS)!
    expect(isLowerBound).toBe(false)
    expect(ms).toBeLessThanOrEqual(ageS * 1_000)
    expect(ms).toBeGreaterThanOrEqual((ageS - errorS) * 1_000)
  }
  expect(ageOf(1_000_000)).toEqual({ ms: 0, isLowerBound: false })
})

test('an entry from before the first sample, or from before the server joined, has only a lower bound', () => {
  expect(sampled(100)(5)).toEqual({ ms: 100_000, isLowerBound: true })
  expect(sampled(100, (second) => (second < 40 ? 0 : 3))(1_040)).toEqual({ ms: 60_000, isLowerBound: true })
  expect(sampled(-1)(5)).toBeUndefined()
})
