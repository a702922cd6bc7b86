// Queues in an embedded cluster: skipped time, failovers, outages and new members.
import { once } from 'node:events'
import type { Job } from '@coppice/vkv'
import { expect, test } from 'vitest'
import { start } from '../../../embedded/support/start.ts'

const STEADY = { replicas: 3, params: { failMs: 30_000 } }
const NONE = { ready: 0, delayed: 0, running: 0, dead: 0 }

test('advance brings delayed jobs due, and costs them no attempt', async () => {
  const { cluster, db } = await start(STEADY)
  const queue = db.queue<number>('unpaid', { attempts: 1 })
  const started: number[] = []
  const handle = async ({ data }: Job<number>): Promise<void> => {
    await db.kv.put('last', String(data))
    started.push(data)
  }
  queue.work(handle)
  const minutes = Array.from({ length: 20 }, (_, i) => 30 + i)
  for (const minute of minutes) await queue.enqueue(minute, { delay: minute * 60_000 })
  await cluster.advance('25m')
  await queue.idle()
  expect(started).toEqual([])
  await cluster.advance('1h')
  await queue.idle()
  expect([started, await queue.counts()]).toEqual([minutes, NONE])
})

test('one advance runs all retries of the skipped time, and no later one', async () => {
  const { cluster, db } = await start(STEADY)
  const queue = db.queue('mail', { backoff: '10m' })
  const onError = (): void => undefined
  queue.work(() => Promise.reject(new Error('no')), { onError, concurrency: 2 })
  await queue.enqueue(1, { id: 'now' })
  await queue.enqueue(1, { id: 'later', delay: '30m' })
  await cluster.advance('55m')
  await queue.enqueue(1, { id: 'afterwards' })
  await queue.idle()
  const jobs = await queue.jobs().toArray()
  expect(jobs.map(({ id, attempt }) => `${id} ${attempt}`).sort()).toEqual(['afterwards 1', 'later 3', 'now 6'])
})

test('jobs that fail while the time advances with keepAlive use their attempts', async () => {
  const { cluster, db } = await start(STEADY)
  const queue = db.queue('mail', { attempts: 2, backoff: '1m' })
  let runs = 0
  queue.work(() => Promise.reject(new Error(`run ${++runs}`)), { onError: () => undefined, concurrency: 25 })
  await Promise.all(Array.from({ length: 40 }, (_, i) => queue.enqueue(i, { delay: (i + 1) * 5_000 })))
  await cluster.advance('10m', { keepAlive: true })
  await queue.idle()
  expect([runs, await queue.counts()]).toEqual([80, { ...NONE, dead: 40 }])
})

test('the event loop turns between handlers that compute', async () => {
  const { db } = await start({ replicas: 1 })
  const queue = db.queue('thumbnails')
  await Promise.all(Array.from({ length: 40 }, (_, i) => queue.enqueue(i)))
  const turns = new Set<number>()
  let turn = 0
  const counter = setInterval(() => turn++, 1)
  const compute = async (): Promise<void> => {
    await Promise.resolve()
    turns.add(turn)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
  }
  await queue.work(compute, { concurrency: 40 }).idle()
  clearInterval(counter)
  expect(turns.size).toBeGreaterThanOrEqual(20)
})

test('a failover and a change of members use no attempt', async () => {
  const { cluster, db } = await start({ replicas: 3, spares: 1 })
  const queue = db.queue('mail', { attempts: 1 })
  const job = await new Promise<Job>((resolve, reject) => {
    queue.work((running) => (resolve(running), once(running.signal, 'abort')), { ttl: '1m' })
    queue.enqueue('x'.repeat(100_000)).catch(reject)
  })
  await cluster.crash((await cluster.status()).members[0]!)
  await db.kv.put('after', 'a failover')
  await cluster.reconfigure(['r4'])
  expect(await queue.get(job.id)).toMatchObject({ id: job.id, state: 'running', attempt: 1, data: job.data })
  expect(await job.complete(db.kv.txn().increment('sent'))).toMatchObject({ ok: true })
  expect([job.signal.aborted, await queue.counts()]).toEqual([false, NONE])
})

test('a worker outlasts an outage that is longer than its ttl, and its job uses no attempt', async () => {
  const { cluster, db } = await start({ replicas: 1 })
  const queue = db.queue('mail', { attempts: 1 })
  const jobs: Job[] = []
  queue.work((job) => jobs.push(job) > 1 || once(job.signal, 'abort'), { ttl: '3s' })
  await queue.enqueue(1)
  await expect.poll(() => jobs.length).toBe(1)
  await cluster.crash('r1')
  await once(jobs[0]!.signal, 'abort')
  await cluster.restart('r1')
  await queue.idle()
  expect([jobs.map(({ attempt }) => attempt), await queue.counts()]).toEqual([[1, 1], NONE])
})

test('a drain during an outage ends, although a completion is waiting', async () => {
  const { cluster, db } = await start({ replicas: 1 })
  const queue = db.queue('mail')
  const failure = new Promise((resolve) => {
    const handle = async (job: Job): Promise<void> => {
      await cluster.crash('r1')
      const completion = job.complete()
      resolve(
        db
          .drain()
          .then(() => completion)
          .catch((error: unknown) => error),
      )
      await completion
    }
    queue.work(handle, { ttl: '2s' })
  })
  await queue.enqueue(1).catch(() => undefined)
  expect(await failure).toMatchObject({ code: 'ABORTED' })
})
