// Elements keep their identity through migrations, and an outcome names the edits for which that is impossible.
import {
  type Copy,
  counter,
  type DraftOf,
  ewflag,
  latest,
  list,
  listOf,
  map,
  type MergeType,
  mvreg,
  orset,
  record,
  set,
  sharedText,
  text,
  type ViewOf,
} from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../support/device.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'

/** Opens the copy of a device in a new process, after the previous process has saved `previous`. */
type Open<T> = (device: Device, previous?: Copy) => Promise<Copy<ViewOf<T>, DraftOf<T>>>

function version<T extends MergeType>(
  typeVersion: number,
  type: T,
  migrate: (old: never, draft: DraftOf<T>, from: { typeVersion: number }) => void,
): Open<T> {
  return async (device, previous) => {
    await previous?.saved()
    return (await device.open()).open('key', type, { typeVersion, migrate: migrate as never }) as never
  }
}

const ITEM = record({ name: latest(), amount: counter(), note: sharedText() })
const STOCK = map(counter())
type Item = { name: string; amount: number; note?: string }
type Stock = Record<string, number>

const fill = (item: DraftOf<typeof ITEM>, { name, amount, note = '' }: Item) => (
  item.name.set(name),
  item.amount.add(amount),
  item.note.set(note)
)
const itemsOf = (stock: Stock): Item[] => Object.entries(stock).map(([name, amount]) => ({ name, amount }))
const insertAll = (draft: DraftOf<typeof ITEMS>, items: readonly Item[]) =>
  items.forEach((each) => draft.insert((item) => fill(item, each)))
const ITEMS = listOf(ITEM)
const asList = version(2, ITEMS, (old: Stock, draft) => insertAll(draft, itemsOf(old)))
const byName = version(2, map(ITEM), (old: Item[], draft) => old.forEach((item) => fill(draft.at(item.name), item)))
const milkAndTea = () => twoCopies(STOCK, (stock) => (stock.at('milk').add(1), stock.at('tea').add(1)))
const twoItems = () => twoCopies(ITEMS, (items) => insertAll(items, itemsOf({ milk: 1, tea: 1 })))

test('the view of a listOf has the ids of its elements, at any depth, and is still a plain array', async () => {
  const { ada, bob } = await twoCopies(map(ITEMS))
  const ids: string[] = []
  ada.edit((lists) => ids.push(...[1, 2].map((n) => lists.at('a').insert((item) => item.amount.add(n)))))
  await ada.sync()
  expect((await bob.pull()).merged!['a']!.ids).toEqual(ids)
  bob.edit((lists) => lists.at('a').move(bob.view['a']!.ids![1]!, 0))
  expect(bob.view['a']!.ids).toEqual(ids.toReversed())
  expect(Object.keys(bob.view['a']!)).toEqual(['0', '1'])
})

test('offline edits of map entries reach the elements that the entries became, whatever their content is now', async () => {
  const { devices, ada, bob } = await milkAndTea()
  bob.edit((stock) => (stock.at('milk').add(2), stock.delete('tea'), stock.at('egg').add(6)))
  ada.edit((stock) => (stock.at('milk').add(10), stock.at('egg').add(4)))
  await ada.sync()
  const first = await asList(devices[0]!, ada)
  first.edit((items) => {
    for (const id of items.ids.slice(1)) fill(items.at(id), { name: 'renamed', amount: 0, note: 'oat' })
  })
  await first.sync()
  const second = await asList(devices[1]!, bob)
  expect(second.view.ids).toEqual(first.view.ids!.slice(0, 2))
  expect(await second.sync()).toEqual({
    merged: [
      { name: 'egg', amount: 10, note: '' },
      { name: 'renamed', amount: 13, note: 'oat' },
    ],
  })
})

