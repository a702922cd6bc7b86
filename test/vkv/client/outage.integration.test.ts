// A program while its cluster is down: giving up what is lost, and the option `failFast`.
import { once } from 'node:events'
import { open } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { freeAddress } from '../../kit/ports.mjs'
import { seats } from '../../machine/support/seats.ts'
import { settlesAtOnce, start, untilWaiters } from '../../embedded/support/start.ts'

/** No call can end by this timeout within a test. */
const PATIENT = { timeout: '1h' }
const FAILED_FAST = { code: 'UNAVAILABLE', outcome: 'not-applied', retryable: true, attempts: 0 }

test.each([false, true])('giving up what is lost neither waits nor fails (suspend: %s)', async (suspend) => {
  const { cluster, db } = await start({}, { ...PATIENT, suspend })
  const semaphore = db.semaphore('permits', { limit: 1 })
  const holders = [await db.lock('a'), await db.lock('b'), await semaphore.acquire()] as const
  const [lead, session, registration] = [await db.elect('c'), await db.session(), await db.kv.register('d', '')]
  const cache = db.cached()
  await cache.get('key')
  await cluster.partition(['client'], cluster.ids)
  await cluster.advance('1m')
  await cluster.crash('r1')
  await cluster.heal()
  await expect.poll(() => db.state).toBe('reconnecting')

  const { signal } = lead
  const calls = {
    release: () => holders[0].release({ signal }),
    abandon: () => holders[1].abandon(),
    permit: () => holders[2].release(),
    resign: () => lead.resign(),
    session: () => session.close(),
    registration: () => registration.close(),
    cache: () => cache.close(),
  }
  for (const [name, call] of Object.entries(calls)) expect(await settlesAtOnce(call()), name).toBe(true)
  for (const each of [...holders, lead, session, registration, cache])
    expect(await settlesAtOnce(each[Symbol.asyncDispose]())).toBe(true)
})

test('a release in an outage fails only while the lock lasts, and a disposal never does', async () => {
  const { cluster, db, other } = await start({}, { timeout: 300 })
  const [long, disposed] = [
    await db.lock('a', { ttl: '1h', ...PATIENT }),
    await db.lock('b', { ttl: '1h', ...PATIENT }),
  ]
  const short = await db.lock('c', { ttl: '1s', ...PATIENT })
  await cluster.crash('r1')
  await short.release(PATIENT)
  await expect(long.release()).rejects.toMatchObject({ code: expect.stringMatching(/UNAVAILABLE|TIMEOUT/) })
  await disposed[Symbol.asyncDispose]()
  await cluster.restart('r1')
  await long.release(PATIENT)
  expect((await other.lock('a', { wait: 0 })).taken).toBe('free')
})

test('a campaign leads again after an outage, also on a connection with failFast', async () => {
  const { cluster, db } = await start({}, { failFast: true })
  const tokens: number[] = []
  for await (const lead of db.campaign('scheduler', { ttl: '1s' })) {
    if (tokens.push(lead.token) === 2) break
    await Promise.all([lead.signal.aborted || once(lead.signal, 'abort'), cluster.crash('r1')])
    setTimeout(() => void cluster.restart('r1'), 300)
  }
  expect(tokens[1]).toBeGreaterThan(tokens[0]!)
  expect(await db.leader('scheduler')).toBeUndefined()
})

