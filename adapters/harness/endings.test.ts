// The adapters when their connection is closed or drained, and when their cluster is down.
import { promisify } from 'node:util'
import { CoppiceBackend } from '@coppice/agenda'
import { startEmbedded } from '@coppice/embedded'
import { CoppiceStore as RateStore } from '@coppice/express-rate-limit'
import { CoppiceStore as SessionStore } from '@coppice/express-session'
import { KeyvCoppice } from '@coppice/keyv'
import { CoppiceSaver } from '@coppice/langgraph'
import { CoppiceRunCoordinator } from '@coppice/node-cron'
import coppiceDriver from '@coppice/unstorage'
import { CoppiceStore as LockStore } from '@coppice/verrou'
import { Agenda } from 'agenda'
import { describe, expect, onTestFinished, test, vi } from 'vitest'

const JOB = { name: 'mail', priority: 0, type: 'normal', nextRunAt: new Date(), data: {} }
const CHECKPOINT = { configurable: { thread_id: 't', checkpoint_id: '1' } }

/** Each adapter that can open a connection: how to create it, to write through it, and to close it. */
const ADAPTERS = {
  agenda: [(url) => new CoppiceBackend(url), (it) => it.repository.saveJob(JOB), 'disconnect'],
  'express-rate-limit': [(url) => new RateStore(url), (it) => it.increment('a'), 'shutdown'],
  'express-session': [(url) => new SessionStore(url), (it) => promisify(it.set.bind(it))('a', {}), 'close'],
  keyv: [(url) => new KeyvCoppice(url), (it) => it.set('a', '1'), 'disconnect'],
  langgraph: [(url) => new CoppiceSaver(url), (it) => it.putWrites(CHECKPOINT, [['a', 1]], 'task'), 'end'],
  'node-cron': [(url) => new CoppiceRunCoordinator(url), (it) => it.shouldRun('a', 60_000), 'close'],
  unstorage: [(url) => coppiceDriver({ url }), (it) => it.setItem('a', '1'), 'dispose'],
  verrou: [(url) => new LockStore({ url }), (it) => it.save('a', 'me', null), 'close'],
}

async function start(options = {}) {
  const cluster = await startEmbedded({ replicas: 1, listen: true })
  onTestFinished(() => cluster.close())
  return { cluster, db: await cluster.connect(options), other: await cluster.connect({ name: 'other' }) }
}

describe('endings', () => {
  test.each(Object.entries(ADAPTERS))(
    '%s finishes a pending write when it is closed',
    async (_, [open, write, close]) => {
      const { cluster, other } = await start()
      const adapter = open(cluster.url)
      await Promise.all([write(adapter), adapter[close]()])
      expect(await other.kv.count()).toBeGreaterThan(0)
      await expect(write(adapter)).rejects.toMatchObject({ code: 'CLOSED' })
    },
  )

  test.each(Object.entries(ADAPTERS))(
    '`await using` closes the connection of %s only if it is its own',
    async (_, [open, write]) => {
      const { cluster, db } = await start()
      const [own, lent] = [open(cluster.url), open(db)]
      for (const adapter of [own, lent]) {
        await using used = adapter
        await write(used)
      }
      await expect(write(own)).rejects.toMatchObject({ code: 'CLOSED' })
      expect(db.state).toBe('connected')
    },
  )

  test.each(Object.entries(ADAPTERS))(
    '%s fails fast, survives advance, and writes in a drain',
    async (_, [open, write]) => {
      const { cluster, db } = await start({ failFast: true, timeout: '1h' })
      const adapter = open(db)
      await cluster.crash('r1')
      await expect.poll(() => db.state).toBe('reconnecting')
      await expect(write(adapter)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
      await cluster.restart('r1')
      await expect.poll(() => db.state, { timeout: 30_000 }).toBe('connected')
      await Promise.all([write(adapter), cluster.advance('1h')])
      await Promise.all([db.drain(), db.waitUntil(write(adapter))])
    },
  )

  test("Agenda's notifications go on after a message that ends their watch", async () => {
    const { db, other } = await start()
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    onTestFinished(() => warn.mockRestore())
    const [own, sender] = [db, other].map((each) => new CoppiceBackend(each).notificationChannel)
    const received = []
    own.subscribe(({ jobName }) => void received.push(jobName))
    await Promise.all([own.connect(), sender.connect()])
    await other.kv.put('agenda/said', 'no JSON')
    await expect.poll(() => warn.mock.calls.flat().join()).toContain("Agenda's notifications")
    await expect
      .poll(() => sender.publish({ jobName: 'mail' }).then(() => received), { timeout: 30_000 })
      .toContain('mail')
    await Promise.all([own.disconnect(), sender.disconnect()])
  })

  test('a job of Agenda whose touch has failed in an outage still saves its end', async () => {
    const { cluster, db } = await start({ failFast: true })
    const agenda = new Agenda({ backend: new CoppiceBackend(db), processEvery: 50 })
    onTestFinished(() => agenda.stop())
    const touches = []
    agenda.define('mail', async (job) => {
      await cluster.crash('r1')
      await vi.waitUntil(() => db.state === 'reconnecting', 30_000)
      for (const _ of [1, 2]) touches.push(await job.touch().catch(({ code }) => code))
      await cluster.restart('r1')
      await vi.waitUntil(() => db.state === 'connected', 30_000)
    })
    const completed = new Promise((resolve) => agenda.once('complete', resolve))
    await agenda.start()
    const { attrs } = await agenda.now('mail')
    await completed
    expect(touches).toEqual(['UNAVAILABLE', 'UNAVAILABLE'])
    const stored = await agenda.db.getJobById(attrs._id)
    expect([stored.lockedAt, stored.lastFinishedAt]).toEqual([undefined, expect.any(Date)])
  })

  test("a drain that waits for Agenda's lets the running job finish, and starts no other", async () => {
    const { db, other } = await start()
    const agenda = new Agenda({ backend: new CoppiceBackend(db), processEvery: 50 })
    const sender = new Agenda({ backend: new CoppiceBackend(other) })
    const ran = []
    const drained = new Promise((resolve) => {
      agenda.define('mail', async ({ attrs }) => {
        ran.push(attrs.data)
        resolve(Promise.all([db.waitUntil(agenda.drain()), db.drain()]))
        await sender.now('mail', 'second')
        await db.withLock('outbox', (lock) => lock.kv.put('mail', 'sent'))
      })
    })
    await agenda.start()
    await sender.now('mail', 'first')
    await drained
    expect([ran, await other.kv.get('mail')]).toEqual([['first'], 'sent'])
    expect((await sender.queryJobs({ state: 'completed' })).total).toBe(1)
  })

  test('the watch of unstorage ends with a drain', async () => {
    const { db } = await start()
    const unwatch = await coppiceDriver({ url: db }).watch(() => undefined)
    await db.drain()
    await expect(unwatch()).resolves.toBeUndefined()
  })
})
