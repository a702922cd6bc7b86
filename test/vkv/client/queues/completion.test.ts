// A job ends only when its work is done.
import { CoppiceError } from '@coppice/protocol'
import type { Job } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { NONE, setUp } from '../../support/queues.ts'

test('deposits that race through job.transact are each booked once', async () => {
  const { db, run, warnings } = setUp()
  const queue = db.queue<number>('deposits')
  const accounts = db.kv.json<number>()
  await run(Promise.all(Array.from({ length: 100 }, () => queue.enqueue(1))))
  queue.work(({ data, transact }) => transact((t) => t.in(accounts).update('sum', (sum = 0) => sum + data)), {
    concurrency: 8,
  })
  await run(queue.idle())
  expect([await run(accounts.get('sum')), await run(queue.counts()), warnings]).toEqual([100, NONE, []])
})

test('job.transact completes a job without writes, and returns the result of its function', async () => {
  const { db, run } = setUp()
  const queue = db.queue('mail')
  const seen: unknown[] = []
  queue.work(async (job) =>
    seen.push(await job.transact(async (t) => (await t.get('k')) ?? 'none'), await queue.get(job.id)),
  )
  await run(queue.enqueue(1))
  await run(queue.idle())
  await run(db.drain())
  expect(seen).toEqual(['none', undefined])
})

type SetUp = ReturnType<typeof setUp>
const failing = ({ db }: SetUp) => db.kv.txn().check('k', 7).put('k', 'v')

test.each<[string, (job: Job, s: SetUp) => unknown, RegExp]>([
  ['ignores a failed condition', (job, s) => job.complete(failing(s)), /"k" did not hold\. Use job\.transact/],
  ['does not await a failed condition', (job, s) => void job.complete(failing(s)), /did not hold/],
  ['does not await a postponement that fails', (job) => void job.postpone('120' as never), /not a valid duration/],
  ['returns a transaction', (_, s) => failing(s), /never committed; pass it to job\.complete/],
  ['swallows an error', (job, s) => job.complete(s.db.kv.txn().increment('text')).catch(() => 0), /CONFLICT/],
  ['does not await a failed transact', (job) => void job.transact(() => Promise.reject(new Error('mine'))), /mine/],
])('the attempt fails if the handler %s', async (_, handle, error) => {
  const s = setUp()
  const queue = s.db.queue('mail', { backoff: '1h' })
  queue.work((job) => handle(job, s))
  await s.run(s.db.kv.txn().put('text', 'x').enqueue(queue, 1, { id: 'a' }).commit())
  await s.run(queue.idle())
  expect(await s.run(queue.get('a'))).toMatchObject({
    state: 'delayed',
    attempt: 1,
    error: expect.stringMatching(error),
  })
})

test.each<[string, (job: Job, s: SetUp) => unknown]>([
  ['ends it without the writes', async (job, s) => (await job.complete(failing(s))).ok || job.complete()],
  ['returns a transaction that it has committed', async (_, s) => ((txn) => txn.commit().then(() => txn))(failing(s))],
  ['does not await job.transact', (job) => void job.transact((t) => t.get('k'))],
])('the job is completed if the handler %s', async (_, handle) => {
  const s = setUp()
  const queue = s.db.queue('mail')
  queue.work((job) => handle(job, s))
  await s.run(queue.enqueue(1))
  await s.run(queue.idle())
  expect([await s.run(queue.counts()), s.warnings]).toEqual([NONE, []])
})

test('an else branch that has written does not run again', async () => {
  const s = setUp()
  const queue = s.db.queue('mail', { backoff: 0 })
  queue.work((job) => job.complete(failing(s).else((t) => t.increment('refunds'))))
  await s.run(queue.enqueue(1))
  await s.run(queue.idle())
  expect([await s.run(s.db.kv.get('refunds')), await s.run(queue.counts())]).toEqual(['1', { ...NONE, dead: 1 }])
})

