// `live` reports every change of a copy, whatever has caused it.
import { getEventListeners } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Copy, counter, type MergeStore, text, Workspace } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../../support/device.ts'
import { FakeStore } from '../../support/fake-store.ts'

const never = () => new Promise<never>(() => undefined)

async function twoCounters() {
  const store = new FakeStore()
  const workspace = await new Device(store).open({ onConflict: () => undefined })
  const [ada, bob] = [await workspace.open('n', counter()), await (await new Device(store).open()).open('n', counter())]
  return { store, workspace, ada, bob }
}

test.each(['sync', 'pull'] as const)(
  'live reports a change that %s fetched while the consumer was busy',
  async (call) => {
    const { ada, bob } = await twoCounters()
    const views = ada.live()
    await views.next()
    for (const total of [1, 2, 3]) {
      bob.edit((n) => n.add(1))
      await bob.sync()
      if (total > 1) await ada[call]()
      expect((await views.next()).value).toBe(total)
    }
    await views.return()
  },
)

test('live reports edits, undo, discard and transactions while the store is unreachable', async () => {
  const workspace = await Workspace.open(never, new Device(new FakeStore()).ports(), { onConflict: () => undefined })
  const copy = await workspace.open('n', counter())
  const views = copy.live()
  const seen = [(await views.next()).value]
  for (const change of [
    () => copy.edit((n) => n.add(1)),
    () => copy.edit((n) => n.add(2)),
    () => copy.undo(),
    () => copy.discard(),
    () => workspace.txn((t) => t.edit(copy, (n) => n.add(7))),
  ]) {
    const next = views.next()
    await nextTurn()
    await change()
    seen.push((await next).value)
  }
  expect(seen).toEqual([0, 1, 3, 1, 0, 7])
  await views.return()
  await workspace.close()
})

test('live reports the view that resolve produces', async () => {
  const store = new FakeStore()
  const open = async () => (await new Device(store).open()).open('t', text())
  const [ada, bob] = [await open(), await open()]
  ada.edit((t) => t.set('mine'))
  bob.edit((t) => t.set('theirs'))
  await bob.sync()
  const views = ada.live()
  expect([(await views.next()).value, await ada.sync()]).toMatchObject(['mine', { conflict: [{}] }])
  const next = views.next()
  await nextTurn()
  ada.resolve()
  expect((await next).value).toBe('theirs')
  await views.return()
})

test('each of several consumers gets the newest view once, and a sync that changes nothing yields nothing', async () => {
  const { ada } = await twoCounters()
  const end = new AbortController()
  const consumers = [ada.live({ signal: end.signal }), ada.live({ signal: end.signal })]
  for (const views of consumers) await views.next()
  for (let i = 0; i < 1_000; i++) ada.edit((n) => n.add(1))
  for (const views of consumers) expect((await views.next()).value).toBe(1_000)
  const rest = consumers.map((views) => views.next())
  await ada.sync()
  await nextTurn()
  end.abort()
  expect(await Promise.all(rest)).toMatchObject([{ done: true }, { done: true }])
})

test.each(['an edit', 'a pull'])('leaving the loop after %s closes the watch', async (cause) => {
  const { store, bob } = await twoCounters()
  let watches = 0
  const watch: MergeStore['kv']['bytes']['watch'] = async function* (key, options) {
    watches++
    try {
      yield* store.kv.bytes.watch(key, options)
    } finally {
      watches--
    }
  }
  const ada = await (await new Device({ kv: { ...store.kv, bytes: { watch } } }).open()).open('n', counter())
  const views = ada.live()
  await views.next()
  const next = views.next()
  await nextTurn()
  expect(watches).toBe(1)
  ;(cause === 'an edit' ? ada : bob).edit((n) => n.add(1))
  await bob.sync()
  await next
  await nextTurn()
  await views.return()
  await nextTurn()
  expect(watches).toBe(0)
})

test('a signal ends many live loops that are still connecting, and they share one listener', async () => {
  const workspace = await Workspace.open(never, new Device(new FakeStore()).ports())
  const end = new AbortController()
  const consume = async (copy: Copy) => {
    for await (const view of copy.live({ signal: end.signal })) expect(view).toBe(0)
  }
  const loops = Array.from({ length: 50 }, async (_, i) => consume(await workspace.open(`n${i}`, counter())))
  await nextTurn()
  expect(getEventListeners(end.signal, 'abort')).toHaveLength(1)
  end.abort()
  await Promise.all(loops)
  expect(getEventListeners(end.signal, 'abort')).toHaveLength(0)
})

test.each(['connected', 'connecting'])('closing a workspace that is %s ends its live loops', async (phase) => {
  const store = new FakeStore()
  const workspace = await Workspace.open(phase === 'connected' ? store : never, new Device(store).ports())
  const copy = await workspace.open('n', counter())
  const [waiting, busy, late] = [copy.live(), copy.live(), copy.live()]
  for (const views of [waiting, busy]) await views.next()
  const next = waiting.next()
  await nextTurn()
  await workspace.close()
  expect((await late.next()).value).toBe(0)
  const ends = Promise.all([next, busy.next(), late.next()])
  expect(await Promise.race([ends, nextTurn('still waiting')])).toMatchObject([
    { done: true },
    { done: true },
    { done: true },
  ])
})
