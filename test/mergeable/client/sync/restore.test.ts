// After the store is restored from a backup, a copy keeps its newer data and offers to merge it in again.
import {
  type ClosableStore,
  counter,
  graph,
  latest,
  list,
  listOf,
  map,
  option,
  orset,
  record,
  set,
  sharedText,
  Workspace,
} from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../../support/device.ts'
import { DirectStore, twoCopies } from '../../support/direct-store.ts'

const TYPE = record({ orders: set(), total: counter(), notes: sharedText() })

/** Both copies have monday and tuesday. The backup has only monday. */
async function afterRestore(clusterId?: string) {
  const both = await twoCopies(TYPE)
  const order = (copy: typeof both.ada, day: string) =>
    copy.edit((t) => {
      t.orders.add(day)
      t.total.add(1)
      t.notes.splice(t.notes.value.length, 0, `${day}\n`)
    })
  order(both.ada, 'monday')
  await both.ada.sync()
  const restore = both.store.backup()
  await both.bob.pull()
  order(both.ada, 'tuesday')
  await both.ada.sync()
  await both.bob.pull()
  restore(clusterId)
  const newCopy = async () => (await new Device(both.store).open()).open('key', TYPE)
  return { ...both, order, newCopy }
}
const MONDAY = { orders: ['monday'], total: 1, notes: 'monday\n' }
const TUESDAY = { orders: ['monday', 'tuesday'], total: 2, notes: 'monday\ntuesday\n' }

test.each([undefined, 'second'])(
  'a sync after a restore keeps the data, and resolve merges it again (new cluster id: %s)',
  async (id) => {
    const { ada, devices, order } = await afterRestore(id)
    expect(await ada.sync()).toEqual({ restored: { theirs: MONDAY, conflicts: [] } })
    expect([ada.view, ada.isRestored]).toEqual([TUESDAY, true])
    order(ada, 'wednesday')
    await ada.saved()
    const restarted = await (await devices[0]!.open()).open('key', TYPE)
    expect(await restarted.sync()).toHaveProperty('restored')
    restarted.resolve()
    expect(await restarted.sync()).toEqual({
      merged: { orders: ['monday', 'tuesday', 'wednesday'], total: 3, notes: 'monday\ntuesday\nwednesday\n' },
    })
  },
)

test('lost data that two copies hold is merged once', async () => {
  const { ada, bob, store } = await afterRestore()
  for (const copy of [ada, bob]) {
    await copy.sync()
    copy.resolve()
  }
  for (const copy of [ada, bob]) expect(await copy.sync()).toEqual({ merged: TUESDAY })
  expect(await store.view('key')).toEqual(TUESDAY)
})

test.each([1, 2, 40])('a sync notices a restore after %i writes by others', async (writes) => {
  const { ada, order, newCopy } = await afterRestore()
  const other = await newCopy()
  for (let i = 0; i < writes; i++) {
    order(other, `other ${i}`)
    other.edit((t) => t.total.add(9))
    await other.sync()
  }
  ada.edit((t) => t.total.add(1_000))
  const total = 1 + 10 * writes
  expect((await ada.sync()).restored?.conflicts).toMatchObject([{ path: ['total'], mine: 2, theirs: total }])
  ada.resolve()
  const { merged, superseded } = await ada.sync()
  expect(superseded).toContainEqual({ path: ['total'], reason: 'conflict', mine: 2 })
  expect(merged?.orders).toHaveLength(2 + writes)
  expect(merged?.total).toBe(total + 1_000)
  expect(merged?.notes.match(/monday|tuesday/g)).toEqual(['monday', 'tuesday'])
})

test('resolve without a known ancestor lists every removal that comes back', async () => {
  const type = record({
    cards: listOf(latest()),
    edges: graph(),
    line: list(),
    maybe: option(counter()),
    notes: sharedText(),
    rows: map(latest()),
    seen: orset(),
    tags: set(),
  })
  const { store, ada, devices } = await twoCopies(type, (t) => {
    t.cards.insert((card) => card.set('card'))
    t.edges.addEdge(1, 2)
    t.line.insert('first')
    t.maybe.some.add(3)
    t.notes.set('kept gone')
    t.rows.at('row').set('cell')
    t.seen.add('page')
    for (const tag of ['ada', 'other']) t.tags.add(tag)
  })
  const restore = store.backup()
  let card = ''
  ada.edit((t) => {
    t.cards.delete((card = t.cards.ids[0]!))
    t.edges.deleteEdge(1, 2)
    t.line.delete('first')
    t.maybe.clear()
    t.notes.set('kept')
    t.rows.delete('row')
    t.seen.delete('page')
    t.tags.delete('ada')
  })
  await ada.sync()
  restore('second')
  const other = await (await new Device(store).open()).open('key', type)
  await other.pull()
  other.edit((t) => t.tags.delete('other'))
  await other.sync()

  const onlyInStore = [
    { path: ['cards', card], value: 'card' },
    { path: ['edges'], value: { vertices: [], edges: [[1, 2]] } },
    { path: ['line'], value: ['first'] },
    { path: ['maybe', expect.anything()], value: 3 },
    { path: ['notes'], value: ' gone' },
    { path: ['rows', 'row'], value: 'cell' },
    { path: ['seen'], value: ['page'] },
    { path: ['tags'], value: ['ada'] },
  ]
  expect((await ada.sync()).restored?.oneSided).toEqual([
    ...onlyInStore.map((each) => ({ ...each, onlyIn: 'store' })),
    { path: ['tags'], value: ['other'], onlyIn: 'copy' },
  ])
  ada.resolve((t) => t.tags.delete('other'))
  await ada.saved()
  expect(await (await (await devices[0]!.open()).open('key', type)).sync()).toEqual({
    merged: other.view,
    superseded: onlyInStore.map(({ path, value }) => ({ path, reason: 'restored', mine: { removed: value } })),
  })
})

