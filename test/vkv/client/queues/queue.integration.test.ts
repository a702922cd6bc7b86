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
  expect(await queue.get(job.id)).toEqual({ id: job.id, state: 'running', attempt: 1, data: job.data })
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
