// A connection that is closed gives everything back: its holders are told first, then the store.
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import { World } from '../support/memory-clerk.ts'

const failed = <T>(promise: Promise<T>): Promise<unknown> =>
  promise.then(
    () => undefined,
    (error: unknown) => error,
  )
const connect = (world: World): Db => new Db(world.client(), world.ports)

test('closing a connection aborts its signals and releases all that it holds at once', async () => {
  const world = new World(1)
  const [leaving, next] = [connect(world), connect(world)]
  const lock = await world.run(leaving.lock('nightly', { ttl: '1h' }))
  const leader = await world.run(leaving.elect('scheduler', { ttl: '1h' }))
  const cache = leaving.cached({ lease: '60s' })
  await world.run(cache.get('k'))
  const waiting = Promise.all([next.lock('nightly'), next.elect('scheduler')])
  await world.pass(500)
  const closing = leaving.close()
  expect([lock.signal.aborted, leader.signal.aborted]).toEqual([true, true])
  expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
  await world.run(closing)
  const begun = world.now
  const [nextLock] = await world.run(waiting)
  await world.run(next.kv.put('k', 'v'))
  expect(world.now - begun).toBeLessThan(1_000)
  // Nobody has said that the work under it is done.
  expect(nextLock.taken).toBe('expired')
})

test('closing ends the waiters with an error that names the lock, and removes them from the queue', async () => {
  const world = new World(2)
  const holder = await world.run(connect(world).lock('l', { ttl: '1h' }))
  const leaving = connect(world)
  const waiting = [failed(leaving.lock('l')), failed(leaving.elect('l', { wait: '1h' }))]
  await world.pass(500)
  const begun = world.now
  await world.run(leaving.close())
  expect(world.now - begun).toBeLessThan(1_000)
  for (const error of await world.run(Promise.all(waiting))) {
    expect(error).toMatchObject({ code: 'CLOSED' })
    expect(String(error)).toContain('lock "l": the connection was closed')
  }
  await world.run(holder.release())
  expect(world.driven.machine.counts).toMatchObject({ locks: 0, sessions: 0 })
})

test('closing during a call leaves nothing of the call behind', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed)
    const leaving = connect(world)
    const held = await world.run(leaving.lock('released', { ttl: '1h' }))
    const asked = [failed(leaving.lock('asked', { ttl: '1h' })), failed(leaving.session({ ttl: '1h' }))]
    const calls = [...asked, failed(held.release())]
    await world.pass(world.random() * 40)
    await world.run(leaving.close())
    await world.run(Promise.all(calls))
    const next = connect(world)
    expect(await world.run(next.lock('asked', { wait: 0 }))).toMatchObject({ valid: true })
    expect(await world.run(next.lock('released', { wait: 0 }))).toMatchObject({ valid: true, taken: 'free' })
    expect(world.driven.machine.counts.sessions).toBe(0)
  }
})

// A handler of a signal closes it, and so does the end of the block.
test('a second close during a lock request also waits for the cleanup', async () => {
  const world = new World(3)
  const leaving = connect(world)
  const asked = failed(leaving.lock('l', { ttl: '1h' }))
  await world.run(Promise.all([asked, leaving.close(), leaving.close()]))
  expect(await world.run(connect(world).lock('l', { wait: 0 }))).toMatchObject({ valid: true })
})

test('closing again because a lock has ended does not make others wait', async () => {
  const world = new World(4)
  const leaving = connect(world)
  const lock = await world.run(leaving.lock('l', { ttl: '1h' }))
  const closed: Promise<void>[] = []
  lock.signal.addEventListener('abort', () => closed.push(leaving.close()))
  closed.push(leaving.close())
  await world.run(Promise.all(closed))
  expect(await world.run(connect(world).lock('l', { wait: 0 }))).toMatchObject({ valid: true })
})

test.each(['free', 'granted', 'left'])('no work begins under a lock that arrives during close: %s', async (how) => {
  const world = new World(5)
  const clerk = world.client()
  const [leaving, other] = [new Db(clerk, world.ports), connect(world)]
  const before = how === 'free' ? undefined : await world.run(other.lock('l', { ttl: '1h' }))
  const takeOver = how === 'left' ? { token: await world.run(before!.detach()) } : {}
  const work = failed(leaving.withLock('l', { ttl: '1h', ...takeOver }, () => undefined))
  if (how === 'granted') {
    await world.pass(500)
    void before!.release()
  }
  clerk.onSubmit = () => void leaving.close()
  expect(await world.run(work)).toMatchObject({ code: 'CLOSED' })
  await world.pass(1_000)
  expect(await world.run(other.lock('l', { wait: 0 }))).toMatchObject({ taken: how === 'left' ? 'expired' : 'free' })
})

test('closing while a lock is handed over returns no token', async () => {
  const world = new World(6)
  const clerk = world.client()
  clerk.delayMs = 0
  const leaving = new Db(clerk, world.ports)
  const lock = await world.run(leaving.lock('l', { ttl: '1h' }))
  const [error] = await world.run(Promise.all([failed(lock.detach()), leaving.close()]))
  expect(error).toMatchObject({ code: 'LOCK_LOST' })
})

test.each(['connection', 'cache'])('closing the %s while a holder is being opened leaves no holder', async (what) => {
  const world = new World(7)
  const leaving = connect(world)
  const cache = leaving.cached({ lease: '60s' })
  void failed(cache.get('k'))
  await world.run((what === 'cache' ? cache : leaving).close())
  await world.pass(1_000)
  // Nothing is left that would end by its time.
  expect(world.driven.machine.dueAt).toBe(Infinity)
})

test('a session and a cache that are requested during close do not remain', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed)
    const leaving = connect(world)
    await world.run(leaving.lock('l'))
    const closing = leaving.close()
    const session = failed(leaving.session({ ttl: '1h' }))
    void failed(leaving.cached({ lease: '60s' }).get('k'))
    await world.run(closing)
    expect(await world.run(session)).toMatchObject({ code: 'CLOSED' })
    await world.pass(1_000)
    expect(world.driven.machine.dueAt).toBe(Infinity)
  }
})

test('a lock that a signal listener releases during close tells the next holder of the interruption', async () => {
  const world = new World(8)
  const clerk = world.client()
  clerk.delayMs = 0
  const leaving = new Db(clerk, world.ports)
  const lock = await world.run(leaving.lock('l'))
  lock.signal.addEventListener('abort', () => void lock.release())
  await world.run(leaving.close())
  expect(await world.run(connect(world).lock('l', { wait: 0 }))).toMatchObject({ taken: 'expired' })
})
