// An id names one piece of work.
import type { Job } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { NONE, setUp } from '../../support/queues.ts'

test.each(['returns', 'throws', 'postpones', 'is cancelled', 'dies'])(
  'a job starts when the attempt that it has replaced %s, and is not affected by that',
  async (how) => {
    const { world, db, connect, run, sleep } = setUp()
    const queue = db.queue('sync', { attempts: 1 })
    const first = connect()
    let old!: Job
    const end = async (job: Job): Promise<void> => {
      old = job
      await sleep(5_000)
      if (how === 'throws') throw new Error('no')
      if (how === 'postpones') await job.postpone('1h')
    }
    const worker = first.db.queue('sync').work(end, { ttl: '6s' })
    await run(queue.enqueue('old', { id: 'a' }))
    await world.pass(500)
    void worker.close()
    const starts: unknown[] = []
    queue.work(({ data, attempt }) => starts.push([data, attempt, world.now > 5_000]))
    if (how === 'is cancelled') await run(queue.cancel('a'))
    for (const data of ['newer', 'newest']) await run(queue.enqueue(data, { id: 'a' }))
    await run(queue.enqueue('other'))
    await world.pass(500)
    expect(old.signal.aborted).toBe(how === 'is cancelled')
    expect(await run(queue.get('a'))).toMatchObject({ state: 'ready', data: 'newest' })
    if (how === 'dies') first.clerk.crash()
    await run(queue.idle())
    expect([starts, await run(queue.counts())]).toEqual([
      [
        ['other', 1, false],
        ['newest', 1, true],
      ],
      NONE,
    ])
  },
)

test('a replaced attempt commits nothing and says so, and cancel aborts it', async () => {
  const { world, db, run, warnings } = setUp()
  const queue = db.queue('sync')
  const jobs: Job[] = []
  const { promise: isLate, resolve } = Promise.withResolvers<void>()
  queue.work((job) => (jobs.push(job), isLate.then(() => job.complete(db.kv.txn().put(job.id, String(job.data))))), {
    concurrency: 2,
  })
  for (const data of ['old', 'new']) {
    for (const id of ['a', 'b']) await run(queue.enqueue(data, { id }))
    await world.pass(500)
  }
  await run(queue.cancel('b'))
  await world.pass(500)
  expect(jobs.map(({ signal }) => signal.aborted)).toEqual([false, true])
  resolve()
  await run(queue.idle())
  expect(await run(db.kv.getMany(['a', 'b']))).toEqual(['new', undefined])
  expect(warnings).toEqual([expect.stringMatching(/job "a" has failed after another job had replaced it.*FENCED/)])
})

test('a ready job that is replaced without a delay keeps its place', async () => {
  const { db, run } = setUp()
  const queue = db.queue('sync')
  for (const id of ['a', 'b', 'c']) await run(queue.enqueue(1, { id }))
  await run(queue.enqueue(2, { id: 'a' }))
  await run(queue.enqueue(2, { id: 'b', delay: 1 }))
  await run(queue.enqueue(1, { id: 'late', delay: -5_000 }))
  expect((await run(queue.jobs().toArray())).map(({ id }) => id)).toEqual(['a', 'c', 'b', 'late'])
})

test('ifAbsent changes nothing while a job that is not dead has the id, and the rest commits', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('sync', { attempts: 1 })
  queue.work(({ id }) => (id === 'dead' ? Promise.reject(new Error('no')) : new Promise(() => 0)))
  for (const id of ['dead', 'running', 'ready']) await run(queue.enqueue('old', { id }))
  await run(queue.enqueue('old', { id: 'delayed', delay: '1h' }))
  await world.pass(500)
  const txn = db.kv.txn().dynamic()
  const ids = ['dead', 'running', 'ready', 'delayed', 'new', 'new']
  for (const [i, id] of ids.entries()) txn.enqueue(queue, i, { id, ifAbsent: true })
  const { results } = await run(txn.put('k', 'v').commit())
  expect(results.slice(0, 6)).toMatchObject([false, true, true, true, false, true].map((existed) => ({ existed })))
  const data = await run(Promise.all(ids.map(async (id) => (await queue.get(id))?.data)))
  expect([data, await run(db.kv.get('k'))]).toEqual([[0, 'old', 'old', 'old', 4, 4], 'v'])
  const add = (id: string) => run(queue.enqueue(1, { id, ifAbsent: true }))
  expect([await add('ready'), await add('another')]).toEqual([undefined, 'another'])
  const again = db.kv.txn().cancel(queue, 'ready').enqueue(queue, 'again', { id: 'ready', ifAbsent: true })
  expect([(await run(again.commit())).results[1], (await run(queue.get('ready')))?.data]).toEqual([
    { id: 'ready', existed: false },
    'again',
  ])
})

test('a completion can enqueue its own id with ifAbsent', async () => {
  const { db, run } = setUp()
  const queue = db.queue('poll')
  let results: unknown
  queue.work(async ({ id, complete }) => {
    results = (await complete(db.kv.txn().enqueue(queue, 2, { id, ifAbsent: true, delay: '1h' }))).results
  })
  await run(queue.enqueue(1, { id: 'a' }))
  await run(queue.idle())
  expect([await run(queue.get('a')), results]).toMatchObject([{ state: 'delayed', data: 2 }, [{ existed: false }]])
})

test("an idempotency key recognizes an enqueue whatever its producer's attempts", async () => {
  const { db, run } = setUp()
  const ids = []
  for (const attempts of [undefined, 3, 5])
    ids.push(await run(db.queue('mail', { attempts }).enqueue(1, { idempotencyKey: 'k' })))
  expect([new Set(ids).size, (await run(db.queue('mail').counts())).ready]).toEqual([1, 1])
})
