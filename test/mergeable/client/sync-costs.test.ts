// The work of an edit, a sync and a pull follows the change, and not the size of the document.
import { latest, listOf, map, type MergeType, record, sharedText } from '@coppice/mergeable'
import { expect, test, vi } from 'vitest'
import { Device } from '../support/device.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any
type Change = (draft: Any, n: number, isSecond?: boolean) => unknown

const rows = record({ title: latest(), rows: listOf(record({ title: latest() })) })
const insert: Change = (d, n) => d.rows.insert((row: Any) => row.title.set(`row ${n}`), n)

const retitle: Change = (d, n) => d.rows.at(d.rows.ids[n]).title.set('new')
// Merging the moves of two devices compares all pairs of elements.
const move: Change = (d, n, isSecond) => (isSecond ? retitle(d, n) : d.rows.move(d.rows.ids[n], d.rows.ids.length - n))

const CASES: [string, unknown, fill: Change, change: Change][] = [
  ['an edit in a list', rows, insert, retitle],
  ['an insertion into a list', rows, insert, insert],
  ['a deletion from a list', rows, insert, (d, n) => d.rows.delete(d.rows.ids[n])],
  ['a move in a list', rows, insert, move],
  ['an edit beside a list', rows, insert, (d, n) => d.title.set(n)],
  [
    'an edit in a map',
    map(latest()),
    (d, n) => d.at(`key ${n}`).set('x'.repeat(50)),
    (d, n) => d.at(`key ${n}`).set(1),
  ],
  [
    'a keystroke',
    sharedText(),
    (d, n) => d.splice(0, 0, `${n}`.padEnd(50, ' and so on')),
    (d, n) => d.splice(50 * n, 0, 'x'),
  ],
]

/** The characters that two devices and the store parse, serialize, send and save when both devices make a change. */
async function workOf(type: MergeType, size: number, fill: Change, change: Change): Promise<number> {
  const { store, devices, ada, bob } = await twoCopies(type, (draft) => {
    for (let n = 0; n < size; n++) fill(draft, n)
  })
  const round = async (n: number): Promise<void> => {
    ada.edit((draft) => void change(draft, n))
    bob.edit((draft) => void change(draft, n + 20, true))
    for (const copy of [ada, bob]) expect('merged' in (await copy.sync())).toBe(true)
    await ada.pull()
    await Promise.all([ada.saved(), bob.saved()])
  }
  const moved = (): number => store.bytes + devices[0]!.written + devices[1]!.written
  await round(1)
  const before = moved()
  const [parse, stringify] = [vi.spyOn(JSON, 'parse'), vi.spyOn(JSON, 'stringify')]
  try {
    for (const n of [50, 100]) await round(n)
    const texts = [...parse.mock.calls.map(([text]) => text), ...stringify.mock.results.map(({ value }) => value)]
    return moved() - before + texts.join('').length
  } finally {
    parse.mockRestore()
    stringify.mockRestore()
    expect(ada.view).toEqual(bob.view)
  }
}

test.each(CASES)('%s takes as much work in a document of five times the size', async (_, type, fill, change) => {
  const small = await workOf(type as MergeType, 800, fill, change)
  const large = await workOf(type as MergeType, 4_000, fill, change)
  expect(large).toBeLessThan(1.3 * small)
})

test('a save serializes its own change rather than all unsent edits, and a new process reads the result', async () => {
  const plain = latest()
  const toJson = vi.fn(plain.toJson)
  const type = map({ ...plain, toJson })
  const device = new Device(new DirectStore())
  const copy = await (await device.open()).open('key', type)
  for (let n = 0; n < 100; n++) {
    copy.edit((draft) => draft.at(`key ${n}`).set(n))
    if (n % 10 === 9) copy.undo()
    await copy.saved()
  }
  expect(toJson.mock.calls.length).toBeLessThan(5 * 100)
  expect((await (await device.open()).open('key', type)).view).toEqual(copy.view)
})