test.each<[string, (old: Stock) => Item[]]>([
  ['drops the keys, so that elements are equal', (old) => Object.values(old).map((amount) => ({ name: '', amount }))],
  ['sorts by a field that the edit changes', (old) => itemsOf(old).sort((a, b) => a.amount - b.amount)],
  ['numbers the elements', (old) => itemsOf(old).map((item, i) => ({ ...item, amount: item.amount + 100 * i }))],
  ['adds a constant element', (old) => [...itemsOf(old), { name: 'bag', amount: 1 }]],
  ['throws for an empty value', (old) => (itemsOf(old).reduce((a) => a), itemsOf(old))],
])('an element keeps its identity if the function %s', async (_, convert) => {
  const open = version(2, ITEMS, (old: Stock, draft) => insertAll(draft, convert(old)))
  const { devices, ada, bob } = await milkAndTea()
  bob.edit((stock) => stock.at('milk').add(2))
  const first = await open(devices[0]!, ada)
  first.edit((items) => items.at(items.ids[0]!).note.set('oat'))
  await first.sync()
  const { merged, superseded } = await (await open(devices[1]!, bob)).sync()
  expect([merged!.length, superseded]).toEqual([first.view.length, undefined])
  expect(merged![merged!.ids!.indexOf(first.view.ids![0]!)]).toMatchObject({ amount: 3, note: 'oat' })
})

test('an element keeps its identity if the function joins a list with a map and stores the ids', async () => {
  const { devices, ada, bob } = await twoCopies(record({ order: list(), stock: STOCK }), ({ order, stock }) => {
    for (const name of ['tea', 'milk']) {
      order.insert(name)
      stock.at(name).add(1)
    }
  })
  const type = record({ rows: listOf(counter()), last: latest() })
  const open = version(2, type, (old: { order: string[]; stock: Stock }, { rows, last }) => {
    for (const name of old.order) last.set(rows.insert((row) => row.add(old.stock[name]!.valueOf())))
  })
  bob.edit(({ stock }) => stock.at('milk').add(2))
  const first = await open(devices[0]!, ada)
  first.edit(({ rows }) => rows.at(first.view.last as string).add(10))
  await first.sync()
  const { merged } = await (await open(devices[1]!, bob)).sync()
  expect(merged).toEqual({ rows: [1, 13], last: merged!.rows.ids![1] })
})

test.each(['the store', 'the late device'])(
  'identity survives if only %s has run a version with a map',
  async (who) => {
    const last = version(3, record({ items: ITEMS }), (old: Item[], draft) =>
      insertAll(draft.items, Object.values(old)),
    )
    const { devices, ada, bob } = await twoItems()
    bob.edit((items) => (items.at(items.ids[0]!).amount.add(2), items.delete(items.ids[1]!)))
    if (who === 'the store') {
      const second = await byName(devices[0]!, ada)
      second.edit((items) => items.at('tea').amount.add(1))
      await second.sync()
      await second.saved()
    }
    const first = await last(devices[0]!, ada)
    first.edit(({ items }) => items.at(items.ids[0]!).note.set('oat'))
    await first.sync()
    const late = await last(devices[1]!, who === 'the store' ? bob : await byName(devices[1]!, bob))
    expect(await late.sync()).toEqual({ merged: { items: [{ name: 'milk', amount: 3, note: 'oat' }] } })
  },
)

test('identity survives in a list whose elements have come from different versions', async () => {
  const second = version(2, STOCK, () => undefined)
  const third = version(3, ITEMS, (old: Stock, draft) => insertAll(draft, itemsOf(old)))
  const { store, devices, ada, bob } = await milkAndTea()
  bob.edit((stock) => (stock.at('milk').add(2), stock.delete('tea')))
  const first = await second(devices[0]!, ada)
  first.edit((stock) => stock.at('milk').add(10))
  await first.sync()
  const device = new Device(store)
  const newcomer = await (await device.open()).open('key', STOCK)
  newcomer.edit((stock) => stock.at('egg').add(6))
  await (await third(device, newcomer)).sync()
  const { merged, superseded } = await (await third(devices[1]!, bob)).sync()
  expect([merged!.map(({ name, amount }) => `${amount} ${name}`).sort(), superseded]).toEqual([
    ['13 milk', '6 egg'],
    undefined,
  ])
})

test('a first sync whose answer was lost before a migration is merged once, with the edits that follow it', async () => {
  const { store, devices, ada } = await twoCopies(text())
  ada.edit((memo) => memo.set('one two'))
  let requests = 0
  store.fault = () => (++requests === 1 ? 'answerLost' : undefined)
  await expect(ada.sync()).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  expect(await store.view('key')).toBe('one two')
  ada.edit((memo) => memo.set('two three'))
  const open = version(2, sharedText(), (old: string, draft) => draft.set(old))
  expect(await (await open(devices[0]!, ada)).sync()).toEqual({ merged: 'two three' })
})

