// What the charts of the page make of the rows that servers have noted.
import { expect, test, vi } from 'vitest'
import { growth, Past, rate } from '../../../packages/dashboard/static/past.js'

const START_MS = 1_800_000_000_000
const columns = ['atMs', 'isPrimary', 'writes']

/** A server that takes ten writes a second; each server counts at a moment of its own. */
const rowsOf = (lateMs: number, seconds: number): number[][] =>
  Array.from({ length: seconds }, (_, i) => [START_MS + i * 1_000 + lateMs, 1, i * 10])

async function pastOf(servers: Record<string, number[][]>): Promise<Past> {
  const reported = Object.fromEntries(Object.entries(servers).map(([id, rows]) => [id, { columns, rows }]))
  vi.stubGlobal('fetch', () => Promise.resolve(Response.json(reported)))
  const past = new Past()
  await past.load(Past.spans[0]!, '')
  vi.unstubAllGlobals()
  return past
}

test('the table of all servers adds up their counters', async () => {
  const past = await pastOf({ r1: rowsOf(0, 61), r2: rowsOf(300, 61) })
  const grown = (now: object, before: object): number | undefined => growth(now, before, 'writes')
  const [times, writes] = past.table([grown])
  expect(times).toHaveLength(60)
  expect(writes).toEqual([null, ...new Array(59).fill(2 * 10)])
})

test('the current values come from the servers that answer, also after a counter was reset', async () => {
  const past = await pastOf({ r1: rowsOf(0, 2) })
  const writes = (now: object, before: object): number | undefined => rate(now, before, 'writes')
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
