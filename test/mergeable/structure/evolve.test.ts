// Types change with the application, while old and new versions run side by side.
import {
  counter,
  latest,
  list,
  listOf,
  map,
  type MergeType,
  record,
  set,
  sharedText,
  text,
  type ViewOf,
} from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../support/device.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'

const V1 = map(record({ title: latest(), cost: counter(), legs: listOf(record({ to: latest() })) }))
const V2 = map(record({ legs: listOf(record({ km: counter(), to: latest() })), tags: set(), title: latest() }))

test('offline edits survive added, removed and reordered fields, and no version drops the fields of another', async () => {
  const { store, devices, ada, bob } = await twoCopies(V1, (m) => m.at('a').legs.insert((leg) => leg.to.set('Rome')))
  bob.edit((m) => (m.at('a').cost.add(4), m.at('a').title.set('offline')))
  await bob.saved()
  const upgraded = await (await devices[1]!.open()).open('key', V2)
  expect(upgraded.view).toEqual({ a: { legs: [{ km: 0, to: 'Rome' }], tags: [], title: 'offline' } })
  for (let round = 1; round <= 3; round++) {
    upgraded.edit((m) => (m.at('a').tags.add(round), m.at('a').legs.at(m.at('a').legs.ids[0]!).km.add(10)))
    ada.edit((m) => (m.at('a').cost.add(1), m.at('a').legs.insert((leg) => leg.to.set(round))))
    for (const copy of round === 2 ? [ada, upgraded, ada] : [upgraded, ada, upgraded])
      expect(await copy.sync()).toHaveProperty('merged')
  }
  const legs = [{ km: 30, to: 'Rome' }, ...[1, 2, 3].map((to) => ({ km: 0, to }))]
  expect(await store.view('key')).toEqual({ a: { title: 'offline', cost: 7, tags: [1, 2, 3], legs } })
  expect(ada.view).toEqual({ a: { title: 'offline', cost: 7, legs: legs.map(({ to }) => ({ to })) } })
  expect(upgraded.view).toEqual({ a: { title: 'offline', tags: [1, 2, 3], legs } })
})

test('an upgraded device sees the fields that its old version never showed', async () => {
  const { store } = await twoCopies(V2, (m) => m.at('a').tags.add('sea'))
  await (await (await new Device(store).open()).open('key', V1)).pull()
  const device = new Device(store)
  const old = await (await device.open()).open('key', map(record({ title: latest() })))
  old.edit((m) => m.at('a').title.set('x'))
  expect(await old.sync()).toEqual({ merged: { a: { title: 'x' } } })
  await old.saved()
  expect((await (await (await device.open()).open('key', V2)).sync()).merged).toEqual({
    a: { legs: [], tags: ['sea'], title: 'x' },
  })
})

test('a request is merged once if a field is added while it is unanswered', async () => {
  const { store, devices, ada, bob } = await twoCopies(V1, (m) => m.at('a').cost.add(1))
  bob.edit((m) => m.at('a').cost.add(10))
  await bob.sync()
  ada.edit((m) => m.at('a').cost.add(100))
  store.fault = () => 'answerLost'
  await expect(ada.sync()).rejects.toThrow()
  store.fault = () => undefined
  const upgraded = await (await devices[0]!.open()).open('key', V2)
  upgraded.edit((m) => m.at('a').tags.add('sea'))
  await upgraded.sync()
  expect(await store.view('key')).toMatchObject({ a: { cost: 111, tags: ['sea'] } })
})

test('a client that knows fewer fields is answered in its own type', async () => {
  const store = new DirectStore()
  const merge = (type: string, version: number, value: string) =>
    store.kv.merge([{ key: 'k', type, lca: { version }, incoming: { value } }])
  await merge('record{a:counter,b:set}', 0, '{"a":1,"b":["x"]}')
  await merge('record{b:set,a:counter}', 1, '{"a":3,"b":["x","y"]}')
  expect(await merge('record{a:counter}', 1, '{"a":11}')).toEqual([
    { ok: true, version: 3, partial: true, value: '{"a":13}' },
  ])
  expect(await store.kv.getMergeable('k')).toMatchObject({
    type: 'record{a:counter,b:set}',
    value: '{"a":13,"b":["x","y"]}',
  })
  expect(await merge('record{a:set}', 3, '{"a":[]}')).toMatchObject([
    { typeMismatch: { type: 'record{a:counter,b:set}' } },
  ])
})

test('an older store accepts reordered fields, and new fields stay in the copy until it is upgraded', async () => {
  const store = new DirectStore('vkv/6')
  const open = async <T extends MergeType>(type: T) =>
    (await new Device(store).open()).open('k', type as MergeType<unknown, unknown, { a: { add(): void } }>)
  const copies = [
    await open(record({ a: counter(), b: set() })),
    await open(record({ b: set(), a: counter() })),
    await open(record({ a: counter(), c: set() })),
  ]
  for (const copy of copies) copy.edit((r) => r.a.add())
  const outcomes = []
  for (const copy of copies) outcomes.push(await copy.sync())
  expect(outcomes).toMatchObject([{ merged: { a: 1 } }, { merged: { a: 2 } }, { typeMismatch: expect.any(String) }])
  store.driven.machine.use('vkv/7')
  expect(await copies[2]!.sync()).toEqual({ merged: { a: 3, c: [] } })
})