test('a map whose keys are the ids of a listOf keeps every edit', async () => {
  const open = version(2, map(ITEM), (old: ViewOf<typeof ITEMS>, draft) =>
    old.forEach((item, i) => fill(draft.at(old.ids![i]!), item as Item)),
  )
  const { devices, ada, bob } = await twoItems()
  const [milk, tea] = ada.view.ids as [string, string]
  bob.edit((items) => (items.at(milk).name.set('cream'), items.delete(tea)))
  const first = await open(devices[0]!, ada)
  first.edit((items) => [milk, tea].forEach((id) => items.at(id).note.set('oat')))
  await first.sync()
  expect(await (await open(devices[1]!, bob)).sync()).toEqual({
    merged: { [milk]: { name: 'cream', amount: 1, note: 'oat' } },
  })
})

test.each(['before', 'after'])(
  'an edit that changes a key keeps what another device added %s the pull, and is named',
  async (when) => {
    const { devices, ada, bob } = await twoItems()
    bob.edit((items) => items.ids.forEach((id, i) => items.at(id).name.set(['cream', 'chai'][i]!)))
    const first = await byName(devices[0]!, ada)
    first.edit((items) => items.at('egg').amount.add(1))
    await first.sync()
    const late = await byName(devices[1]!, bob)
    if (when === 'after') await late.pull()
    first.edit((items) => items.at('milk').note.set('oat'))
    await first.sync()
    const { merged, superseded } = await (await byName(devices[1]!, late)).sync()
    expect([Object.keys(merged!), merged!['milk']!.note]).toEqual([['chai', 'cream', 'egg', 'milk'], 'oat'])
    expect(superseded).toEqual([
      { path: ['milk'], reason: 'migrated', mine: { removed: { name: 'milk', amount: 1, note: '' } } },
    ])
  },
)

test('a removal that misses an element whose key has changed in the store is named', async () => {
  const { devices, ada, bob } = await twoItems()
  bob.edit((items) => items.delete(items.ids[0]!))
  ada.edit((items) => items.at(items.ids[0]!).name.set('cream'))
  await ada.sync()
  const { merged, superseded } = await (await byName(devices[1]!, bob)).sync()
  expect([Object.keys(merged!), superseded]).toMatchObject([['cream', 'tea'], [{ path: ['milk'], reason: 'migrated' }]])
})

test.each(['before', 'after'])(
  'an edit made %s a migration to positional keys never hits another element',
  async (when) => {
    const open = version(2, map(ITEM), (old: Item[], draft) => old.forEach((item, i) => fill(draft.at(`${i}`), item)))
    const { devices, ada, bob } = await twoItems()
    ada.edit((items) => items.move(items.ids[1]!, 0))
    await ada.sync()
    if (when === 'before') bob.edit((items) => items.at(items.ids[0]!).note.set('oat'))
    const late = await open(devices[1]!, bob)
    if (when === 'after') late.edit((items) => items.at('0').note.set('oat'))
    expect(await late.sync()).toMatchObject({
      merged: { 0: { name: 'tea', note: '' }, 1: { name: 'milk', note: '' } },
      superseded: [{ path: ['0'], reason: 'migrated', mine: { name: 'milk', note: 'oat' } }],
    })
  },
)

test('an edited line of a text that became a listOf does not wipe what another device added to it', async () => {
  const open = version(2, ITEMS, (old: string, draft) =>
    insertAll(
      draft,
      old.split('\n').map((name) => ({ name, amount: 1 })),
    ),
  )
  const { devices, ada, bob } = await twoCopies(text(), (lines) => lines.set('milk\ntea'))
  bob.edit((lines) => lines.set('cream\nchai'))
  const first = await open(devices[0]!, ada)
  first.edit((items) => items.at(items.ids[0]!).note.set('oat'))
  await first.sync()
  const { merged, superseded } = await (await open(devices[1]!, bob)).sync()
  expect(merged!.map(({ name, note }) => `${name} ${note}`).sort()).toEqual(['chai ', 'cream ', 'milk oat'])
  expect(superseded).toMatchObject([{ reason: 'migrated', mine: { removed: { name: 'milk' } } }])
})

