// Working copies: edited without a network, merged once, and never lost.
import { counter, latest, list, map, record, set, text } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { FakeStore } from '../support/fake-store.ts'
import { Device } from '../support/device.ts'

const TRIP = record({ title: latest(), tags: set(), cost: counter(), notes: text() })

test('two copies have the edits of both after syncing', async () => {
  const store = new FakeStore()
  const [ada, bob] = [await new Device(store).open(), await new Device(store).open()]
  const [hers, his] = [await ada.open('trip', TRIP), await bob.open('trip', TRIP)]
  hers.edit((t) => {
    t.tags.add('sea')
    t.cost.add(30)
  })
  his.edit((t) => t.cost.add(12))
  expect(hers.view.cost).toBe(30)
  expect(await hers.sync()).toMatchObject({ merged: { cost: 30, tags: ['sea'] } })
  expect(await his.sync()).toMatchObject({ merged: { cost: 42, tags: ['sea'] } })
  expect(hers.view.cost).toBe(30)
  await hers.pull()
  expect(hers.view).toEqual(his.view)
  expect(hers.isEdited).toBe(false)
})

test('a counter is merged once despite a lost answer and a dead process', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const before = await (await device.open()).open('n', counter())
  before.edit((n) => n.add(5))
  store.fault = () => 'answerLost'
  await expect(before.sync()).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  store.fault = () => undefined

  const after = await (await device.open()).open('n', counter())
  after.edit((n) => n.add(1))
  expect(await after.sync()).toEqual({ merged: 6 })
  expect(store.view('n')).toBe(6)
  expect(store.requests[0]).toEqual(store.requests[1])
})

test('edits during a sync are not lost', async () => {
  const store = new FakeStore()
  const other = await (await new Device(store).open()).open('l', list())
  other.edit((l) => l.insert('theirs'))
  await other.sync()
  const mine = await (await new Device(store).open()).open('l', list())
  mine.edit((l) => l.insert('first'))
  store.fault = () => {
    store.fault = () => undefined
    mine.edit((l) => l.insert('second'))
    return undefined
  }
  expect(await mine.sync()).toHaveProperty('merged')
  expect([...mine.view].sort()).toEqual(['first', 'second', 'theirs'])
  expect(store.view('l')).toHaveLength(2)
  await mine.sync()
  expect(store.view('l')).toEqual(mine.view)
})

test('a sync sends the ancestor if the store has forgotten it', async () => {
  const store = new FakeStore()
  const device = await new Device(store).open()
  const copy = await device.open('n', counter())
  copy.edit((n) => n.add(1))
  await copy.sync()
  store.history.clear()
  const other = await (await new Device(store).open()).open('n', counter())
  await other.pull()
  other.edit((n) => n.add(10))
  await other.sync()
  copy.edit((n) => n.add(100))
  expect(await copy.sync()).toEqual({ merged: 111 })
})

test('a sync reports both sides of conflicting texts, and continues after resolve', async () => {
  const store = new FakeStore()
  const [hers, his] = [
    await (await new Device(store).open()).open('trip', TRIP),
    await (await new Device(store).open()).open('trip', TRIP),
  ]
  hers.edit((t) => t.notes.set('Bring a tent.\n'))
  await hers.sync()
  await his.pull()
  hers.edit((t) => t.notes.set('Bring a boat.\n'))
  his.edit((t) => {
    t.notes.set('Bring a map.\n')
    t.cost.add(3)
  })
  await hers.sync()
  const outcome = await his.sync()
  expect(outcome.conflict).toMatchObject([
    { path: ['notes'], base: 'Bring a tent.\n', mine: 'Bring a map.\n', theirs: 'Bring a boat.\n' },
  ])
  expect(his.view).toMatchObject({ notes: 'Bring a map.\n', cost: 3 })
  his.resolve((t) => t.notes.set('Bring a boat and a map.\n'))
  expect(await his.sync()).toMatchObject({ merged: { notes: 'Bring a boat and a map.\n', cost: 3 } })
})

test('an edit that a rule refuses stays in the copy, with the reason', async () => {
  const store = new FakeStore()
  store.rules.set('budget', (spent) => ((spent as number) > 100 ? 'over budget' : undefined))
  const copy = await (await new Device(store).open()).open('spent', counter(), { accept: 'budget' })
  copy.edit((n) => n.add(120))
  expect(await copy.sync()).toEqual({ refused: 'over budget' })
  expect(copy.view).toBe(120)
  copy.edit((n) => n.add(-30))
  expect(await copy.sync()).toEqual({ merged: 90 })
})

test('an edit of a deleted key stays until it is resolved or discarded', async () => {
  const store = new FakeStore()
  const workspace = await new Device(store).open()
  const [a, b] = [await workspace.open('a', counter()), await workspace.open('b', counter())]
  for (const copy of [a, b]) {
    copy.edit((n) => n.add(1))
    await copy.sync()
    store.delete(copy.key)
    copy.edit((n) => n.add(1))
    expect(await copy.sync()).toEqual({ deleted: true })
  }
  a.resolve()
  expect(await a.sync()).toEqual({ merged: 2 })
  b.discard()
  expect(b.view).toBe(0)
  expect(store.view('b')).toBeUndefined()
})

test('undo takes back an unsent edit', async () => {
  const store = new FakeStore()
  const copy = await (await new Device(store).open()).open('n', counter())
  copy.edit((n) => n.add(1))
  await copy.sync()
  copy.edit((n) => n.add(10))
  copy.edit((n) => n.add(100))
  expect([copy.undo(), copy.view]).toEqual([true, 11])
  expect([copy.undo(), copy.view]).toEqual([true, 1])
  expect(copy.undo()).toBe(false)
})

