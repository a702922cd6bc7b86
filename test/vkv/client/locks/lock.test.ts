// Lock clients over a machine in memory: exclusion, the signal's promise, queues, fences.
import { expect, test } from 'vitest'
import { CompactedError, CoppiceError } from '@coppice/protocol'
import { Db, type HeldLock } from '@coppice/vkv/core'
import {
  acquireLock,
  CHANGE_LOCK_HELD,
  CHANGE_LOCK_LEFT,
  CHANGE_LOCK_QUEUED,
  GRANT_MS,
  STREAM_LOCKS,
  withLock,
} from '@coppice/vkv/internal'
import { OP_KEEP_ALIVE } from '../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { type MemoryClerk, World } from '../../support/memory-clerk.ts'

const failed = <T>(promise: Promise<T>) =>
  promise.then(
    () => undefined,
    (error: unknown) => error,
  )

test('a lock that another client holds is busy after the wait', async () => {
  const world = new World(1)
  const held = await world.run(acquireLock(world.client(), world.ports, 'l'))
  const second = world.client()
  expect(await world.run(failed(acquireLock(second, world.ports, 'l', { wait: 0 })))).toMatchObject({
    code: 'LOCK_BUSY',
  })
  expect(await world.run(failed(acquireLock(second, world.ports, 'l', { wait: '2s' })))).toMatchObject({
    code: 'LOCK_BUSY',
    outcome: 'not-applied',
  })
  await world.run(held.release())
  const next = await world.run(acquireLock(second, world.ports, 'l', { wait: 0 }))
  expect(next.token).toBeGreaterThan(held.token)
})

test('a renewed lock is held for longer than its TTL', async () => {
  const world = new World(2)
  const held = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1s' }))
  await world.pass(20_000)
  expect(held.valid).toBe(true)
  const other = await world.run(failed(acquireLock(world.client(), world.ports, 'l', { wait: 0 })))
  expect(other).toMatchObject({ code: 'LOCK_BUSY' })
})

test('a waiter gets the expired lock of a dead holder without polling', async () => {
  const world = new World(3)
  const dying = world.client()
  const held = await world.run(acquireLock(dying, world.ports, 'l', { ttl: '3s' }))
  dying.crash()
  const waiter = world.client()
  const next = await world.run(acquireLock(waiter, world.ports, 'l'))
  expect(next.taken).toBe('expired')
  expect(next.token).toBeGreaterThan(held.token)
  // It asks, opens a session, takes a place, and confirms what it was given.
  expect(waiter.submitted).toBe(4)
})

test('waiters get a lock in order, and share one keep-alive', async () => {
  const world = new World(11)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const clerk = world.client()
  const order: number[] = []
  const waiters: Promise<void>[] = []
  for (let i = 0; i < 50; i++) {
    waiters.push(
      acquireLock(clerk, world.ports, 'l', { timeout: '1h' }).then(async (lock) => {
        order.push(i)
        await lock.release()
      }),
    )
    await world.pass(100)
  }
  await world.pass(1_000)
  expect(clerk.watches).toBe(50)
  const before = clerk.submitted
  await world.pass(60_000)
  // Three keep-alives in its ttl of ten seconds.
  expect(clerk.submitted - before).toBeLessThanOrEqual(20)
  await world.run(holder.release())
  await world.run(Promise.all(waiters))
  expect(order).toEqual([...order].sort((x, y) => x - y))
  expect(clerk.watches).toBe(0)
  // The session goes some time after the last waiter.
  await world.pass(20_000)
  expect(world.driven.machine.counts).toMatchObject({ locks: 0, sessions: 0 })
})

test('a lock that was granted to a dead waiter soon passes to the next', async () => {
  const world = new World(12)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const dying = world.client()
  void acquireLock(dying, world.ports, 'l', { timeout: '1h' }).catch(() => undefined)
  await world.pass(500)
  const next = acquireLock(world.client(), world.ports, 'l', { timeout: '1h' })
  await world.pass(500)
  dying.crash()
  await world.run(holder.release())
  const from = world.now
  const lock = await world.run(next)
  expect(lock.taken).toBe('free')
  expect(world.now - from).toBeLessThan(GRANT_MS + 200)
})

test('a waiter whose watch ends asks again and keeps its place', async () => {
  const world = new World(13)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const clerk = world.client()
  const first = acquireLock(clerk, world.ports, 'l', { timeout: '1h' })
  await world.pass(500)
  const second = acquireLock(world.client(), world.ports, 'l', { timeout: '1h' })
  await world.pass(500)
  clerk.endWatches(new CompactedError(1, 5))
  await world.pass(500)
  expect(clerk.watches).toBe(1)
  await world.run(holder.release())
  const [one, two] = await world.run(Promise.all([first.then((l) => l.release().then(() => l)), second]))
  expect(one.token).toBeLessThan(two.token)
})