test.each([
  {
    first: 'removal',
    merged: {},
    superseded: [{ path: ['m'], reason: 'deleted', mine: [{ name: 'milk' }, { name: 'mint' }] }],
  },
  {
    first: 'insertion',
    merged: { m: [{ name: 'milk' }, { name: 'mint' }] },
    superseded: [{ path: ['m'], reason: 'migrated', mine: { removed: [{ name: 'milk' }] } }],
  },
])(
  'if one device empties a group and another adds to it, the later edit is named when the $first syncs first',
  async ({ first, merged, superseded }) => {
    const open = version(2, map(ITEMS), (old: Item[], draft) =>
      old.forEach((item) => insertAll(draft.at(item.name[0]!), [item])),
    )
    const { devices, ada, bob } = await twoCopies(ITEMS, (items) => insertAll(items, itemsOf({ milk: 1 })))
    ada.edit((items) => items.delete(items.ids[0]!))
    bob.edit((items) => insertAll(items, itemsOf({ mint: 1 })))
    const copies = [await open(devices[0]!, ada), await open(devices[1]!, bob)]
    if (first === 'insertion') copies.reverse()
    await copies[0]!.sync()
    const outcome = await copies[1]!.sync()
    expect(outcome).toMatchObject({ merged, superseded })
    expect(Object.keys(outcome.merged!)).toEqual(Object.keys(merged))
  },
)

test('a group that the function always creates keeps an insertion when another device empties it', async () => {
  const open = version(2, map(ITEMS), (old: Item[], draft) => insertAll(draft.at('m'), old))
  const { devices, ada, bob } = await twoCopies(ITEMS, (items) => insertAll(items, itemsOf({ milk: 1 })))
  ada.edit((items) => items.delete(items.ids[0]!))
  bob.edit((items) => insertAll(items, itemsOf({ mint: 1 })))
  await (await open(devices[0]!, ada)).sync()
  expect(await (await open(devices[1]!, bob)).sync()).toEqual({
    merged: { m: [{ name: 'mint', amount: 1, note: '' }] },
  })
})

test('an offline insertion does not count as a new write of the flags and registers of other elements', async () => {
  const type = map(record({ isWanted: ewflag(), tags: orset(), shop: mvreg() }))
  const open = version(2, type, (old: string[], draft) => {
    for (const item of old.map((name) => draft.at(name))) {
      item.isWanted.enable()
      item.tags.add('new')
      item.shop.set('any')
    }
  })
  const { devices, ada, bob } = await twoCopies(set(), (names) => names.add('milk'))
  bob.edit((names) => names.add('egg'))
  const first = await open(devices[0]!, ada)
  first.edit(
    (items) => (
      items.at('milk').isWanted.disable(),
      items.at('milk').tags.delete('new'),
      items.at('milk').shop.set('farm')
    ),
  )
  await first.sync()
  const { merged, superseded } = await (await open(devices[1]!, bob)).sync()
  expect([merged!['milk'], superseded]).toEqual([{ isWanted: false, tags: [], shop: ['farm'] }, undefined])
})

test('an unsent edit that the function ignores stays in its hidden field, or is named', async () => {
  const old = record({ stock: STOCK, memo: text(), kept: text() })
  const open = version(2, record({ stock: ITEMS, body: sharedText() }), (from: ViewOf<typeof old>, draft) => {
    insertAll(
      draft.stock,
      itemsOf(from.stock).filter(({ name }) => name !== 'tea'),
    )
    draft.body.set(from.memo)
  })
  const { store, devices, ada, bob } = await twoCopies(
    old,
    ({ stock, memo }) => (stock.at('tea').add(1), memo.set('a')),
  )
  bob.edit(
    ({ stock, memo, kept }) => (stock.at('tea').add(2), stock.at('egg').add(1), memo.set('b'), kept.set('precious')),
  )
  ada.edit(({ memo }) => memo.set('c'))
  await ada.sync()
  expect(await (await open(devices[1]!, bob)).sync()).toEqual({
    merged: { stock: [{ name: 'egg', amount: 1, note: '' }], body: expect.stringMatching(/^(bc|cb)$/) },
    superseded: [{ path: ['stock', 'tea'], reason: 'migrated', mine: 3 }],
  })
  expect(await store.view('key')).toMatchObject({ kept: 'precious' })
})

