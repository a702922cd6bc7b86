// The scoreboard's marks, and the pages that it writes.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { tableOf } from '../../../bench/src/base/results.mjs'
import { jsonValues } from '../../../bench/src/base/values.mjs'
import { withSummary, withTables } from '../../../bench/src/scoreboard/pages.mjs'
import { PARTS } from '../../../bench/src/scoreboard/parts.mjs'

const pageOf = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')
const results = {
  'row-won': { coppice: [1], etcd: [2], release: [1] },
  'row-close': { coppice: [119], etcd: [100], release: [100] },
  'row-lost': { coppice: [3], etcd: [2], release: [3] },
  'row-worse': { coppice: [3], etcd: [4], release: [2] },
  'row-failed': { coppice: [1, null], etcd: [2, 2], release: [1, 1] },
  'row-unopposed': { coppice: [1], etcd: [null], release: [1] },
}
const board = { command: 'a command', setting: 'a host', results }
const rowsIn = (page: string) => page.split('\n').filter((line) => /^\|.*\brow-/.test(line))

test('a row is marked if it is more than a fifth behind etcd or the last release, or has failed', () => {
  const rows = rowsIn(tableOf('', results))
  const marks = rows.map((row) => row.match(/etcd wins|got worse/g)?.join() ?? '')
  expect(marks).toEqual(['', '', 'etcd wins', 'got worse', 'etcd wins,got worse', ''])
})

test('a ratio is that of the two printed figures', () => {
  const table = tableOf('', { 'row-even': { coppice: [30, 44.94, 70], etcd: [45.26, 38, 60] } })
  expect(rowsIn(table)).toEqual([expect.stringMatching(/44\.9 \| 45\.3 \| +0\.99 \| +\|$/)])
})

test('the manual says nothing about the last release', () => {
  expect(withTables('<!-- scoreboard: reads --><!-- /scoreboard -->', { reads: board })).not.toMatch(
    /last release|got worse/,
  )
})

test('a latency that Coppice trades for something else is marked as lost by design', () => {
  const fleet = { ...board, results: { 'renewals, median ms': results['row-lost'] } }
  const page = withTables('<!-- scoreboard: fleet --><!-- /scoreboard -->', { fleet })
  expect(page).toMatch(/renewals, median ms.*\*\*etcd wins, by design\*\*/)
})

test('the manual gets every row of every part, and a later run replaces only its own table', () => {
  const boards = Object.fromEntries(Object.keys(PARTS).map((name) => [name, board]))
  const page = withTables(pageOf('docs/reference/performance.md'), boards)
  expect(rowsIn(page)).toHaveLength(6 * 6)
  expect(withTables(page, { reads: board })).toBe(page)
  expect(() => withTables('# No markers', boards)).toThrow('lacks <!-- scoreboard: zones -->')
})

test("the README gets its fixed rows, whoever wins them, with etcd's version and the number of losses", () => {
  const large = {
    command: 'large --mib 64',
    setting: 'etcd 3.5.16 and Node',
    results: {
      ...results,
      'private memory of a member, MiB': results['row-won'],
      'kill all, until the first read, s': results['row-lost'],
    },
  }
  const page = withSummary(pageOf('README.md'), { large })
  expect(rowsIn(page)).toEqual([])
  expect(page).toMatch(/memory of a member with 64 MiB.* 0\.50 \| +\|\n\| restart of all.* 1\.50 \| \*\*etcd wins/)
  expect(page).toContain('three of etcd 3.5.16,')
  expect(page).toContain('etcd wins 3 of the 8 rows')
  expect(() => withSummary(page, { large: { ...large, results } })).toThrow('has no row "private memory')
})

test('the values are distinct JSON documents of the requested size', () => {
  const next = jsonValues(8_000)
  expect(next()).toHaveLength(8_000)
  expect(JSON.parse(String(next()))).not.toEqual(JSON.parse(String(next())))
})
