// `cluster.advance` moves the store's time forward, as if the clients had been frozen.
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { start, untilWaiters } from '../support/start.ts'

const HOUR_MS = 3_600_000

/** With this timing, a busy host causes no failover. */
const STEADY = { replicas: 3, params: { failMs: 30_000 } }

test('keys and idempotency keys expire when their time has come, and no failover follows', async () => {
  const { cluster, db } = await start(STEADY)
  const { epoch } = await cluster.status()
  await db.kv.put('code', '4711', { ttl: '1h' })
  await db.kv.putMany(Array.from({ length: 2_500 }, (_, i) => ({ key: `many/${i}`, value: '', ttl: '1h' })))
  const count = () => db.kv.increment('count', 1, { idempotencyKey: 'once' })
  await count()
  const { earliest } = await db.time()

  await cluster.advance('59m')
  expect((await db.kv.getEntry('code'))?.ttlMs).toBeLessThanOrEqual(60_000)
  expect((await db.time()).earliest - earliest).toBeGreaterThan(58 * 60_000)
  await cluster.advance('1m')
  expect(await db.kv.get('code')).toBeUndefined()
  expect(await db.kv.count({ prefix: 'many/' })).toBe(0)
  expect((await count()).value).toBe(1)
  await cluster.advance('1d')
  expect((await count()).value).toBe(2)
  expect((await cluster.status()).epoch).toBe(epoch)
})

test('an update with the same value extends a ttl, but brings no expired key back', async () => {
  const { cluster, db } = await start()
  const extend = () => db.kv.update('code', (value) => value, { ttl: '1h' })
  await db.kv.put('code', '4711', { ttl: '1m' })
  await extend()
  await cluster.advance('59m')
  expect(await db.kv.get('code')).toBe('4711')
  await cluster.advance('1m')
  await extend()
  expect(await db.kv.has('code')).toBe(false)
})

test('holders and caches know what they have lost, and waiters and registrations carry on', async () => {
  const { cluster, db, other } = await start(STEADY)
  const [lock, long, session] = [await db.lock('short'), await db.lock('long', { ttl: '2h' }), await db.session()]
  await db.kv.put('bound', 'x', { session })
  await db.kv.put('cached', 'x', { ttl: '30m' })
  await db.kv.register('service', 'up')
  const cache = db.cached({ lease: '1m' })
  expect(await cache.get('cached')).toBe('x')
  let wasTold = false
  lock.signal.addEventListener('abort', () => (wasTold = true))
  const waiter = other.lock('short', { wait: Infinity })
  await untilWaiters(db, 'short', 1)

  await cluster.advance('1h')
  expect([wasTold, session.valid, long.valid]).toEqual([true, false, true])
  expect([await cache.get('cached'), await db.kv.get('bound')]).toEqual([undefined, undefined])
  await expect(lock.kv.put('late', 'x')).rejects.toMatchObject({ code: 'FENCED' })
  await long.kv.put('in time', 'x')
  expect((await waiter).taken).toBe('expired')
  await expect.poll(() => db.kv.get('service')).toBe('up')
})

test('no write in flight fails, and each is applied once', async () => {
  const { cluster, db } = await start(STEADY)
  let [isOver, written] = [false, 0]
  const write = async () => {
    for (; !isOver; written++) await db.kv.increment('beats')
  }
  const writers = Promise.all([write(), write()])
  for (let i = 0; i < 5; i++) await cluster.advance('30m')
  isOver = true
  await writers
  expect(await db.kv.get('beats')).toBe(String(written))
})

test('mirrors, watches, observers and waiters have caught up when advance resolves', async () => {
  const { cluster, db, other } = await start(STEADY)
  await db.kv.putMany(Array.from({ length: 2_500 }, (_, i) => ({ key: `many/${i}`, value: '', ttl: '1h' })))
  await Promise.all([db.lock('lock'), db.elect('leader')])
  const [mirror, watch] = [await other.kv.mirror('many/'), other.kv.watch('many/7', { exact: true })]
  const seen = new Set<string>()
  const loops = [
    (async () => {
      for await (const { type } of watch) seen.add(type)
    })(),
    (async () => {
      for await (const leader of other.observe('leader')) seen.add(leader ? 'leader' : 'no leader')
    })(),
    other.lock('lock', { wait: Infinity }).then(() => seen.add('locked')),
  ]
  await untilWaiters(db, 'lock', 1)
  await cluster.advance('1h')
  expect([mirror.size, [...seen].sort()]).toEqual([0, ['expire', 'leader', 'locked', 'no leader', 'sync']])
  await Promise.all([other.drain(), ...loops])
})

