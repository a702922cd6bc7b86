// A reference in a record names a value of the previous state, whatever the same record does to that value.
import { createHash } from 'node:crypto'
import { command, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { newPair } from '../../support/pair.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const text = (seed: string) => createHash('shake256', { outputLength: 1_000 }).update(seed).digest('hex')
const row = (seed: string) => ({ text: text(seed), bytes: new TextEncoder().encode(text(`${seed}!`)), tags: [seed] })
const initial = () => ({
  rows: new Map(['a', 'b'].map((id) => [id, row(id)])),
  keys: new Set([text('c'), text('d')]),
  list: Array.from({ length: 600 }, (_, i) => (i < 3 ? text(`${i}`) : i)),
  to: new Map(),
})

test.each<[string, (s: Any) => unknown]>([
  ['a row that is deleted', (s) => [s.to.set(1, { ...s.rows.get('a'), at: 1 }), s.rows.delete('a')]],
  ['a Map that is cleared', (s) => [s.to.set(1, structuredClone(s.rows)), s.rows.clear()]],
  ['a row that is changed later', (s) => [s.to.set(1, structuredClone(s.rows.get('a'))), s.rows.get('a').tags.pop()]],
  ['a Map that was changed before', (s) => [s.rows.delete('a'), s.to.set(1, structuredClone(s.rows))]],
  ['bytes that are overwritten', (s) => [s.to.set(1, s.rows.get('a').bytes.slice()), s.rows.get('a').bytes[9]++]],
  ['a key after a deleted one', (s) => [...s.keys].map((key) => [s.keys.delete(key), s.to.set(key, `${key}!`)])],
  ['an element of a shifted list', (s) => [s.list.shift(), s.to.set(1, s.list[1]), s.to.set(2, s.list.shift())]],
  ['swapped texts', (s) => ([s.list[0], s.rows.get('a').text] = [s.rows.get('a').text, s.list[0]])],
])('a record can refer to %s', (_, change) => {
  const commands = { change: command((s: Any) => void change(s)) }
  const { call, ask, log } = newPair([
    { name: 'app', version: 1, initial, commands, queries: { all: query((s: Any) => s) } },
  ])
  const expected = initial()
  change(expected)
  // The pair compares the backup's state with the primary's.
  expect(call('change').kind).toBe('done')
  expect(ask('all')).toEqual(expected)
  expect(log.lastBytes).toBeLessThan(1_000)
})
