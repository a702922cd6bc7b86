// Each adapter does its job with the oldest version of its library that it accepts. The other suites run on the newest
// version, and use features that the oldest one lacks.
import { once } from 'node:events'
import { connect } from '@coppice/vkv'
import express from 'express'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { fresh, HOUR_MS } from './differential.ts'
import { oldestOf, projectWith } from './versions.ts'

const db = await connect()
afterAll(() => db.close())
const SOON = { timeout: 50_000 }

/** Whether every key with this prefix expires, and there is one. */
async function expires(prefix: string): Promise<boolean> {
  const entries = []
  for await (const key of db.kv.keys({ prefix })) entries.push(await db.kv.getEntry(key))
  return entries.length > 0 && entries.every((entry) => entry.ttlMs > 0)
}

/**
 * The library of each adapter, and a use of both. express-rate-limit, rate-limiter-flexible and Nest are missing, because
 * their own suites run on their oldest versions.
 */
const USES = {
  agenda: [
    'agenda',
    async ({ CoppiceBackend }, { Agenda }, prefix) => {
      const runs = []
      const workers = [1, 2].map(() => new Agenda({ backend: new CoppiceBackend(db, { prefix }), processEvery: 100 }))
      for (const worker of workers) worker.define('mail', async (job) => void runs.push(job.attrs.data.to))
      await Promise.all(workers.map((worker) => worker.start()))
      await workers[0].schedule('in 1 hour', 'mail', { to: 'later' })
      for (const to of ['ada', 'ben']) await workers[0].now('mail', { to })
      await vi.waitFor(() => expect(runs.length).toBeGreaterThan(1), SOON)
      await Promise.all(workers.map((worker) => worker.drain()))
      expect(runs.sort()).toEqual(['ada', 'ben'])
      expect(await workers[1].cancel({ name: 'mail' })).toBe(3)
    },
  ],
  'express-session': [
    'express-session',
    async ({ CoppiceStore }, { default: session }, prefix) => {
      const store = new CoppiceStore(db, { prefix })
      const options = { store, secret: 's', resave: false, saveUninitialized: false, cookie: { maxAge: HOUR_MS } }
      const [touch, set] = [vi.spyOn(store, 'touch'), vi.spyOn(store, 'set')]
      const app = express().use(session(options))
      app.get('/count', (request, response) => response.json((request.session.n = (request.session.n ?? 0) + 1)))
      app.get('/read', (request, response) => response.json(request.session.n))
      app.get('/end', (request, response) => request.session.destroy(() => response.json('ended')))
      const server = app.listen(0, '127.0.0.1')
      onTestFinished(() => void server.close().closeAllConnections())
      await once(server, 'listening')
      let cookie = ''
      const get = async (path: string) => {
        const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { cookie } })
        cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie
        return response.json()
      }
      expect([await get('/count'), await get('/count'), await get('/read')]).toEqual([1, 2, 2])
      // A request that only reads extends the session, and does not overwrite it.
      expect([set.mock.calls.length, touch.mock.calls.length > 0]).toEqual([2, true])
      expect(await expires(prefix)).toBe(true)
      expect(await get('/end')).toBe('ended')
      expect(await db.kv.count({ prefix })).toBe(0)
    },
  ],
  keyv: [
    'keyv',
    async ({ createKeyv }, _, prefix) => {
      const [keyv, other] = ['users', 'orders'].map((namespace) => createKeyv(db, { prefix, namespace }))
      await keyv.set('a', { n: 1 }, HOUR_MS)
      expect(await expires(prefix)).toBe(true)
      await Promise.all([keyv.set('b', Buffer.from([255])), other.set('a', 'other')])
      expect(await keyv.get(['a', 'b', 'c'])).toEqual([{ n: 1 }, Buffer.from([255]), undefined])
      const listed = []
      for await (const [key] of keyv.iterator()) listed.push(key)
      expect(listed).toEqual(['a', 'b'])
      expect([await keyv.has('b'), await keyv.delete('b'), await keyv.has('b')]).toEqual([true, true, false])
      await keyv.clear()
      expect([await keyv.get('a'), await other.get('a')]).toEqual([undefined, 'other'])
    },
  ],
  langgraph: [
    '@langchain/langgraph-checkpoint',
    async ({ CoppiceSaver }, _, prefix) => {
      const { Annotation, Command, interrupt, START, StateGraph } = await import('@langchain/langgraph')
      const checkpointer = new CoppiceSaver(db, { prefix })
      const graph = new StateGraph(Annotation.Root({ answer: Annotation() }))
        .addNode('ask', () => ({ answer: interrupt('go on?') }))
        .addEdge(START, 'ask')
        .compile({ checkpointer })
      const config = { configurable: { thread_id: 'one' } }
      await graph.invoke({ answer: 'none' }, config)
      expect((await checkpointer.getTuple(config)).pendingWrites).toHaveLength(1)
      expect(await graph.invoke(new Command({ resume: 'yes' }), config)).toEqual({ answer: 'yes' })
      await checkpointer.deleteThread('one')
      expect(await checkpointer.getTuple(config)).toBeUndefined()
    },
  ],
  'node-cron': [
    'node-cron',
    async ({ CoppiceRunCoordinator }, { createTask }, prefix) => {
      const runs = []
      const tasks = [1, 2, 3].map(() => {
        const options = { name: 'tick', distributed: true, runCoordinator: new CoppiceRunCoordinator(db, { prefix }) }
        return createTask('* * * * * *', ({ date }) => void runs.push(date.toISOString()), options)
      })
      onTestFinished(() => Promise.all(tasks.map((task) => task.destroy())))
      await Promise.all(tasks.map((task) => task.start()))
      await vi.waitFor(() => expect(runs.length).toBeGreaterThan(1), SOON)
      expect(new Set(runs).size).toBe(runs.length)
    },
  ],
  unstorage: [
    'unstorage',
    async ({ default: driver }, { createStorage }, prefix) => {
      const storage = createStorage({ driver: driver({ url: db, base: prefix }) })
      onTestFinished(() => storage.dispose())
      const events = []
      await storage.watch((event, key) => events.push(`${event} ${key}`))
      await storage.setItem('a:1', { n: 1 }, { ttl: 3_600 })
      expect(await expires(prefix)).toBe(true)
      await storage.setItemRaw('b:1', Buffer.from([255]))
      expect([await storage.getItem('a:1'), [...(await storage.getItemRaw('b:1'))]]).toEqual([{ n: 1 }, [255]])
      expect(await storage.getKeys('a')).toEqual(['a:1'])
      await storage.removeItem('a:1')
      await vi.waitFor(() => expect(events).toContain('remove a:1'), SOON)
      expect(await storage.getKeys()).toEqual(['b:1'])
      await storage.clear()
      expect(await db.kv.count({ prefix })).toBe(0)
    },
  ],
  verrou: [
    '@verrou/core',
    async ({ coppiceStore }, { Verrou }, prefix) => {
      const verrou = new Verrou({ default: 'c', stores: { c: { driver: coppiceStore({ url: db, prefix }) } } })
      const [mine, other] = [1, 2].map(() => verrou.createLock('report', '1h'))
      expect([await mine.acquireImmediately(), await other.acquireImmediately()]).toEqual([true, false])
      await mine.extend('2h')
      await expect(other.release()).rejects.toMatchObject({ code: 'E_LOCK_NOT_OWNED' })
      await mine.release()
      expect(await other.run(async () => 'done')).toEqual([true, 'done'])
    },
  ],
}

const cases = []
for (const [name, [library, use]] of Object.entries(USES)) {
  const { installed, version } = oldestOf(library)
  const { load } = await projectWith({ [library]: installed })
  cases.push({ name, library, version, use, load })
}

describe('oldest versions', () => {
  test.for(cases)('$name works with $library $version', async ({ name, library, use, load }) => {
    await use(await load(`coppice/${name}`), await load(library), fresh())
  })
})
