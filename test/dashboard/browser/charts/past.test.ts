// What the charts of the page make of the rows that servers have noted.
import { expect, test } from 'vitest'
import {
  growth,
  isolatedPoints,
  Past,
  rate,
  SPANS,
  type Line,
} from '../../../../packages/dashboard/src/browser/charts/past.ts'

const START_MS = 1_800_000_000_000
const columns = ['atMs', 'isPrimary', 'writes']

/** A server that takes ten writes a second; each server counts at a moment of its own. */
const rowsOf = (lateMs: number, seconds: number): number[][] =>
  Array.from({ length: seconds }, (_, i) => [START_MS + i * 1_000 + lateMs, 1, i * 10])

function pastOf(servers: Record<string, number[][]>): Past {
  const reported = Object.fromEntries(Object.entries(servers).map(([id, rows]) => [id, { columns, rows }]))
  const past = new Past()
  past.load(SPANS[0]!, reported)
  return past
}

test('the table of all servers adds up their counters', () => {
  const past = pastOf({ r1: rowsOf(0, 61), r2: rowsOf(300, 61) })
  const grown: Line = (now, before) => growth(now, before, 'writes')
  const [times, writes] = past.table([grown])
  expect(times).toHaveLength(60)
  expect(writes).toEqual([null, ...new Array(59).fill(2 * 10)])
})

test('the current values come from the servers that answer, also after a counter was reset', () => {
  const past = pastOf({ r1: rowsOf(0, 2) })
  const writes: Line = (now, before) => rate(now, before, 'writes')
  const look = (atMs: number, first: number, second: number, silence: string | null = null): void =>
    past.add({
      servers: [
        { id: 'r1', kind: 'replica', row: [atMs, 1, first], silence },
        { id: 'r2', kind: 'replica', row: [atMs, 1, second], silence: null },
      ],
    })
  expect(past.now(writes)).toBeUndefined()
  look(START_MS + 5_000, 100, 50)
  look(START_MS + 7_000, 140, 60)
  expect(past.now(writes)).toBe(25)
  look(START_MS + 8_000, 0, 70)
  expect(past.now(writes)).toBe(10)
  look(START_MS + 9_000, 0, 70, 'does not answer')
  expect(past.now(writes)).toBe(0)
})

test('a value between two gaps is drawn as a point, and so is a run that is too short to see', () => {
  expect(isolatedPoints([1, null, 2, 3, null, null, 0, null, 4])).toEqual([0, 6, 8])
  expect(isolatedPoints([...Array(300).fill(null), 1, 2, null, ...Array(50).fill(3)])).toEqual([300, 301])
  expect(isolatedPoints([])).toEqual([])
})
