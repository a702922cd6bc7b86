// The size limit holds, and the bytes that an edit, a sync and a pull move follow the change.
import { counter, latest, map, record, text } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../support/device.ts'
import { DirectStore, twoCopies } from '../support/direct-store.ts'

const MiB = 1024 * 1024
const ROWS = map(record({ title: latest(), count: counter() }))

test('pulls, syncs and saves of a 10 MB document move only the change', async () => {
  const { store, devices, ada, bob } = await twoCopies(ROWS, (rows) => {
    for (let i = 0; i < 10_000; i++) rows.at(`row ${i}`).title.set(String(i).padEnd(1_000, '.'))
  })
  expect(store.text('key')!.length).toBeGreaterThan(10_000_000)
  await Promise.all([ada.saved(), bob.saved()])
  const cost = async (work: () => Promise<unknown>) => {
    const counts = () => [store.bytes, devices[0]!.written + devices[1]!.written] as const
    const before = counts()
    await work()
    await Promise.all([ada.saved(), bob.saved()])
    return { sent: counts()[0] - before[0], saved: counts()[1] - before[1] }
  }
  expect(await cost(() => bob.pull())).toEqual({ sent: expect.toSatisfy((bytes) => bytes < 200), saved: 0 })
  for (const copy of [ada, bob])
    expect((await cost(async () => copy.edit((rows) => rows.at('row 7').count.add(1)))).saved).toBeLessThan(1_000)
  for (const work of [() => ada.sync(), () => bob.sync(), () => ada.pull()]) {
    // Other traffic does not make the store forget the recent changes of a large value.
    store.driven.index += 100_000
    const { sent, saved } = await cost(work)
    expect(sent).toBeLessThan(1_000)
    expect(saved).toBeLessThan(4_000)
  }
  expect((await (await devices[0]!.open()).open('key', ROWS)).view['row 7']!.count).toBe(2)
})

test('an edit visits only the records that it changes', async () => {
  let visits = 0
  const plain = counter()
  const counting: typeof plain = Object.fromEntries(
    Object.entries(plain).map(([name, member]) => [
      name,
      typeof member === 'function' ? (...args: unknown[]) => (visits++, member(...args)) : member,
    ]),
  ) as never
  const { ada, bob } = await twoCopies(map(counting), (m) => {
    for (let i = 0; i < 5_000; i++) m.at(`key ${i}`).add(1)
  })
  await Promise.all([ada.saved(), bob.saved()])
  visits = 0
  for (const copy of [ada, bob]) copy.edit((m) => m.at('key 7').add(1))
  for (const copy of [ada, bob, ada]) await copy.sync()
  await ada.saved()
  expect(visits).toBeLessThan(200)
})

test('a pull after many syncs of others reads their changes, and the saved copy stays compact', async () => {
  const { store, devices, ada, bob } = await twoCopies(ROWS, (rows) => {
    for (let i = 0; i < 1_000; i++) rows.at(`row ${i}`).title.set(String(i).padEnd(60, '.'))
  })
  for (let i = 0; i < 60; i++) {
    ada.edit((rows) => rows.at(`row ${i}`).count.add(1))
    await ada.sync()
  }
  const before = store.bytes
  bob.edit((rows) => rows.at('row 0').count.add(1))
  await bob.sync()
  expect(store.bytes - before).toBeLessThan(4_000)
  for (let round = 0; round < 12; round++) {
    bob.edit((rows) => rows.keys.slice(0, 400).forEach((key) => rows.at(key).title.set(String(round).padEnd(60, '-'))))
    await (round % 3 === 0 ? bob.saved() : bob.sync())
  }
  await bob.saved()
  expect([...devices[1]!.disk.values()].join('').length).toBeLessThan(3 * store.text('key')!.length)
  expect((await (await devices[1]!.open()).open('key', ROWS)).view).toEqual(await store.view('key'))
})

test('a value can have 16 MiB, and a larger one has the outcome tooLarge', async () => {
  const { store, ada, bob } = await twoCopies(map(text()), (m) => m.at('a').set('a'.repeat(15 * MiB)))
  expect(bob.view['a']).toHaveLength(15 * MiB)
  ada.edit((m) => m.at('b').set('b'.repeat(MiB - 100)))
  bob.edit((m) => m.at('c').set('c'.repeat(1_000)))
  expect(Object.keys(await ada.sync())).toEqual(['merged'])
  expect([await bob.sync(), bob.isEdited]).toEqual([{ tooLarge: true }, true])
  expect(() => ada.edit((m) => m.at('d').set('d'.repeat(1_000)))).toThrow(
    expect.objectContaining({ code: 'TOO_LARGE' }),
  )

  // The limit counts bytes, and each of these characters takes three.
  const wide = await (await new Device(store).open()).open('wide', text())
  wide.edit((t) => t.set('語'.repeat(6 * MiB)))
  expect(await wide.sync()).toEqual({ tooLarge: true })
})

test('a restarted workspace syncs every unsent copy, and one failure holds up no other', async () => {
  const store = new DirectStore()
  await store.kv.put('n/1', 'an ordinary value')
  const device = new Device(store)
  const before = await device.open()
  const keys = ['n/0', 'n/1', 'n/2']
  for (const key of keys) (await before.open(key, counter())).edit((n) => n.add(1))
  await before.close()
  const after = await device.open()
  await after.open('n/2', counter())
  expect(after.unsent).toEqual(keys)
  expect(await after.sync()).toEqual([
    { merged: 1 },
    { key: 'n/0', merged: 1 },
    { key: 'n/1', typeMismatch: 'an ordinary value' },
  ])
  expect(after.unsent).toEqual(['n/1'])
})

test('a workspace syncs more edited copies than one request holds', async () => {
  const workspace = await new Device(new DirectStore()).open()
  const copies = await Promise.all(Array.from({ length: 300 }, (_, i) => workspace.open(`n/${i}`, counter())))
  for (const copy of copies) copy.edit((n) => n.add(1))
  expect(await workspace.sync(copies)).toEqual(copies.map(() => ({ tooLarge: true })))
  expect(await workspace.sync()).toEqual(copies.map(() => ({ merged: 1 })))
})