test('a sync lists both values of a register that was written before and after a restore', async () => {
  const { store, ada, bob } = await twoCopies(latest(), (t) => t.set('first'))
  const restore = store.backup()
  ada.edit((t) => t.set('lost'))
  await ada.sync()
  restore()
  bob.edit((t) => t.set('after'))
  await bob.sync()
  expect((await ada.sync()).restored?.oneSided).toEqual([
    { path: [], onlyIn: 'store', value: 'after' },
    { path: [], onlyIn: 'copy', value: 'lost' },
  ])
})

test('a sync notices a restore that is older than all stamps by the cluster id', async () => {
  const { ada, store, newCopy } = await afterRestore('second')
  store.driven.index += 100
  const other = await newCopy()
  for (let i = 0; i < 260; i++) {
    other.edit((t) => t.total.add(1))
    await other.sync()
  }
  expect(await ada.pull()).toHaveProperty('restored')
})

test('a backup that is older than the key counts as a restore, not as a deletion', async () => {
  const store = new DirectStore()
  const restore = store.backup()
  const copy = await (await new Device(store).open()).open('n', counter())
  copy.edit((n) => n.add(5))
  await copy.sync()
  restore()
  expect(await copy.sync()).toEqual({ restored: { theirs: 0, conflicts: [] } })
  copy.resolve()
  expect(await copy.sync()).toEqual({ merged: 5 })
  await store.kv.delete('n')
  expect(await copy.sync()).toEqual({ deleted: true })
})

test('a sync merges if the backup has everything that the copy has', async () => {
  const { store, ada } = await twoCopies(counter(), (n) => n.add(1))
  store.backup()('second')
  ada.edit((n) => n.add(1))
  expect(await ada.sync()).toEqual({ merged: 2 })
})

test('discard after a restore takes the stored value', async () => {
  const { ada } = await afterRestore()
  await ada.sync()
  ada.discard()
  expect([ada.isRestored, await ada.sync()]).toEqual([false, { merged: MONDAY }])
})

test('a transaction on a restored copy waits and is not rolled back', async () => {
  const { devices, ada, store } = await afterRestore()
  await ada.saved()
  const workspace = await devices[0]!.open({ onConflict: () => expect.unreachable() })
  const copy = await workspace.open('key', TYPE)
  await workspace.txn((t) => t.edit(copy, (draft) => draft.total.add(t.read(copy).total)))
  expect(await copy.sync()).toHaveProperty('restored')
  copy.resolve()
  await copy.sync()
  expect(await store.view('key')).toEqual({ ...TUESDAY, total: 4 })
})

test('sync and live replace and close a connection to the old cluster', async () => {
  const store = new DirectStore()
  const closed: string[] = []
  const connect = async (): Promise<ClosableStore> => {
    const { clusterId } = store
    const check = () => {
      if (store.clusterId !== clusterId) throw Object.assign(new Error('another cluster'), { code: 'WRONG_CLUSTER' })
    }
    const kv: ClosableStore['kv'] = {
      merge: async (...call) => (check(), store.kv.merge(...call)),
      getMergeable: async (...call) => (check(), store.kv.getMergeable(...call)),
      bytes: {
        async *watch() {
          check()
          yield { type: 'sync' }
        },
      },
    }
    return { kv, close: async () => void closed.push(clusterId) }
  }
  const workspace = await Workspace.open(connect, new Device(store).ports())
  const copy = await workspace.open('n', counter())
  const restore = store.backup()
  copy.edit((n) => n.add(1))
  await copy.sync()
  restore('second')
  const views = copy.live()
  expect([(await views.next()).value, (await views.next()).value, copy.isRestored]).toEqual([1, 1, true])
  await views.return()
  restore('third')
  expect(await copy.sync()).toHaveProperty('restored')
  await workspace.close()
  expect(closed).toEqual(['first', 'second', 'third'])
})

test.each(['WRONG_CLUSTER', 'UNAUTHORIZED', 'NOT_FOUND', 'PROTOCOL_VERSION', 'CLOSED'])(
  'live ends with the permanent error %s if it cannot reconnect',
  async (code) => {
    const fail = () => {
      throw Object.assign(new Error(code), { code })
    }
    const copy = await (
      await new Device({ kv: { merge: fail, getMergeable: fail, bytes: { watch: fail } } }).open()
    ).open('n', counter())
    const views = copy.live()
    await views.next()
    await expect(views.next()).rejects.toMatchObject({ code })
  },
)
