// Edits that lose by the rule of their type are listed in the outcome, and `resolve` drops no more than it must.
import {
  dwflag,
  type DraftOf,
  graph,
  latest,
  list,
  listOf,
  map,
  type MergeType,
  option,
  orset,
  record,
  text,
} from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../../support/device.ts'
import { DirectStore, twoCopies } from '../../support/direct-store.ts'

test('the first write of a new copy is the newest, also after a pull or with edits meanwhile', async () => {
  const TYPE = map(record({ title: latest() }))
  const { store, ada } = await twoCopies(TYPE)
  const write = (copy: typeof ada, title: string) => copy.edit((m) => m.at('k').title.set(title))
  for (const title of ['one', 'two', 'three']) {
    write(ada, title)
    await ada.sync()
  }
  const newCopy = async () => (await new Device(store).open()).open('key', TYPE)
  const [direct, pulling, busy] = [await newCopy(), await newCopy(), await newCopy()]
  write(direct, 'direct')
  expect(await direct.sync()).toEqual({ merged: { k: { title: 'direct' } } })
  write(pulling, 'pulling')
  await pulling.pull()
  expect(await pulling.sync()).toEqual({ merged: { k: { title: 'pulling' } } })
  write(busy, 'sent')
  store.onApplied = () => write(busy, 'meanwhile')
  await busy.sync()
  store.onApplied = () => undefined
  expect(await busy.sync()).toEqual({ merged: { k: { title: 'meanwhile' } } })
})

/** Both copies start from `first`, and the other copy's edits reach the store before `mine`. */
async function race<T extends MergeType>(type: T, ...[first, theirs, mine]: ((draft: DraftOf<T>) => void)[]) {
  const both = await twoCopies(type as MergeType<unknown, unknown, DraftOf<T>>, first)
  for (let i = 0; i < 2; i++) both.ada.edit(theirs!)
  await both.ada.sync()
  both.bob.edit(mine!)
  return both
}
const lost = async (raced: Promise<{ bob: { sync(): Promise<{ superseded?: unknown }> } }>) =>
  (await (await raced).bob.sync()).superseded

test('a sync lists the edits that lose by the rule of their type', async () => {
  expect(
    await lost(
      race(
        latest(),
        (r) => r.set(0),
        (r) => r.set(1),
        (r) => r.set(2n ** 70n),
      ),
    ),
  ).toEqual([{ path: [], reason: 'overwritten', mine: { $bigint: String(2n ** 70n) } }])
  expect(
    await lost(
      race(
        map(map(latest())),
        (m) => m.at('a'),
        (m) => m.delete('a'),
        (m) => m.at('a').at('b').set(1),
      ),
    ),
  ).toEqual([{ path: ['a'], reason: 'deleted', mine: { b: 1 } }])
  expect(
    await lost(
      race(
        option(latest()),
        (o) => o.some,
        (o) => o.clear(),
        (o) => o.some.set(1),
      ),
    ),
  ).toEqual([{ path: ['some'], reason: 'deleted', mine: 1 }])
  expect(
    await lost(
      race(
        listOf(latest()),
        (l) => l.insert(() => undefined),
        (l) => l.delete(l.ids[0]!),
        (l) => l.at(l.ids[0]!).set(1),
      ),
    ),
  ).toEqual([{ path: [expect.any(String)], reason: 'deleted', mine: 1 }])
  expect(
    await lost(
      race(
        dwflag(),
        (f) => f.disable(),
        (f) => f.disable(),
        (f) => f.enable(),
      ),
    ),
  ).toEqual([{ path: [], reason: 'overwritten', mine: true }])
  expect(
    await lost(
      race(
        orset(),
        (s) => s.add('a'),
        (s) => s.add('a'),
        (s) => s.delete('a'),
      ),
    ),
  ).toEqual([{ path: [], reason: 'overwritten', mine: { removed: 'a' } }])
  expect(
    await lost(
      race(
        graph(),
        (g) => g.addVertex(1),
        (g) => g.deleteVertex(1),
        (g) => g.addEdge(1, 2),
      ),
    ),
  ).toEqual([{ path: [], reason: 'deleted', mine: [1, 2] }])
  const abc = (l: DraftOf<ReturnType<typeof list>>) => [...'abc'].forEach((each) => l.insert(each))
  expect(
    await lost(
      race(
        list(),
        abc,
        (l) => l.delete('a'),
        (l) => l.move('a', 2),
      ),
    ),
  ).toEqual([{ path: [], reason: 'deleted', mine: 'a' }])
  expect(
    await lost(
      race(
        list(),
        abc,
        (l) => l.insert(l.values.length),
        (l) => l.move('a', 2),
      ),
    ),
  ).toBeUndefined()
})

