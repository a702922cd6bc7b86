// `db.drain()` ends what would run forever, lets running work finish, and then closes the connection.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { command, defineMachine } from '@coppice/machine'
import { expect, test, vi } from 'vitest'
import { latch, start, untilWaiters } from '../../embedded/support/start.ts'

const CLOSED = { code: 'CLOSED', outcome: 'not-applied' }
const HOUR = { ttl: '1h' }

test('running work finishes and releases its locks, while whatever is endless ends', async () => {
  const { db, other } = await start()
  const [gate, begun] = [latch(), [latch(), latch(), latch()]]
  const work = (i: number) => async (held: { kv: typeof db.kv; signal: AbortSignal }) => {
    begun[i]!.open()
    await gate.opened
    held.signal.throwIfAborted()
    await held.kv.put(`done/${i}`, 'v')
  }
  const semaphore = db.semaphore('permits', { limit: 1 })
  const running = [
    db.withLock('a', HOUR, work(0)),
    db.withLocks(['b', 'c'], HOUR, work(1)),
    semaphore.withPermit(work(2), HOUR),
  ]
  await db.kv.register('service', 'up', HOUR)
  await db.kv.put('bound', 'v', { session: await db.session(HOUR) })
  await Promise.all(begun.map(({ opened }) => opened))
  const waiter = expect(db.lock('a', { wait: Infinity })).rejects.toMatchObject(CLOSED)
  await untilWaiters(other, 'a', 1)

  const drained = db.drain()
  for (const call of [db.elect('z'), db.kv.register('z', '')]) await expect(call).rejects.toMatchObject(CLOSED)
  for (const loop of [db.kv.watch('z'), db.observe('z'), db.campaign('z')]) expect((await loop.next()).done).toBe(true)
  await expect.poll(() => other.kv.get('service')).toBeUndefined()
  // This outlasts the time that a drain gives to other holders.
  await sleep(1_200)
  expect([db.state, await db.kv.get('bound')]).toEqual(['draining', 'v'])

  gate.open()
  await Promise.all([...running, waiter, drained, db.drain(), db[Symbol.asyncDispose]()])
  expect([db.state, await other.kv.count({ prefix: 'done/' }), await other.kv.get('bound')]).toEqual([
    'closed',
    3,
    undefined,
  ])
  for (const name of 'abc') expect((await other.lock(name, { wait: 0 })).taken).toBe('free')
})

test('calls that began just before the drain get their free locks', async () => {
  const { db, other } = await start()
  await Promise.all([
    db.withLock('a', ({ kv }) => kv.increment('done')),
    db.withLocks(['b', 'c'], ({ kv }) => kv.increment('done')),
    db.drain(),
  ])
  expect(await other.kv.get('done')).toBe('2')
})

test('work that the drain waits for gets free and busy locks, permits and sessions', async () => {
  const { db, other } = await start()
  const [busy, gate] = [await other.lock('busy'), latch()]
  const steps = async () => {
    await gate.opened
    await db.withLocks(['a', 'b'], () => db.withLock('busy', { wait: Infinity }, ({ kv }) => kv.increment('steps')))
    await db.semaphore('permits', { limit: 1 }).withPermit(({ kv }) => kv.increment('steps'))
    await db.kv.put('bound', 'v', { session: await db.session() })
  }
  const [work, drained] = [db.waitUntil(steps()), db.drain()]
  gate.open()
  await untilWaiters(other, 'busy', 1)
  await Promise.all([busy.release(), work, drained])
  expect([db.state, await other.kv.get('steps')]).toEqual(['closed', '2'])
})

test('a drain ends although new work keeps arriving, and cuts off none that it has admitted', async () => {
  const { db, other } = await start()
  const busy = latch()
  const order = async () => {
    if ((await db.kv.increment('begun')).value === 8) busy.open()
    await sleep(30)
    await db.withLock('stock', ({ kv }) => kv.increment('ended'))
  }
  const callers = ['a', 'b', 'c', 'd'].map(async (name) => {
    for (;;) await db.withLock(name, order)
  })
  const ends = callers.map((caller) => expect(caller).rejects.toMatchObject(CLOSED))
  await busy.opened
  await Promise.all([db.drain(), ...ends])
  expect(await other.kv.get('ended')).toBe(await other.kv.get('begun'))
})

test('waitUntil causes no unhandled rejection, and logs an error for which nothing awaits its result', async () => {
  const { db } = await start()
  const warn = vi.spyOn(db.clerk.diagnostics!, 'warn').mockImplementation(() => undefined)
  await expect(db.waitUntil(Promise.reject(new Error('awaited')))).rejects.toThrow('awaited')
  void db.waitUntil(Promise.reject(new Error('unheard')))
  await vi.waitUntil(() => warn.mock.calls.length > 0)
  expect(warn.mock.calls).toEqual([['waitUntil: the work has failed: unheard']])
})