test.each<[string, number, (job: Job, outage: Promise<void>) => unknown]>([
  ['returns', 1, (_, outage) => outage],
  ['completes its job', 1, (job, outage) => outage.then(() => job.complete())],
  ['asks for its signal only afterwards', 1, (job, outage) => outage.then(() => job.signal.aborted)],
  ['has its signal and returns', 2, ({ signal }, outage) => outage.then(() => signal)],
  [
    'has its signal and completes its job',
    2,
    ({ signal, complete }, outage) => outage.then(() => signal && complete()),
  ],
  [
    'throws the first time',
    2,
    (() => {
      let runs = 0
      return (_, outage) => outage.then(() => runs++ || Promise.reject(new Error('unreachable')))
    })(),
  ],
])('after an outage, a handler that %s has %i runs, and uses no attempt', async (_, runs, handle) => {
  const { world, db, clerk, run, sleep } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const attempts: number[] = []
  const outage = sleep(30_000)
  queue.work((job) => (attempts.push(job.attempt), handle(job, outage)), { ttl: '10s' })
  await run(queue.enqueue(1))
  await world.pass(500)
  // The store gets the renewals, but the worker gets no reply.
  clerk.onSubmit = () => new CoppiceError('lost', { code: 'TIMEOUT', outcome: 'unknown' })
  await world.pass(15_000)
  clerk.onSubmit = undefined
  await run(queue.idle())
  expect([attempts, await run(queue.counts())]).toEqual([Array.from({ length: runs }, () => 1), NONE])
})

test("a handler whose own call fails in an outage uses no attempt, even within the worker's ttl", async () => {
  const { world, db, clerk, run, sleep } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  queue.work(() => world.now > 10_000 || sleep(11_000).then(() => db.kv.put('k', 'v')))
  await run(queue.enqueue(1))
  await world.pass(500)
  clerk.onSubmit = () => new CoppiceError('lost', { code: 'TIMEOUT', outcome: 'not-applied' })
  await world.pass(15_000)
  clerk.onSubmit = undefined
  await run(queue.idle())
  expect(await run(queue.counts())).toEqual(NONE)
})

test('handlers that compute for ten seconds and then throw use their attempts', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  let runs = 0
  const compute = (): never => {
    runs++
    world.now += 10_000
    throw new Error('no')
  }
  await run(Promise.all([1, 2, 3].map((data) => queue.enqueue(data))))
  queue.work(compute)
  await world.pass(60_000)
  expect([runs, await run(queue.counts())]).toEqual([3, { ...NONE, dead: 3 }])
})

test('a timeout waits for a commit that is on its way', async () => {
  const { db, clerk, run, warnings } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const handle = (job: Job): unknown => {
    clerk.delayMs = 2_000
    return job.complete(db.kv.txn().increment('sum'))
  }
  queue.work(handle, { timeout: 10 })
  await run(queue.enqueue(1))
  await run(queue.idle())
  expect([await run(db.kv.get('sum')), await run(queue.counts()), warnings]).toEqual(['1', NONE, []])
})

test('an idle worker does not wait for its ttl when it closes in an outage', async () => {
  const { world, db, clerk, run } = setUp()
  const worker = db.queue('mail').work(() => undefined)
  await world.pass(500)
  clerk.delayMs = 1e9
  await run(worker.close())
  expect(world.now).toBeLessThan(7_000)
})

test('a close reports the jobs that are done, and gives the others back', async () => {
  const { world, db, connect, run, warnings } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const leaving = connect().db
  const { promise: isLast, resolve } = Promise.withResolvers<void>()
  leaving.queue('mail').work(({ id }) => (id === 'long' ? new Promise(() => 0) : resolve()), { concurrency: 2 })
  await run(queue.enqueue(1, { id: 'long' }))
  await world.pass(500)
  await run(Promise.all([queue.enqueue(2, { id: 'quick' }), isLast.then(() => leaving.close())]))
  expect(await run(queue.jobs().toArray())).toMatchObject([{ id: 'long', state: 'ready', attempt: 0 }])
  expect(warnings).toEqual([expect.stringMatching(/job "long" goes back to its queue: .*connection was closed/)])
})