test('a waiter that loses its session joins the queue again', async () => {
  const world = new World(14)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const clerk = world.client()
  const waiting = acquireLock(clerk, world.ports, 'l', { timeout: '1h' })
  await world.pass(500)
  // Nothing arrives for longer than the session lasts.
  clerk.delayMs = 30_000
  await world.pass(40_000)
  clerk.delayMs = 20
  await world.pass(60_000)
  await world.run(holder.release())
  expect((await world.run(waiting)).valid).toBe(true)
})

// A waiter's client gives its session up before the store does: in between both the old place and
// the new one could stand in the queue.
test('a waiter that gives up its session removes its old place before it takes a new one', async () => {
  const world = new World(21)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const clerk = world.client()
  const waiting = acquireLock(clerk, world.ports, 'l', { timeout: '1h' })
  await world.pass(500)
  const lost = new CoppiceError('lost', { code: 'UNAVAILABLE', outcome: 'not-applied', retryable: true })
  clerk.onSubmit = (operation) => (operation[0] === OP_KEEP_ALIVE ? lost : undefined)
  await world.pass(12_000)
  clerk.onSubmit = undefined
  const places = world.driven.past.filter(({ stream }) => stream === STREAM_LOCKS).map(({ kind }) => kind)
  expect(places).toEqual([CHANGE_LOCK_HELD, CHANGE_LOCK_QUEUED, CHANGE_LOCK_LEFT, CHANGE_LOCK_QUEUED])
  await world.run(holder.release())
  const held = await world.run(waiting)
  expect(held.valid).toBe(true)
  // Nothing of the first place is left that the lock would be given to.
  await world.run(held.release())
  expect((await world.run(acquireLock(world.client(), world.ports, 'l', { wait: 0 }))).valid).toBe(true)
})

test('closing a waiting client removes its place and its session', async () => {
  const world = new World(15)
  const holder = await world.run(acquireLock(world.client(), world.ports, 'l', { ttl: '1h' }))
  const db = new Db(world.client(), world.ports)
  const abort = new AbortController()
  const waiting = failed(db.lock('l', { timeout: '1h', signal: abort.signal }))
  await world.pass(500)
  abort.abort()
  await world.run(waiting)
  await world.run(db.close())
  await world.run(holder.release())
  expect(world.driven.machine.counts).toMatchObject({ locks: 0, sessions: 0 })
})

test('two of many contenders never both believe that they hold the lock', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed)
    const holders = new Set<HeldLock>()
    const tokens: number[] = []
    const contender = async () => {
      for (let i = 0; i < 3; i++) {
        const clerk = world.client()
        const lock = await acquireLock(clerk, world.ports, 'l', { ttl: 300 })
        for (const other of holders) expect(other.valid).toBe(false)
        holders.add(lock)
        tokens.push(lock.token)
        // Some die, some are cut off for a while, some release.
        const draw = world.random()
        if (draw < 0.3) clerk.crash()
        else if (draw < 0.6) clerk.delayMs = 2_000
        await new Promise<void>((resolve) => void world.after(world.random() * 500, resolve))
        if (draw >= 0.3) await failed(lock.release({ timeout: '1s' }))
      }
    }
    await world.run(Promise.all([contender(), contender(), contender(), contender()]))
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b))
  }
})