test('with keepAlive, live holders survive, while keys and a holder that is cut off expire', async () => {
  const { cluster, db, other } = await start(STEADY)
  const holders = [await db.lock('lock'), (await db.elect('leader')).lock, await db.session({ ttl: '5s' })]
  const registration = await db.kv.register('service', 'up')
  const [registered, dead] = [await db.kv.getEntry('service'), await other.lock('dead')]
  await db.kv.put('code', '4711', { ttl: '5m' })
  await cluster.partition(['other'], cluster.ids)
  await cluster.advance('299s', { keepAlive: true })
  await cluster.advance('1s', { keepAlive: true })
  expect([...holders, dead].map(({ valid }) => valid)).toEqual([true, true, true, false])
  expect([registration.registered, (await db.kv.getEntry('service'))?.version]).toEqual([true, registered!.version])
  expect([await db.kv.get('code'), (await db.lock('dead', { wait: 0 })).taken]).toEqual([undefined, 'expired'])
  await expect(db.lock('lock', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
})

test('the time survives a failover, and can be advanced during one', async () => {
  const { cluster, db } = await start({ replicas: 3 })
  await db.kv.put('code', '4711', { ttl: '3h' })
  await cluster.advance('1h')
  await cluster.crash((await cluster.status()).primary)
  await Promise.all([cluster.advance('30m'), cluster.advance('30m')])
  expect((await db.kv.getEntry('code'))?.ttlMs).toBeLessThanOrEqual(HOUR_MS)
  expect((await db.kv.getEntry('code'))?.ttlMs).toBeGreaterThan(HOUR_MS - 60_000)
})

const reminders = defineMachine({
  name: 'reminders',
  version: 1,
  initial: () => ({ times: [] as number[] }),
  commands: {
    remind: command((state: { times: number[] }, _: void, context) => {
      state.times.push(context.now)
      context.after('10m', 'remind')
    }),
    mail: command((_state: { times: number[] }, _: void, context) => context.emit('mail')),
  },
  queries: { times: query((state: { times: number[] }) => state.times) },
})

test('the timers of each group fire at their own times, including those that a timer sets', async () => {
  const { cluster } = await start({ groups: { reminders } })
  const calls = (await cluster.connect({ group: 'reminders' })).machine(reminders)
  await calls.remind()
  await cluster.advance('65m')
  const times = await calls.times()
  expect(times.map((time) => Math.round((time - times[0]!) / 60_000))).toEqual([0, 10, 20, 30, 40, 50, 60])
})

test('a worker retries an effect whose backoff has been skipped', async () => {
  const { cluster, db } = await start({ machine: reminders })
  const tries: number[] = []
  const mail = (_: never, context: { tries: number }) => {
    if (tries.push(context.tries) === 1) throw new Error('the mail server is down')
  }
  reminders.handleEffects(db, { mail }, { backoff: '5m' })
  await db.machine(reminders).mail()
  await expect.poll(() => tries).toEqual([0])
  await db.machine(reminders).times()
  await expect.poll(() => cluster.advance('5m').then(() => tries)).toEqual([0, 1])
})

test('advance rejects an invalid duration, and ends when the cluster is closed', async () => {
  const { cluster } = await start()
  for (const duration of [-1, 'soon', Infinity, NaN])
    await expect(cluster.advance(duration)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  for (const options of [{ keepalive: true }, { keepAlive: 1 }])
    await expect(cluster.advance(1, options as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await cluster.crash('r1')
  const advancing = expect(cluster.advance('1h')).rejects.toMatchObject({ code: 'CLOSED' })
  await cluster.close()
  await advancing
})