test.each(['connection', 'call'])(
  'with failFast on the %s, every kind of call fails until a member is back',
  async (where) => {
    const { cluster, db } = await start({}, { ...PATIENT, failFast: where === 'connection' })
    const options = where === 'call' ? { failFast: true } : undefined
    const { kv } = db
    const [lock, mirror] = [await db.lock('held', { ttl: '1h' }), await kv.mirror()]
    await cluster.crash('r1')
    await expect.poll(() => db.state).toBe('reconnecting')
    const calls = {
      get: () => kv.get('k', options),
      put: () => kv.put('k', 'v', options),
      update: () => kv.update('k', () => 'v', options),
      txn: () => kv.txn().put('k', 'v').commit(options),
      range: () => kv.count({ ...options }),
      deleteRange: () => kv.deleteRange({ prefix: 'k', ...options }),
      watch: () => kv.watch('k', options).next(),
      mirror: () => kv.mirror('k', options),
      register: () => kv.register('k', 'v', options),
      cached: () => db.cached().get('k', options),
      lock: () => db.lock('k', { wait: '1h', ...options }),
      withLocks: () => db.withLocks(['k', 'l'], { wait: '1h', ...options }, () => undefined),
      permit: () => db.semaphore('k', { limit: 1 }).acquire({ wait: '1h', ...options }),
      observe: () => db.observe('k', options).next(),
      session: () => db.session(options),
      time: () => db.time(options),
      machine: () => db.machine(seats).free(undefined, options),
    }
    for (const [name, call] of Object.entries(calls)) await expect(call(), name).rejects.toMatchObject(FAILED_FAST)
    await lock.release(options)
    const patient = kv.put('patient', 'v', { failFast: false })

    await cluster.restart('r1')
    await mirror.waitFor(await patient, { failFast: false })
    expect([...mirror.keys()]).toEqual(['patient'])
    expect((await db.lock('held', { wait: 0, ...options })).taken).toBe('free')
  },
)

test.each([
  ['two of three hosts', ['c1', 'r1', 'c2', 'r2']],
  ['both backups and two config servers', ['c1', 'r3', 'c2', 'r2']],
])('with failFast, the loss of %s shows in the state, and ends all waits', async (_, lost) => {
  const { cluster, db, other } = await start({ replicas: 3, configServers: 3 }, { ...PATIENT, failFast: true })
  const idle = await cluster.connect({ ...PATIENT, failFast: true })
  await other.lock('held', { ttl: '1h' })
  const waiter = expect(db.lock('held', { wait: '1h' })).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await untilWaiters(other, 'held', 1)
  await idle.kv.put('k', 'v')
  await Promise.all(lost.map((id) => cluster.crash(id)))
  await waiter
  await expect.poll(() => [db.state, idle.state], { timeout: 30_000 }).toEqual(['unavailable', 'unavailable'])
  await expect(idle.kv.get('k')).rejects.toMatchObject(FAILED_FAST)
  await expect(idle.kv.put('k', 'lost')).rejects.toMatchObject(FAILED_FAST)
  expect(await idle.kv.get('k', { consistency: 'stale' })).toBe('v')

  await Promise.all(lost.map((id) => cluster.restart(id)))
  await expect.poll(() => [db.state, idle.state], { timeout: 30_000 }).toEqual(['connected', 'connected'])
  expect(await idle.kv.get('k')).toBe('v')
})

test('with failFast, writes fail while the group cannot commit, however many reads it answers', async () => {
  const { cluster, db } = await start({ replicas: 3, params: { minReplicas: 3 } }, { ...PATIENT, failFast: true })
  await db.kv.put('k', 'v')
  await cluster.crash('r3')
  const sent = db.kv.increment('count')
  const stateAfterRead = () =>
    db.kv
      .get('k', { timeout: 200 })
      .catch(() => undefined)
      .then(() => db.state)
  await expect.poll(stateAfterRead, { timeout: 30_000 }).toBe('unavailable')
  await expect(db.kv.increment('count')).rejects.toMatchObject(FAILED_FAST)
  await cluster.restart('r3')
  expect([(await sent).value, db.state]).toEqual([1, 'connected'])
})

test('with failFast, a client that has never found its cluster fails its calls', async () => {
  const db = open([await freeAddress()], { ...PATIENT, failFast: true })
  onTestFinished(() => db.close())
  await expect(db.kv.put('k', 'v')).rejects.toMatchObject(FAILED_FAST)
  await expect(db.kv.get('k', { failFast: 1 as never })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('with failFast, a write that has been sent waits for its outcome', async () => {
  const { cluster, db } = await start({}, { ...PATIENT, failFast: true })
  await db.kv.put('first', 'v')
  await cluster.pause('r1')
  const sent = db.kv.increment('count')
  await new Promise((resolve) => setTimeout(resolve, 0))
  await cluster.crash('r1')
  await expect(db.kv.get('count')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await cluster.restart('r1')
  expect((await sent).value).toBe(1)
})
