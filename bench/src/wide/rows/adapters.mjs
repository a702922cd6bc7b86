// The adapters, each beside the same library on Redis.
import assert from 'node:assert/strict'
import { promisify } from 'node:util'
import { shared, together } from '../../base/calls.mjs'
import { atEndOfRow, db, freshName, ioredis, load, nodeRedis, redisUrl, settings } from '../context.mjs'
import { countOf, doNothing, HOUR_MS, listOf, SMALL, userOf } from './data.mjs'
import { inProcess, onRedis } from './peers.mjs'

/**
 * Returns a function that makes the rows of one library. `ours` and the `prepare` of `peer` return the backends, and `open`
 * builds the library's object on either. The `use` of a row returns its operation on that object.
 */
function rowsOf({ ours, peer, open = (backend) => backend }) {
  return (name, callers, use) => ({
    name,
    callers,
    ours: async () => use(await open(await ours())),
    peer: { ...peer, prepare: async () => use(await open(await peer.prepare())) },
  })
}

const keyvRow = rowsOf({
  ours: async () => new (await load('coppice/keyv')).KeyvCoppice(await db()),
  peer: onRedis('@keyv/redis', async () => new (await load('@keyv/redis')).default(await nodeRedis())),
  open: async (store) => new (await load('keyv')).Keyv({ store, namespace: freshName(), throwOnErrors: true }),
})
const keyvSet = (cache) => (n) => cache.set(`k${n % 10_000}`, SMALL, HOUR_MS)

export const keyv = [
  keyvRow('get', 64, async (cache) => {
    await together(256, keyvSet(cache))
    return async (n) => assert.equal((await cache.get(`k${n % 256}`)).id, SMALL.id)
  }),
  keyvRow('set', 64, keyvSet),
  keyvRow('set, alone', 1, keyvSet),
]

const unstorageRow = rowsOf({
  ours: async () => (await load('coppice/unstorage')).default({ url: await db(), base: freshName() }),
  peer: onRedis('its Redis driver', async () =>
    (await load('unstorage/drivers/redis')).default({ port: settings.redisPort, base: freshName() }),
  ),
  open: async (driver) => (await load('unstorage')).createStorage({ driver }),
})
const setItem = (storage) => (n) => storage.setItem(`k${n % 10_000}`, SMALL)

export const unstorage = [
  unstorageRow('getItem', 64, async (storage) => {
    await together(256, setItem(storage))
    return async (n) => assert.equal((await storage.getItem(`k${n % 256}`)).id, SMALL.id)
  }),
  unstorageRow('setItem', 64, setItem),
]

const sessionRow = rowsOf({
  ours: async () => new (await load('coppice/express-session')).CoppiceStore(await db(), { prefix: freshName() }),
  peer: onRedis(
    'connect-redis',
    async () => new (await load('connect-redis')).RedisStore({ client: await nodeRedis(), prefix: freshName() }),
  ),
  // promisify warns at each call of a method that also returns a promise.
  open: (store) =>
    Object.fromEntries(
      ['get', 'set', 'touch'].map((name) => [name, promisify((...args) => void store[name](...args))]),
    ),
})
const newSession = () => ({
  cookie: { originalMaxAge: HOUR_MS, expires: new Date(Date.now() + HOUR_MS), httpOnly: true, path: '/' },
  user: SMALL,
})
const readingRequests = (data) => async (store) => {
  await together(64, (caller) => store.set(`s${caller}`, { ...newSession(), data }))
  return async (_, caller) => {
    await store.get(`s${caller}`)
    await store.touch(`s${caller}`, newSession())
  }
}

const hitsRow = rowsOf({
  ours: async () => new (await load('coppice/express-rate-limit')).CoppiceStore(await db(), { prefix: freshName() }),
  peer: onRedis('rate-limit-redis', async () => {
    const [{ RedisStore }, redis] = [await load('rate-limit-redis'), await ioredis()]
    return new RedisStore({ sendCommand: (...args) => redis.call(...args), prefix: freshName() })
  }),
  async open(store) {
    await store.init({ windowMs: HOUR_MS })
    return store
  },
})