test('a drain shows in the state, and waitUntil joins it and passes the outcome on', async () => {
  const { db } = await start()
  const states: string[] = []
  const gate = latch()
  db.onState((state) => states.push(state))
  const drained = db.drain()
  const failed = expect(db.waitUntil(gate.opened.then(() => Promise.reject(new Error('own'))))).rejects.toThrow('own')
  await expect(db.waitUntil((() => undefined) as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await db.kv.put('k', 'v')
  await sleep(50)
  expect(states).toEqual(['draining'])
  gate.open()
  await Promise.all([failed, drained])
  expect(states).toEqual(['draining', 'closed'])
})

test('the signal of a campaign ends its leadership after the body, and then the loop', async () => {
  const { db, other } = await start()
  const stop = new AbortController()
  const loop = async () => {
    for await (const lead of db.campaign('jobs', { ...HOUR, signal: stop.signal })) {
      stop.abort()
      expect(lead.signal.reason).toMatchObject({ code: 'ABORTED' })
      await lead.kv.put('job', 'done')
    }
  }
  await expect(loop()).rejects.toMatchObject({ code: 'ABORTED' })
  expect([(await other.elect('jobs', { wait: 0 })).lock.taken, await db.kv.get('job')]).toEqual(['free', 'done'])
})

test('watch loops and observers finish their bodies, and end normally', async () => {
  const { db, other } = await start()
  const [gate, begun] = [latch(), [latch(), latch()]]
  const loops = [db.kv.watch('job'), db.observe('leader')].map(async (events, i) => {
    for await (const _ of events) {
      begun[i]!.open()
      await gate.opened
      await db.kv.increment('bodies')
    }
  })
  const idle = [db.kv.watch('idle'), db.observe('idle')]
  for (const each of idle) await each.next()
  const waiting = idle[0]!.next()
  await Promise.all(begun.map(({ opened }) => opened))
  const drained = db.drain()
  expect((await waiting).done).toBe(true)
  await other.kv.put('job', 'too late')
  gate.open()
  await Promise.all([...loops, drained])
  expect(await other.kv.get('bodies')).toBe('2')
})

test('a leader finishes its job before the next one starts, and a candidate ends normally', async () => {
  const { cluster, db, other } = await start()
  const candidate = await cluster.connect()
  const events: string[] = []
  const leading = latch()
  const leader = (async () => {
    for await (const lead of db.campaign('jobs', HOUR)) {
      leading.open()
      await once(lead.signal, 'abort')
      await other.kv.get('a round trip')
      await lead.kv.put('job', 'done')
      events.push('finished')
    }
  })()
  await leading.opened
  const standing = candidate.campaign('jobs').next()
  await untilWaiters(other, 'jobs', 1)
  const next = other.elect('jobs', { wait: Infinity }).finally(() => events.push('succeeded'))
  await untilWaiters(other, 'jobs', 2)

  await candidate.drain()
  expect((await standing).done).toBe(true)
  await Promise.all([db.drain(), leader])
  expect([(await next).lock.taken, events]).toEqual(['free', ['finished', 'succeeded']])
})

test('pending writes end, and a lock that the program never releases passes on as incomplete', async () => {
  const { db, other } = await start()
  const [released, kept, lead] = [
    await db.lock('released', HOUR),
    await db.lock('kept', HOUR),
    await db.elect('led', HOUR),
  ]
  const writes = [db.kv.put('a', 'v'), db.kv.update('b', () => 'v')]
  const drained = db.drain()
  expect([released.signal.aborted, lead.signal.aborted]).toEqual([false, true])
  await released.kv.put('c', 'v')
  await Promise.all([released.release(), drained, ...writes])
  expect(kept.signal.aborted).toBe(true)
  const taken = await Promise.all(['released', 'kept', 'led'].map((name) => other.lock(name, { wait: 0 })))
  expect(taken.map((lock) => lock.taken)).toEqual(['free', 'expired', 'expired'])
})

test('a drain ends in an outage, and its timeout cuts work short', async () => {
  const { cluster, db, other } = await start({}, { timeout: '1h' })
  const begun = latch()
  const endless = other.withLock('a', ({ signal }) => (begun.open(), once(signal, 'abort')))
  await begun.opened
  await Promise.all([other.drain({ timeout: 50 }), expect(endless).rejects.toMatchObject({ code: 'LOCK_LOST' })])

  await cluster.crash('r1')
  const standing = db.campaign('jobs').next()
  const observing = db.observe('jobs').next()
  await db.drain()
  expect([(await standing).done, (await observing).done]).toEqual([true, true])
})

test('close ends a drain that waits for work which ignores its signal', async () => {
  const { db, other } = await start()
  const begun = latch()
  void db.withLock('a', HOUR, () => (begun.open(), new Promise(() => undefined)))
  await begun.opened
  await Promise.all([db.drain(), db.close()])
  await expect(db.kv.get('a')).rejects.toMatchObject(CLOSED)
  await (await other.lock('a', { wait: '10s' })).release()
})

test('an effect handler finishes and reports its result', async () => {
  const mailer = defineMachine({
    name: 'mailer',
    version: 1,
    initial: () => ({}),
    commands: { send: command((_state: object, _: void, context) => context.emit('mail')) },
  })
  const { cluster, db, other } = await start({ machine: mailer })
  const [gate, begun] = [latch(), latch()]
  const errors: unknown[] = []
  mailer.handleEffects(db, { mail: () => (begun.open(), gate.opened) }, { onError: (error) => errors.push(error) })
  await other.machine(mailer).send()
  await begun.opened
  const drained = db.drain()
  await cluster.status()
  gate.open()
  await drained
  expect(errors).toEqual([])

  // An effect that had not been reported would now run again.
  await cluster.advance('1h')
  const handled: number[] = []
  const worker = mailer.handleEffects(other, { mail: (_, { tries }) => handled.push(tries) })
  await worker.close()
  expect(handled).toEqual([])
})
