// The rows of the wide benchmark, and its table.
import { expect, test } from 'vitest'
import { tableOf } from '../../../bench/src/wide/report.mjs'
import { GROUPS } from '../../../bench/src/wide/rows/index.mjs'

test.each(Object.entries(GROUPS))('each row of the group %s has its own name, and both sides', (_, rows) => {
  expect(new Set(rows.map(({ name }) => name)).size).toBe(rows.length)
  const side = expect.any(Function)
  for (const row of rows) expect(row).toMatchObject({ ours: side, peer: { name: expect.any(String), prepare: side } })
})

test('the table has the median of the ratios of single runs, and has no ratio for a call that the last release lacks', () => {
  const sides = {
    peerName: 'Redis',
    coppice: { cpu: [900, 30, 20], elapsed: [10, 10, 10] },
    peer: { cpu: [10, 15, 1], elapsed: [20, 20, 20] },
  }
  const table = tableOf({ old: { ...sides, release: { cpu: [60, 60, 60] } }, new: sides })
  const cells = table.split('\n').map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  )
  expect(cells.slice(2)).toEqual([
    ['old', 'Redis', '30.0', '20.0', '0.500', '0.500'],
    ['new', 'Redis', '30.0', '20.0', '0.500', '-'],
  ])
})