test('the function sees a field that the new version removes, also if it adds no field', async () => {
  const { devices, ada, bob } = await twoCopies(record({ total: counter(), tips: counter() }), ({ tips }) =>
    tips.add(1),
  )
  bob.edit(({ tips }) => tips.add(2))
  ada.edit(({ tips }) => tips.add(10))
  await ada.sync()
  const open = version(2, record({ total: counter() }), (old: { tips: number }, { total }) => total.add(old.tips))
  expect(await (await open(devices[1]!, bob)).sync()).toEqual({ merged: { total: 13 } })
})

test('a device that skips the version which changed the type of a removed field still syncs', async () => {
  const { store, devices, ada, bob } = await twoCopies(record({ n: counter(), old: counter() }), ({ n }) => n.add(1))
  const second = await version(2, record({ n: counter(), old: set() }), () => undefined)(devices[0]!, ada)
  second.edit(({ old }) => old.add('kept'))
  await second.sync()
  bob.edit(({ n, old }) => (n.add(1), old.add(5)))
  expect(await (await version(3, record({ n: counter() }), () => undefined)(devices[1]!, bob)).sync()).toEqual({
    merged: { n: 2 },
    superseded: [{ path: ['old'], reason: 'migrated', mine: 5 }],
  })
  expect(await store.view('key')).toEqual({ n: 2, old: ['kept'] })
})

test('the work of a migration grows in proportion to the number of elements', async () => {
  const insertionsFor = async (size: number) => {
    const device = new Device(new DirectStore())
    const copy = await (await device.open()).open('key', STOCK)
    copy.edit((stock) => Array.from({ length: size }, (_, i) => stock.at(`item ${i}`).add(1)))
    let insertions = 0
    const open = version(2, ITEMS, (old: Stock, draft) => {
      insertions += itemsOf(old).length
      insertAll(draft, itemsOf(old))
    })
    expect(new Set((await open(device, copy)).view.ids).size).toBe(size)
    return insertions
  }
  expect(await insertionsFor(300)).toBe(10 * (await insertionsFor(30)))
})

test('an asynchronous migration is rejected, and the copy and the store keep their data', async () => {
  const { store, devices, ada } = await milkAndTea()
  ada.edit((stock) => stock.at('milk').add(2))
  const slow = version(2, ITEMS, async (old: Stock, draft) => insertAll(draft, await Promise.resolve(itemsOf(old))))
  const error = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('migrate must be synchronous') }
  await expect(slow(devices[0]!, ada)).rejects.toMatchObject(error)
  const fresh = await slow(new Device(store))
  fresh.edit((items) => insertAll(items, itemsOf({ egg: 6 })))
  await expect(fresh.sync()).rejects.toMatchObject(error)
  expect(await store.view('key')).toEqual({ milk: 1, tea: 1 })
  expect((await (await asList(devices[0]!)).sync()).merged).toMatchObject(itemsOf({ milk: 3, tea: 1 }))
})

test('a listOf that stays at its path keeps its elements, which the migration fills in by their ids', async () => {
  const AMOUNTS = listOf(counter())
  const { devices, ada, bob } = await twoCopies(AMOUNTS, (all) =>
    [1, 1, 1].map((n) => all.insert((each) => each.add(n))),
  )
  const open = version(2, ITEMS, (old: ViewOf<typeof AMOUNTS>, draft) =>
    old.forEach((amount, i) => draft.at(old.ids![i]!).amount.add(amount)),
  )
  bob.edit((all) => (all.at(all.ids[2]!).add(5), all.delete(all.ids[0]!)))
  const first = await open(devices[0]!, ada)
  first.edit((items) => items.at(items.ids[2]!).name.set('third'))
  await first.sync()
  expect(await (await open(devices[1]!, bob)).sync()).toEqual({
    merged: [
      { amount: 1, note: '' },
      { name: 'third', amount: 6, note: '' },
    ],
  })
})