test('the next sync lists an edit that a pull has dropped, once and also after a restart', async () => {
  const { store, bob, devices } = await race(
    map(latest()),
    (m) => m.at('a'),
    (m) => m.delete('a'),
    (m) => m.at('a').set(1),
  )
  const superseded = [{ path: ['a'], reason: 'deleted', mine: 1 }]
  expect(await bob.pull()).toEqual({ merged: {}, superseded })
  await bob.saved()
  const workspace = await devices[1]!.open()
  expect(await workspace.sync()).toEqual([{ key: 'key', merged: {}, superseded }])
  expect([await workspace.sync(), await store.view('key')]).toEqual([[], {}])
})

test('a sync with an older store lists a first write that loses', async () => {
  const store = new DirectStore('vkv/6')
  await store.kv.merge([{ key: 'k', type: 'lww', lca: { version: 0 }, incoming: { value: '["old",5,"a"]' } }])
  const copy = await (await new Device(store).open()).open('k', latest())
  copy.edit((r) => r.set('new'))
  expect(await copy.sync()).toEqual({ merged: 'old', superseded: [{ path: [], reason: 'overwritten', mine: 'new' }] })
})

test('resolving a conflict in one word changes only that word', async () => {
  const { bob } = await race(
    record({ notes: text() }),
    (r) => r.notes.set('Bring a tent and tea.\nMeet at noon.\n'),
    (r) => r.notes.set('Bring a boat and tea.\nMeet at noon.\n'),
    (r) => r.notes.set('Bring a kite and coffee.\nMeet at dawn.\nBe early.\n'),
  )
  expect((await bob.sync()).conflict).toMatchObject([
    { path: ['notes'], regions: [{ base: 'tent', mine: 'kite', theirs: 'boat' }] },
  ])
  bob.resolve()
  expect(await bob.sync()).toEqual({ merged: { notes: 'Bring a boat and coffee.\nMeet at dawn.\nBe early.\n' } })
})

test('resolving hundreds of conflicts in new keys keeps all other edits', async () => {
  const keys = Array.from({ length: 150 }, (_, i) => `k${i}`)
  const fill = (word: string) => (m: DraftOf<ReturnType<typeof TYPE>>) => {
    for (const key of keys) m.at(key).note.set(word)
    for (const key of keys) m.at(key).by.at(word)
  }
  const TYPE = () => map(record({ note: text(), by: map(latest()) }))
  const { bob } = await race(TYPE(), (m) => m.at('first'), fill('theirs'), fill('mine'))
  expect((await bob.sync()).conflict).toHaveLength(150)
  bob.resolve()
  await bob.sync()
  for (const key of keys)
    expect((bob.view as Record<string, unknown>)[key]).toStrictEqual({
      note: 'theirs',
      by: { mine: undefined, theirs: undefined },
    })
})

test('resolve lists a conflict that arose after the outcome as superseded', async () => {
  const { bob } = await race(
    map(text()),
    (m) => m.at('a'),
    (m) => ['a', 'b'].forEach((k) => m.at(k).set('x')),
    (m) => m.at('a').set('y'),
  )
  await bob.sync()
  bob.edit((m) => m.at('b').set('late'))
  bob.resolve()
  expect(await bob.sync()).toEqual({
    merged: { a: 'x', b: 'x' },
    superseded: [{ path: ['b'], reason: 'conflict', mine: 'late' }],
  })
})

test('a key that was deleted and created again does not get its old values back', async () => {
  const TYPE = map(record({ title: latest(), owner: latest() }))
  const { ada, bob } = await twoCopies(TYPE, (m) => m.at('k').owner.set('ada'))
  for (const title of ['one', 'two']) ada.edit((m) => m.at('k').title.set(title))
  await ada.sync()
  await bob.pull()
  ada.edit((m) => m.at('other').title.set('elsewhere'))
  await ada.sync()
  bob.edit((m) => m.delete('k'))
  bob.edit((m) => m.at('k').title.set('new'))
  expect(await bob.sync()).toEqual({ merged: { k: { title: 'new' }, other: { title: 'elsewhere' } } })
})

test('a sync lists a cleared register that another copy has written again', async () => {
  const write = (m: DraftOf<typeof TYPE>) => m.at('k').title.set('same')
  const TYPE = map(record({ title: latest(), owner: latest() }))
  const raced = race(TYPE, write, write, (m) => (m.delete('k'), m.at('k').owner.set('bob')))
  expect(await lost(raced)).toEqual([{ path: ['k', 'title'], reason: 'overwritten', mine: { removed: 'same' } }])
})
