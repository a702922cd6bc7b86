// Data that the adapters of earlier releases stored must stay readable. Each JSON file holds every key that they wrote
// in a short session, with the bytes of each value as Latin-1.
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { CoppiceBackend } from '@coppice/agenda'
import { CoppiceStore as RateLimitStore } from '@coppice/express-rate-limit'
import { CoppiceStore as SessionStore } from '@coppice/express-session'
import { startEmbedded } from '@coppice/embedded'
import { KeyvCoppice } from '@coppice/keyv'
import { CoppiceSaver } from '@coppice/langgraph'
import { CoppiceRunCoordinator } from '@coppice/node-cron'
import { RateLimiterCoppice } from '@coppice/rate-limiter-flexible'
import coppiceDriver from '@coppice/unstorage'
import { CoppiceStore as LockStore } from '@coppice/verrou'
import { Annotation, Command, interrupt, START, StateGraph } from '@langchain/langgraph'
import { Keyv } from 'keyv'
import { Keyv as Keyv6 } from 'keyv-6'
import { createStorage } from 'unstorage'
import { afterAll, describe, expect, test } from 'vitest'

// The data has the default prefixes, so it gets a cluster of its own.
const cluster = await startEmbedded()
afterAll(() => cluster.close())
const db = await cluster.connect()
for (const commit of ['7b201c16', '0a5344e9']) {
  const data = JSON.parse(readFileSync(new URL(`data-of-${commit}.json`, import.meta.url), 'utf8'))
  await db.kv.putMany(Object.entries(data).map(([key, value]) => ({ key, value: Buffer.from(value, 'latin1') })))
}

/** Resumes a thread that waits at its interrupt. */
async function expectResumes(thread) {
  const State = Annotation.Root({ log: Annotation({ reducer: (a, b) => [...a, ...b], default: () => [] }) })
  const graph = new StateGraph(State)
    .addNode('ask', () => ({ log: [interrupt('pay?')] }))
    .addEdge(START, 'ask')
    .compile({ checkpointer: new CoppiceSaver(db) })
  const config = { configurable: { thread_id: thread } }
  expect((await graph.getState(config)).tasks[0].interrupts).toMatchObject([{ value: 'pay?' }])
  expect((await graph.invoke(new Command({ resume: 'yes' }), config)).log).toEqual(['order', 'yes'])
}

describe('data of 0.2.0', () => {
  test('keyv', async () => {
    const on = (Version, options = {}) => new Version({ store: new KeyvCoppice(db), ...options })
    for (const Version of [Keyv, Keyv6])
      expect(await on(Version, { namespace: 'users' }).get('42')).toEqual({ name: 'Ada' })
    expect(await on(Keyv).get('k'.repeat(1_014))).toBe('longest key')
    const unprefixed = on(Keyv, { namespace: 'bare', useKeyPrefix: false })
    expect(await unprefixed.get('page:1')).toBe('unprefixed')
    await unprefixed.set('page:1', 'expired', -1)
    expect(await unprefixed.get('page:1')).toBe(undefined)
  })

  test('keyv 6, whose namespace the release did not store', async () => {
    const on = (options = {}) => new Keyv6({ store: new KeyvCoppice(db), ...options })
    expect(await on().get('order 7')).toEqual({ paid: true })
    expect(await on({ namespace: 'users' }).get('order 7')).toBe(undefined)
  })

  test('unstorage', async () => {
    const storage = createStorage({ driver: coppiceDriver({ url: db }) })
    expect(await storage.getKeys()).toEqual(['file.bin', 'user:ada'])
    expect(await storage.getItem('user:ada')).toEqual({ visits: 1 })
    expect([...(await storage.getItemRaw('file.bin'))]).toEqual([0, 255, 10])
  })

  test('sessions, counters, locks and cron runs', async () => {
    const sessions = new SessionStore(db)
    expect(await promisify(sessions.get).call(sessions, 'sid')).toMatchObject({ user: 'ada' })
    expect(await new RateLimitStore(db).increment('10.0.0.7')).toMatchObject({ totalHits: 2 })
    const limiter = new RateLimiterCoppice({ storeClient: db, points: 5, duration: 600 })
    expect((await limiter.consume('ada')).consumedPoints).toBe(3)
    expect(await new LockStore({ url: db }).save('report', 'ben', null)).toBe(false)
    expect(await new CoppiceRunCoordinator(db).shouldRun('report:2026-01-01T00:00:00.000Z', 1_000)).toBe(false)
  })

  test('agenda', async () => {
    const jobs = new CoppiceBackend(db).repository
    const names = ['nightly', 'n'.repeat(948), 'send mail']
    expect(await jobs.getDistinctJobNames()).toEqual(names)
    const job = { type: 'normal', priority: 0, nextRunAt: new Date(2_000), data: { user: 'ada' } }
    await jobs.saveJob({ ...job, name: 'send mail', unique: { 'data.user': 'ada' } })
    await jobs.saveJob({ ...job, name: 'nightly', type: 'single' })
    for (const name of names) expect(await jobs.getNextJobToRun(name, new Date(), new Date(0))).toMatchObject({ name })
    expect(await jobs.purgeAllJobs()).toBe(3)
    expect(await db.kv.count({ prefix: 'agenda/due/' })).toBe(0)
  })

  test('langgraph', () => expectResumes('order 7'))
})

describe('data of 0.11.0', () => {
  test('keyv, whose namespaces shared keys', async () => {
    const on = (Version, options = {}) => new Version({ store: new KeyvCoppice(db, { prefix: 'shared/' }), ...options })
    const sessions = on(Keyv6, { namespace: 'sessions' })
    const cache = on(Keyv6)
    const nested = on(Keyv, { namespace: 'shop:carts' })
    const bare = on(Keyv, { namespace: 'shop:pages', useKeyPrefix: false })
    expect(await cache.getMany(['page', 'user:7', 'sessions:ada'])).toEqual(['home', 'Ada', undefined])
    expect([await nested.get('7'), await bare.get('help')]).toEqual(['a cart', 'a page'])
    // Keyv 5 itself cuts the namespace off at its first colon.
    expect(await Array.fromAsync(nested.iterator())).toEqual([['carts:7', 'a cart']])
    await cache.clear()
    await nested.clear()
    expect([await cache.get('page'), await cache.get('user:7'), await nested.get('7')]).toEqual(
      Array(3).fill(undefined),
    )
    expect([await sessions.get('ada'), await bare.get('help')]).toEqual(['a session', 'a page'])
  })

  test("langgraph, whose next run takes over the thread's writer key", async () => {
    const stored = await db.kv.get('langgraph/order-8/writer')
    expect(stored).toBeDefined()
    await expectResumes('order-8')
    expect(await db.kv.get('langgraph/order-8/writer')).toSatisfy((writer) => writer !== undefined && writer !== stored)
  })
})