test('a sync of several copies merges none if one is refused', async () => {
  const store = new FakeStore()
  store.rules.set('never', () => 'no')
  const workspace = await new Device(store).open()
  const [a, b] = [await workspace.open('a', counter()), await workspace.open('b', counter(), { accept: 'never' })]
  for (const copy of [a, b]) copy.edit((n) => n.add(1))
  expect(await workspace.sync([a, b])).toEqual([{ held: true }, { refused: 'no' }])
  expect(store.values.size).toBe(0)
  b.undo()
  expect(await workspace.sync([a, b])).toEqual([{ merged: 1 }, { merged: 0 }])
})

test('an edit that is undone while another copy is pulled is not sent', async () => {
  const store = new FakeStore()
  const workspace = await new Device(store).open()
  const [a, b] = [await workspace.open('a', counter()), await workspace.open('b', counter())]
  a.edit((n) => n.add(1))
  store.fault = () => void a.undo()
  expect(await workspace.sync([a, b, a])).toEqual([{ merged: 0 }, { merged: 0 }, { merged: 0 }])
  expect(store.requests).toEqual([])
})

test('discard keeps what a later merge has merged', async () => {
  const store = new FakeStore()
  const [mine, theirs] = [
    await (await new Device(store).open()).open('t', text()),
    await (await new Device(store).open()).open('t', text()),
  ]
  theirs.edit((t) => t.set('one\n'))
  await theirs.sync()
  mine.edit((t) => t.set('two\n'))
  expect(await mine.sync()).toHaveProperty('conflict')
  mine.undo()
  await mine.pull()
  mine.edit((t) => t.set('one\ntwo\n'))
  await mine.sync()
  mine.edit((t) => t.set('three\n'))
  mine.discard()
  expect(mine.view).toBe('one\ntwo\n')
})

test('an edit at any moment of a save is saved too', async () => {
  for (let steps = 0; steps < 30; steps++) {
    const device = new Device(new FakeStore())
    const copy = await (await device.open()).open('n', counter())
    copy.edit((n) => n.add(1))
    for (let i = 0; i < steps; i++) await undefined
    copy.edit((n) => n.add(1))
    await new Promise((resolve) => setImmediate(resolve))
    expect((await (await device.open()).open('n', counter())).view).toBe(2)
  }
})

test('a request that the store may have forgotten is unknown and is not resent', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const before = await (await device.open()).open('n', counter())
  before.edit((n) => n.add(5))
  store.fault = () => 'answerLost'
  await expect(before.sync()).rejects.toThrow()
  store.fault = () => undefined
  store.forget()
  device.wallMs += 23 * 3_600_000

  const copy = await (await device.open()).open('n', counter())
  expect(await copy.sync()).toEqual({ unknown: true })
  expect(await copy.sync()).toEqual({ unknown: true })
  expect(store.requests).toHaveLength(1)
  await copy.settle('merged')
  copy.edit((n) => n.add(1))
  expect(await copy.sync()).toEqual({ merged: 6 })
})

test('a sync is unknown after the clock was set back', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const before = await (await device.open()).open('n', counter())
  before.edit((n) => n.add(5))
  store.fault = () => 'lost'
  await expect(before.sync()).rejects.toThrow()
  store.fault = () => undefined
  device.wallMs -= 1
  const copy = await (await device.open()).open('n', counter())
  expect(await copy.sync()).toEqual({ unknown: true })
  await copy.settle('lost')
  expect(await copy.sync()).toEqual({ merged: 5 })
})

test('a forgotten request is sent again if nobody has changed its key', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const before = await (await device.open()).open('n', counter())
  before.edit((n) => n.add(5))
  await before.sync()
  before.edit((n) => n.add(1))
  store.fault = () => 'lost'
  await expect(before.sync()).rejects.toThrow()
  store.fault = () => undefined
  device.wallMs += 23 * 3_600_000
  const copy = await (await device.open()).open('n', counter())
  expect(await copy.sync()).toEqual({ merged: 6 })
})

test('live yields the changes of others with the local edits on top', async () => {
  const store = new FakeStore()
  const [mine, other] = [
    await (await new Device(store).open()).open('m', map(counter())),
    await (await new Device(store).open()).open('m', map(counter())),
  ]
  mine.edit((m) => m.at('mine').add(1))
  const end = new AbortController()
  const views = mine.live({ signal: end.signal })
  expect((await views.next()).value).toEqual({ mine: 1 })
  const next = views.next()
  other.edit((m) => m.at('theirs').add(1))
  await other.sync()
  expect((await next).value).toEqual({ mine: 1, theirs: 1 })
  expect(store.view('m')).toEqual({ theirs: 1 })
  end.abort()
  expect((await views.next()).done).toBe(true)
})

test('opening a copy with another type is refused by name', async () => {
  const device = new Device(new FakeStore())
  const workspace = await device.open()
  const copy = await workspace.open('trip', counter())
  copy.edit((n) => n.add(1))
  await copy.saved()
  await expect((await device.open()).open('trip', set())).rejects.toThrow(/trip is kept as counter/)
})

test('a closed workspace refuses edits', async () => {
  const workspace = await new Device(new FakeStore()).open()
  const copy = await workspace.open('n', counter())
  copy.edit((n) => n.add(1))
  await workspace.close()
  expect(() => copy.edit((n) => n.add(1))).toThrow('closed')
  expect(copy.view).toBe(1)
  await expect(copy.sync()).rejects.toMatchObject({ code: 'CLOSED' })
  await expect(workspace.open('m', counter())).rejects.toMatchObject({ code: 'CLOSED' })
})
