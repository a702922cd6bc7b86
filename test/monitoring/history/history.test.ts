// What a server notes of its last day.
import { expect, test } from 'vitest'
import { History } from '../../../packages/monitoring/src/history/history.ts'

const DAY_MS = 24 * 3_600_000
const START_MS = 1_800_000_000_000

/** A sum that grows by one a second, and a value that is high once. */
function noted(seconds: number, highAt = -1): History {
  const history = new History(['newest', 'newest', 'worst'])
  for (let i = 0; i <= seconds; i++) history.add([START_MS + i * 1_000, i, i === highAt ? 99 : 1])
  return history
}

test('a history of three days keeps one day in bounded memory', () => {
  const seconds = (3 * DAY_MS) / 1_000
  const history = noted(seconds)
  const rows = history.rows(DAY_MS)
  expect(rows.length).toBeLessThanOrEqual(1_500)
  expect(rows[0]![0]).toBeLessThanOrEqual(START_MS + 2 * DAY_MS + 60_000)
  expect(rows.at(-1)![0]).toBeGreaterThan(START_MS + 3 * DAY_MS - 60_000)
  // Nothing of a sum is lost where rows are left out.
  expect(rows.every(([atMs, sum]) => sum === (atMs! - START_MS) / 1_000)).toBe(true)
  expect(history.last).toEqual([START_MS + 3 * DAY_MS, seconds, 1])
  expect(history.rows(15 * 60_000).length).toBe(900)
})

test('a thinned history keeps the worst values', () => {
  const rows = noted(3_600, 1_234).rows(DAY_MS)
  expect(rows.filter(([, , worst]) => worst === 99)).toHaveLength(1)
})

test('the history continues when the clock is set back', () => {
  const history = noted(100)
  history.add([START_MS - DAY_MS, 101, 1])
  expect(history.last).toEqual([START_MS - DAY_MS, 101, 1])
})