const BEFORE = record({ euros: counter(), notes: text(), tags: set() })
const AFTER = record({ cents: counter(), notes: sharedText(), tags: set() })
const migrating = async (device: Device) =>
  (await device.open()).open('key', AFTER, {
    typeVersion: 2,
    migrate(old: ViewOf<typeof BEFORE>, draft) {
      draft.cents.add(100 * old.euros)
      draft.notes.set(old.notes)
    },
  })

test('two devices with offline edits migrate the store once, and both edits arrive', async () => {
  const { store, devices, ada, bob } = await twoCopies(
    BEFORE,
    (t) => (t.euros.add(1), t.notes.set('one two three'), t.tags.add('a')),
  )
  const cem = await (await new Device(store).open()).open('key', BEFORE)
  await cem.pull()
  cem.edit((t) => (t.euros.add(2), t.notes.set('zero one two three')))
  await cem.sync()
  ada.edit((t) => (t.euros.add(10), t.notes.set('one 2 three')))
  bob.edit((t) => (t.euros.add(20), t.notes.set('one two three four'), t.tags.add('b')))
  await Promise.all([ada.saved(), bob.saved()])
  const [first, second] = [await migrating(devices[0]!), await migrating(devices[1]!)]
  expect(first.view).toEqual({ cents: 1_100, notes: 'one 2 three', tags: ['a'] })
  for (const copy of [first, second]) await copy.pull()
  expect(await store.kv.getMergeable('key')).toMatchObject({ typeVersion: 1 })
  expect(await first.sync()).toEqual({ merged: { cents: 1_300, notes: 'zero one 2 three', tags: ['a'] } })
  expect(await second.sync()).toEqual({ merged: { cents: 3_300, notes: 'zero one 2 three four', tags: ['a', 'b'] } })

  cem.edit((t) => t.euros.add(1))
  expect([await cem.sync(), cem.view.euros]).toEqual([{ typeMismatch: expect.stringContaining('cents:counter') }, 4])
})

test('a new device migrates the stored value', async () => {
  const { store } = await twoCopies(BEFORE, (t) => (t.euros.add(1), t.notes.set('old')))
  const copy = await migrating(new Device(store))
  copy.edit((t) => t.cents.add(5))
  expect(await copy.sync()).toEqual({ merged: { cents: 105, notes: 'old', tags: [] } })
})

test('fields that the migrating version lacks keep their data', async () => {
  const { store } = await twoCopies(record({ n: counter(), note: text() }), (t) => t.note.set('precious'))
  const open = async (type: MergeType) =>
    (await new Device(store).open()).open('key', type as MergeType<unknown, unknown, { n: { add(x: number): void } }>, {
      typeVersion: 2,
      migrate: () => undefined,
    })
  const without = await open(record({ n: set() }))
  without.edit((t) => t.n.add(1))
  expect(await without.sync()).toEqual({ merged: { n: [1] } })
  expect(await (await open(record({ n: set(), note: text() }))).sync()).toEqual({
    merged: { n: [1], note: 'precious' },
  })
})

test('a migration from list to listOf keeps the insertions and deletions of both devices', async () => {
  const { devices, ada, bob } = await twoCopies(list(), (l) => ['w', 'x', 'y'].forEach((each) => l.insert(each)))
  ada.edit((l) => (l.delete('w'), l.insert('A')))
  await ada.sync()
  bob.edit((l) => (l.delete('y'), l.insert('B', 0)))
  await bob.saved()
  const upgraded = await (
    await devices[1]!.open()
  ).open('key', listOf(latest()), {
    typeVersion: 2,
    migrate: (old: string[], draft) => old.forEach((each) => draft.insert((element) => element.set(each))),
  })
  expect(await upgraded.sync()).toEqual({ merged: ['B', 'x', 'A'] })
})

test('a version that lacks a field lists the lost edit of that field', async () => {
  const [old, next] = [map(record({ n: counter() })), map(record({ n: counter(), essay: text() }))]
  const { devices, ada, bob } = await twoCopies(next, (m) => m.at('a').n.add(1))
  ada.edit((m) => m.delete('a'))
  await ada.sync()
  bob.edit((m) => m.at('a').essay.set('essay'))
  await bob.saved()
  const { superseded } = await (await (await devices[1]!.open()).open('key', old)).sync()
  expect(superseded).toEqual([{ path: ['a'], reason: 'deleted', mine: { n: 1, essay: 'essay' } }])
})

test('opening with an incompatible type or a throwing migration changes nothing', async () => {
  const { devices, ada } = await twoCopies(BEFORE)
  ada.edit((t) => t.euros.add(1))
  await ada.saved()
  const workspace = await devices[0]!.open()
  await expect(workspace.open('key', AFTER)).rejects.toMatchObject({
    code: 'TYPE_MISMATCH',
    message: expect.stringContaining('migrate'),
  })
  await expect(workspace.open('key', AFTER, { typeVersion: 2, migrate: () => JSON.parse('') })).rejects.toThrow(
    SyntaxError,
  )
  await expect(workspace.open('key', AFTER, { typeVersion: 1.5 })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect((await workspace.open('key', BEFORE)).view.euros).toBe(1)
})

test('a type that wraps a built-in map follows the patches of the store', async () => {
  const inner = map(counter())
  const { ada, bob } = await twoCopies({ ...inner, view: (value: typeof inner.empty) => [...value.values()] }, (m) =>
    m.at('a').add(1),
  )
  ada.edit((m) => m.at('b').add(2))
  await ada.sync()
  expect(await bob.pull()).toEqual({ merged: [1, 2] })
})
