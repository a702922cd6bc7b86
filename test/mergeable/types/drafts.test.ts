// Uses of a draft that cannot take effect throw an error, and unusual edits merge to a value that can be read.
import { counter, latest, listOf, map, option, pncounter, record, set, sharedText, tuple } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../support/device.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'

const TYPE = record({
  title: latest(),
  rows: map(counter()),
  tags: set(),
  cards: listOf(latest()),
  pair: tuple(option(counter()), counter()),
})

async function openCopy() {
  const workspace = await new Device(new DirectStore()).open()
  return workspace.open('key', TYPE)
}

test('an assignment to a draft throws and changes nothing', async () => {
  const copy = await openCopy()
  const assign = (target: object, name = 'value') => Object.assign(target, { [name]: 'x' })
  const mistakes: Parameters<typeof copy.edit>[0][] = [
    (t) => assign(t, 'title'),
    (t) => assign(t.title),
    (t) => assign(t.rows.at('a'), 'n'),
    (t) => Reflect.deleteProperty(t.rows, 'a'),
    (t) => (t.tags.values as string[]).push('x'),
    (t) => t.cards.insert((card) => assign(card)),
    (t) => [...t.pair].forEach((part) => assign(part, 'n')),
    (t) => assign(t.pair[0].some, 'n'),
  ]
  for (const mistake of mistakes)
    expect(() => copy.edit((t) => (t.title.set('x'), mistake(t))), String(mistake)).toThrow(TypeError)
  expect([copy.isEdited, copy.view.tags]).toEqual([false, []])
})

test('a draft throws after its edit has returned', async () => {
  const copy = await openCopy()
  let late = () => {}
  copy.edit((t) => {
    const { add } = t.rows.at('a')
    late = () => add(1)
  })
  expect(late).toThrow(/must be synchronous/)
  expect(() => copy.edit(late)).toThrow(/must be synchronous/)
})

test('an edit inside another edit of the same copy throws', async () => {
  const copy = await openCopy()
  const touch = () => copy.edit((t) => t.title.set('inner'))
  expect(() => copy.edit(touch)).toThrow(/inside another/)
  expect(copy.isEdited).toBe(false)
  touch()
  expect(copy.view.title).toBe('inner')
})

test('changing a view leaves the copy alone', async () => {
  const copy = await openCopy()
  copy.edit((t) => t.tags.add('a'))
  ;(copy.view.tags as string[]).push('b')
  expect(copy.view.tags).toEqual(['a'])
})

test('a pncounter that both copies have created again adds up from zero', async () => {
  const { ada, bob } = await twoCopies(map(pncounter()), (m) => m.at('t').add(5))
  for (const copy of [ada, bob]) copy.edit((m) => (m.delete('t'), m.at('t').add(1)))
  await ada.sync()
  expect(await bob.sync()).toEqual({ merged: { t: 2 } })
})

test('a merged result that its type cannot read is not stored', async () => {
  const broken = { ...counter(), name: 'halves', merge: (l: number, c: number, i: number) => l + (c + i) / 2 }
  const store = new DirectStore(undefined, [broken])
  const add = async (value: string) =>
    (await store.kv.merge([{ key: 'k', type: broken.name, lca: { version: 0 }, incoming: { value } }]))[0]
  await add('1')
  expect(await add('2')).toMatchObject({ conflict: { code: 'INVALID_VALUE' } })
  expect(store.text('k')).toBe('1')
})

test.each([
  ['one\ntwo words\nthree', 'one\nthree', 'one\ntwo NEW words\nthree', 'one\nNEW three'],
  ['one\nthree', 'one\ntwo\nthree', 'one\n', 'one\ntwo\n'],
])('setting a line that begins like the next leaves the next whole (%#)', async (base, first, second, merged) => {
  const { ada, bob } = await twoCopies(sharedText(), (t) => t.set(base))
  ada.edit((t) => t.set(first))
  bob.edit((t) => t.set(second))
  await ada.sync()
  expect(await bob.sync()).toMatchObject({ merged })
})
