// The store reads only the touched members of a large value, by an index on which no result depends.
import { counter, edit, latest, map, type MergeType, record, storedText } from '@coppice/mergeable'
import { nodeBytes } from '@coppice/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { diff } from '../../../packages/mergeable/src/structure/patch.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'
import { stamps } from '../support/random-edits.ts'
import { seeded } from '../../kit/random.mjs'

const SEEDS = Number(process.env['MERGE_SEEDS'] ?? 2)
/** Texts that look like the structure around them, or whose characters take several bytes. */
const PIECES = ['plain', '","x":{"', '\\', '}', 'ü', '語', '🌊', '\ufeff']

test.for(Array.from({ length: SEEDS }, (_, i) => i + 1))(
  'the merges of seed %i equal those of whole values, with and without the index',
  async (seed) => {
    const random = seeded(seed)
    const below = (n: number) => Math.floor(random() * n)
    const piece = () => PIECES[below(PIECES.length)]!
    const typed = record({ a: map(map(latest())), m: counter(), z: record({ rows: map(latest()) }) })
    const type = typed as MergeType
    const changed = (value: unknown, changes: number) =>
      edit(typed, value as never, stamps(), (t) => {
        for (let i = 0; i < changes; i++) {
          const group = piece()
          const rows = random() < 0.5 ? t.z.rows : t.a.at(group)
          const dice = random()
          if (dice < 0.7) rows.at(`${piece()}${below(40)}`).set(piece().repeat(below(random() < 0.02 ? 2_000 : 60)))
          else if (dice < 0.9)
            for (const key of rows.keys.slice(below(2) * below(rows.keys.length)).slice(0, 2)) rows.delete(key)
          else if (dice < 0.91) t.a.delete(group)
          else t.m.add(1)
        }
      })
    const [warm, cold] = [new DirectStore(), new DirectStore()]
    const merge = async (version: number, incoming: { value: string } | { patch: string }) => {
      const edits = [{ key: 'key', type: type.name, lca: { version }, incoming }]
      cold.backup()()
      const [answer] = await warm.kv.merge(edits)
      expect(await cold.kv.merge(edits)).toEqual([answer])
      return answer!
    }
    const first = changed(type.empty, 800)
    await merge(0, { value: storedText(type, first) })
    const versions = [{ version: 1, value: first as unknown }]
    for (let round = 0; round < 40; round++) {
      const base = versions.at(-1 - below(Math.min(versions.length, 3)))!
      const mine = changed(base.value, 1 + below(8))
      const answer = await merge(base.version, { patch: diff(type, base.value, mine) })
      if ('needLca' in answer) continue
      const value = type.merge(base.value, versions.at(-1)!.value, mine)
      expect(warm.text('key') === storedText(type, value), `round ${round}`).toBe(true)
      versions.push({ version: (answer as { version: number }).version, value })
    }
    expect(versions.length).toBeGreaterThan(25)
    expect(warm.text('key')!.length).toBeGreaterThan(20_000)
    expect(cold.text('key') === warm.text('key')).toBe(true)
  },
)

test('a sync of one record reads a small part of a large value', async () => {
  const type = record({ archive: map(latest()), rows: map(record({ title: latest(), count: counter() })) })
  const { store, ada, bob } = await twoCopies(type, (t) => {
    for (let i = 0; i < 2_000; i++) {
      t.archive.at(`old ${i}`).set('ü'.repeat(200))
      t.rows.at(`row ${i}`).title.set('語'.repeat(200))
    }
  })
  const syncBoth = async (row: string) => {
    for (const copy of [ada, bob]) copy.edit((t) => t.rows.at(row).count.add(1))
    for (const copy of [ada, bob, ada]) expect(Object.keys(await copy.sync())).toEqual(['merged'])
  }
  await syncBoth('row 1')
  const spies = [vi.spyOn(nodeBytes, 'utf8'), vi.spyOn(nodeBytes, 'crc32')]
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  for (const row of ['row 999', 'row 1500', 'a new row']) await syncBoth(row)
  const read = spies.flatMap((spy) => spy.mock.calls).reduce((sum, [, start, end]) => sum + end - start, 0)
  expect(read / 6).toBeGreaterThan(1_000)
  expect(read / 6).toBeLessThan(100_000)
  expect(Buffer.byteLength(store.text('key')!)).toBeGreaterThan(2_000_000)
  expect(ada.view.rows['row 1500']!.count).toBe(2)
})