test('a lost lock aborts its signal, and its writes are fenced', async () => {
  const world = new World(4)
  const cut = world.client()
  const held = await world.run(acquireLock(cut, world.ports, 'l', { ttl: '1s' }))
  const aborted = new Promise<void>((resolve) => held.signal.addEventListener('abort', resolve))
  const other = acquireLock(world.client(), world.ports, 'l').then((lock) => {
    expect(held.signal.aborted).toBe(true)
    return lock
  })
  // Its renewals arrive too late, each of them.
  cut.onSubmit = undefined
  cut.delayMs = 60_000
  await world.run(aborted)
  expect(held.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
  const next = await world.run(other)
  cut.delayMs = 5
  expect(await world.run(failed(held.kv.put('k', 'stale')))).toMatchObject({ code: 'FENCED', outcome: 'not-applied' })
  expect(await world.run(next.kv.put('k', 'fresh'))).toMatchObject({ value: 'fresh' })
  // A stale holder's release does not take the lock from the new one.
  await world.run(held.release())
  expect(await world.run(next.kv.put('k', 'still mine'))).toMatchObject({ value: 'still mine' })
})

test('an aborted waiter leaves nothing behind', async () => {
  const world = new World(5)
  const held = await world.run(acquireLock(world.client(), world.ports, 'l'))
  const abort = new AbortController()
  const waiting = failed(acquireLock(world.client(), world.ports, 'l', { signal: abort.signal }))
  await world.pass(200)
  abort.abort(new Error('enough'))
  expect(await world.run(waiting)).toMatchObject({ name: 'AbortError', code: 'ABORTED' })
  await world.run(held.release())
  await world.pass(100)
  expect(world.driven.machine.counts.locks).toBe(0)
})

test('withLock releases the lock and rethrows when its function throws', async () => {
  const world = new World(6)
  const clerk: MemoryClerk = world.client()
  const work = withLock(clerk, world.ports, 'l', {}, () => {
    throw new Error('no')
  })
  expect(String(await world.run(failed(work)))).toBe('Error: no')
  expect(world.driven.machine.counts.locks).toBe(0)
})

type Work = (lock: HeldLock) => Promise<string>
const SCOPES: [string, (db: Db, work: Work) => Promise<string>][] = [
  ['withLock', (db, work) => db.withLock('l', work)],
  ['withLocks', (db, work) => db.withLocks(['k', 'l'], ({ locks }) => work(locks[1]!))],
  ['withPermit', (db, work) => db.semaphore('s', { limit: 1 }).withPermit(work)],
]

test.each(SCOPES)('%s fails if the lock is lost before its function returns', async (_, scope) => {
  const world = new World(6)
  world.driven.machine.use('vkv/12')
  const clerk = world.client()
  const [db, operator] = [new Db(clerk, world.ports), new Db(world.client(), world.ports)]
  const losses: ((lock: HeldLock) => Promise<unknown>)[] = [
    // The holder has had no renewal that would tell it of this loss.
    (lock) => operator.releaseLock(lock.name),
    (lock) => {
      clerk.submit = () => new Promise(() => undefined)
      return new Promise((resolve) => lock.onState(resolve))
    },
  ]
  for (const lose of losses) {
    const call = scope(db, (lock) => lose(lock).then(() => 'done'))
    expect(await world.run(failed(call))).toMatchObject({ code: 'LOCK_LOST', outcome: 'unknown' })
  }
})

test.each(SCOPES)('%s succeeds if its function gives the lock up, or if only the release is late', async (_, scope) => {
  const world = new World(6)
  world.driven.machine.use('vkv/12')
  const clerk = world.client()
  const db = new Db(clerk, world.ports)
  const submit = clerk.submit.bind(clerk)
  const endings: ((lock: HeldLock) => unknown)[] = [
    (lock) => lock.release(),
    (lock) => void lock.release(),
    (lock) => lock.abandon(),
    () => {
      clerk.submit = (...request) =>
        new Promise<void>((resolve) => clerk.clock.after(15_000, resolve)).then(() => submit(...request))
    },
  ]
  for (const end of endings) expect(await world.run(scope(db, async (lock) => (await end(lock), 'done')))).toBe('done')
})

test.each([
  [{ ttl: 'ten' }, /ttl: "ten" is not a valid duration/],
  [{ ttl: '10ms' }, /ttl of 10 ms/],
  [{ ttl: 10 }, /ttl of 10 ms/],
  [{ wait: -1 }, /wait: -1 is not a valid duration/],
])('the lock options %j are refused', async (options, message) => {
  const world = new World(7)
  const error = await failed(acquireLock(world.client(), world.ports, 'l', options))
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(String(error)).toMatch(message)
})

// As after a failover.
test('a lock whose reply is late is renewed in time', async () => {
  const world = new World(1)
  const clerk = world.client()
  const submit = clerk.submit.bind(clerk)
  clerk.submit = async (operation, options) => {
    clerk.submit = submit
    await new Promise<void>((resolve) => world.after(1_200, resolve))
    return submit(operation, options)
  }
  const lock = await world.run(acquireLock(clerk, world.ports, 'l', { ttl: '3s' }))
  await world.pass(10_000)
  expect(lock.valid).toBe(true)
})

test('releasing a lost lock that the store still has shows it as expired to the next holder', async () => {
  const world = new World(1)
  const clerk = world.client()
  const lock = await world.run(acquireLock(clerk, world.ports, 'l', { ttl: '3s' }))
  // Renewals arrive, their answers do not.
  clerk.onSubmit = () => new CoppiceError('no answer', { code: 'TIMEOUT', outcome: 'unknown' })
  await world.pass(3_000)
  expect(lock.valid).toBe(false)
  clerk.onSubmit = undefined
  await world.run(lock.release())
  expect(await world.run(acquireLock(world.client(), world.ports, 'l', { wait: 0 }))).toMatchObject({
    taken: 'expired',
  })
})

test('a call that finds the lock busy just as the waiting session opens queues behind the earlier call', async () => {
  for (let microtasks = 0; microtasks < 20; microtasks++) {
    const world = new World(1)
    const held = await world.run(acquireLock(world.client(), world.ports, 'l'))
    const clerk = world.client()
    const submit = clerk.submit.bind(clerk)
    let onOpened!: () => void
    const opened = new Promise<void>((resolve) => (onOpened = resolve))
    let requests = 0
    // The requests are the first attempts of both calls, and then the opening of the session.
    clerk.submit = async (operation, options) => {
      const request = ++requests
      const reply = await submit(operation, { ...options, ordered: true })
      if (request === 3) onOpened()
      if (request !== 2) return reply
      await opened
      for (let i = 0; i < microtasks; i++) await Promise.resolve()
      return reply
    }
    const served: string[] = []
    const calls = ['first', 'second'].map((name) =>
      withLock(clerk, world.ports, 'l', { wait: '1m' }, () => void served.push(name)),
    )
    await world.pass(1_000)
    await world.run(Promise.all([held.release(), ...calls]))
    expect(served, `after ${microtasks} microtasks`).toEqual(['first', 'second'])
  }
})