const limitsOn = (storeClient) => ({ storeClient, keyPrefix: freshName(), points: 1e9, duration: 600 })
const limiterRow = rowsOf({
  ours: async () => new (await load('coppice/rate-limiter-flexible')).RateLimiterCoppice(limitsOn(await db())),
  peer: onRedis(
    'RateLimiterRedis',
    async () => new (await load('rate-limiter-flexible')).default.RateLimiterRedis(limitsOn(await ioredis())),
  ),
})

const verrouRow = rowsOf({
  ours: async () => (await load('coppice/verrou')).coppiceStore({ url: await db() }),
  peer: onRedis('its Redis driver', async () =>
    (await load('@verrou/core/drivers/redis')).redisStore({ connection: await ioredis() }),
  ),
  open: async (driver) => new (await load('@verrou/core')).Verrou({ default: 'only', stores: { only: { driver } } }),
})

export const web = [
  sessionRow('a request that reads its session', 64, readingRequests()),
  sessionRow('a request that reads a session of 10 KB', 64, readingRequests(listOf(90, userOf))),
  sessionRow('a request that writes its session', 64, (store) => async (_, caller) => {
    await store.get(`s${caller}`)
    await store.set(`s${caller}`, newSession())
  }),
  hitsRow('express-rate-limit', 64, (store) => (n) => store.increment(`ip${n % 10_000}`)),
  hitsRow('express-rate-limit, a hot key with skipSuccessfulRequests', 50, (store) => async () => {
    await store.increment('ip')
    await store.decrement('ip')
  }),
  limiterRow('rate-limiter-flexible', 64, (limiter) => (n) => limiter.consume(`ip${n % 10_000}`)),
  limiterRow('rate-limiter-flexible, a hot key', 64, (limiter) => () => limiter.consume('ip')),
  verrouRow('Verrou, 64 names', 64, (verrou) => {
    const prefix = freshName()
    return async (_, caller) => assert.ok((await verrou.createLock(prefix + caller, '10s').run(doNothing))[0])
  }),
]

// LangGraph's checkpointer for Redis needs Redis modules, so the peer is the one in memory.
const graphRow = rowsOf({
  ours: async () => new (await load('coppice/langgraph')).CoppiceSaver(await db(), { prefix: freshName() }),
  peer: inProcess('MemorySaver', async () => new (await load('@langchain/langgraph')).MemorySaver()),
  async open(checkpointer) {
    const { Annotation, START, StateGraph } = await load('@langchain/langgraph')
    const state = Annotation.Root({ steps: Annotation({ reducer: (a, b) => a + b, default: () => 0 }) })
    const step = () => ({ steps: 1 })
    return new StateGraph(state)
      .addSequence({ a: step, b: step, c: step })
      .addEdge(START, 'a')
      .compile({ checkpointer })
  },
})
const threadOf = (n) => ({ configurable: { thread_id: `t${n}` } })

export const langgraph = [
  graphRow('a run of three steps', 1, (graph) => (n) => graph.invoke({ steps: 0 }, threadOf(n))),
  graphRow('the history of 100 checkpoints', 1, async (graph) => {
    await shared(20, 1, () => graph.invoke({ steps: 0 }, threadOf(0)))
    return async () => assert.equal(await countOf(graph.getStateHistory(threadOf(0))), 100)
  }),
]

const agendaRow = rowsOf({
  ours: async () => new (await load('coppice/agenda')).CoppiceBackend(await db(), { prefix: `${freshName()}/` }),
  peer: onRedis('its Redis backend', async () => {
    const { RedisBackend } = await load('@agendajs/redis-backend')
    return new RedisBackend({ connectionString: redisUrl(), keyPrefix: `${freshName()}:` })
  }),
  async open(backend) {
    const scheduler = new (await load('agenda')).Agenda({ backend, defaultConcurrency: 20 })
    await scheduler.ready
    atEndOfRow(() => scheduler.stop())
    return scheduler
  },
})

export const agenda = [
  agendaRow(
    'schedule a job',
    16,
    (scheduler) => (n) => scheduler.schedule(new Date(Date.now() + HOUR_MS), 'mail', { n }),
  ),
  agendaRow('run a job now', 16, async (scheduler) => {
    const waiting = new Map()
    scheduler.define('mail', doNothing)
    scheduler.on('complete:mail', (job) => waiting.get(job.attrs.data.n)())
    await scheduler.start()
    return (n) => Promise.all([new Promise((resolve) => waiting.set(n, resolve)), scheduler.now('mail', { n })])
  }),
]
