// Limits, lists and clearing.
import type { Db, JobOptions, Queue } from '@coppice/vkv/core'
import { OP_CLEAR_QUEUE, OP_WORK, workDone } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { all, NONE, setUp } from '../../support/queues.ts'

async function fill(db: Db, queue: Queue, count: number, options?: JobOptions): Promise<void> {
  for (let added = 0; added < count; added += 1_000) {
    const txn = db.kv.txn().dynamic()
    for (let i = added; i < Math.min(count, added + 1_000); i++) txn.enqueue(queue, i, options)
    await txn.commit()
  }
}

test('running holds for all workers together, and lowering it aborts nothing', async () => {
  const { world, db, connect, run, sleep, warnings } = setUp()
  const queue = db.queue('mail')
  await run(queue.limit({ running: 5 }))
  await run(fill(db, queue, 40))
  let running = 0
  const levels: number[] = []
  for (let i = 0; i < 3; i++) {
    const own = connect().db
    own.queue('mail').work(
      async (job) => {
        levels.push(++running)
        await sleep(1_000)
        running--
        if (i > 0) await job.complete()
      },
      { concurrency: 4 },
    )
  }
  await world.pass(2_700)
  expect([running, Math.max(...levels)]).toEqual([5, 5])
  await run(queue.limit({ running: 2 }))
  levels.length = 0
  await run(queue.idle())
  expect([Math.max(...levels), levels.length, warnings]).toEqual([2, 25, []])
})

test('a pause holds every job, however it becomes ready, and keeps their order', async () => {
  const { world, db, run, sleep } = setUp()
  const queue = db.queue('mail', { backoff: 0 })
  const started: unknown[] = []
  queue.work(
    ({ data, attempt }) => (
      started.push(data),
      attempt > 1 || data !== 'retried' || sleep(1_000).then(() => Promise.reject(new Error('no')))
    ),
  )
  await run(queue.enqueue('retried'))
  await world.pass(500)
  await run(queue.enqueue('delayed', { delay: '2s' }))
  await run(queue.limit({ running: 0 }))
  await run(queue.enqueue('new'))
  await world.pass(60_000)
  expect([started, await run(all(db.queues()))]).toMatchObject([
    ['retried'],
    [{ ready: 3, paused: true, limit: { running: 0 } }],
  ])
  await run(queue.limit(null))
  await run(queue.idle())
  expect(started).toEqual(['retried', 'new', 'retried', 'delayed'])
})

test("an application's limit does not lift an operator's pause, and outlasts it", async () => {
  const { world, machine, db, run } = setUp()
  const queue = db.queue('mail')
  const empty = machine.hash()
  await run(queue.changeLimit('pause'))
  await run(queue.limit({ running: 3, rate: { max: 5, per: '1m' } }))
  const limit = { running: 3, rate: { max: 5, per: 60_000 } }
  expect(await run(all(db.queues()))).toEqual([
    { name: 'mail', ...NONE, oldestReadyMs: 0, workers: 0, paused: true, limit },
  ])
  expect(world.driven.reloaded().machine.hash()).toBe(machine.hash())
  await run(queue.changeLimit('resume'))
  expect(await run(queue.info())).toMatchObject({ paused: false, limit })
  await run(queue.limit(null))
  expect([await run(queue.info()), machine.hash()]).toEqual([undefined, empty])
})

test.each([1, 2, 3])(
  'no period has more starts than the rate allows, and most of it is used (seed %i)',
  async (seed) => {
    const { world, db, connect, run, sleep } = setUp(seed)
    const queue = db.queue('api')
    const limit = { rate: { max: 50, per: '1s' } } as const
    await run(queue.limit(limit))
    await run(fill(db, queue, 1_500))
    const starts: number[] = []
    for (let i = 0; i < 4; i++) {
      const own = connect()
      own.clerk.delayMs = 5
      // One request in fifty takes as long as a failover.
      own.clerk.onSubmit = ([kind]) => void (own.clerk.delayMs = kind === OP_WORK && world.random() < 0.02 ? 1_500 : 5)
      const handle = ({ attempt }: { attempt: number }) => (
        starts.push(world.now),
        attempt > 1 ? sleep(1_500) : Promise.reject(new Error('no'))
      )
      own.db.queue('api', { backoff: 0 }).work(handle, { concurrency: 100 })
    }
    for (let i = 0; i < 50; i++) await run(sleep(400).then(() => queue.limit(limit)))
    expect(starts.filter((at, i) => i >= 50 && at - starts[i - 50]! < 1_000)).toEqual([])
    expect(starts.length).toBeGreaterThan((0.85 * 50 * (world.now - starts[0]!)) / 1_000)
  },
)

test('a raised rate acts at once', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('api')
  await run(queue.limit({ rate: { max: 2, per: '1h' } }))
  await run(fill(db, queue, 10))
  queue.work(() => undefined)
  await world.pass(5_000)
  expect((await run(queue.counts())).ready).toBe(8)
  await run(queue.limit({ rate: { max: 5, per: '1h' } }))
  await world.pass(5_000)
  expect((await run(queue.counts())).ready).toBe(5)
})

test('a rate is used in full by jobs that arrive one by one, and a shorter period acts at once', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('api')
  await run(queue.limit({ rate: { max: 100, per: '1d' } }))
  queue.work(() => undefined, { concurrency: 5 })
  for (let i = 0; i < 150; i++) await run(queue.enqueue(i))
  await world.pass(5_000)
  expect(await run(queue.counts())).toEqual({ ...NONE, ready: 50 })
  expect(world.driven.machine.queuesAt(world.now)).toMatchObject([{ started: 100, completed: 100 }])
  await run(queue.limit({ rate: { max: 100, per: '1s' } }))
  await world.pass(5_000)
  expect(await run(queue.counts())).toEqual(NONE)
})

test('a cancelled handler that hangs keeps its place and its id for ten seconds', async () => {
  const { world, db, run, warnings } = setUp()
  const queue = db.queue('api')
  await run(queue.limit({ running: 1 }))
  queue.work(({ data }) => data === 'new' || new Promise(() => 0))
  await run(queue.enqueue('old', { id: 'a' }))
  await world.pass(500)
  await run(db.kv.txn().cancel(queue, 'a').enqueue(queue, 'new', { id: 'a' }).commit())
  await world.pass(9_000)
  expect((await run(queue.counts())).ready).toBe(1)
  await world.pass(2_000)
  expect([await run(queue.counts()), warnings]).toEqual([NONE, [expect.stringMatching(/ignores its signal/)]])
})

test('jobs lists each state in its order, with ages, due times and workers', async () => {
  const { world, db, run } = setUp()
  Object.assign(world.ports, { processName: 'host:7' })
  const queue = db.queue('mail', { attempts: 1 })
  queue.work(({ id }) => (id === 'dead' ? Promise.reject(new Error('no')) : new Promise(() => 0)))
  for (const [id, delay] of [
    ['dead', 0],
    ['running', 0],
    ['late', '2h'],
    ['soon', '1h'],
    ['due', '6s'],
    ['ready', 0],
  ] as const)
    await run(queue.enqueue(id, { id, delay }))
  await world.pass(10_000)
  const jobs = await run(queue.jobs().toArray())
  const shown = jobs.map(({ data, state, ageMs, delayMs = 0, worker }) => [
    data,
    state,
    Math.round(ageMs / 1_000),
    Math.round(delayMs / 60_000),
    worker,
  ])
  expect(shown).toEqual([
    ['ready', 'ready', 10, 0, undefined],
    ['due', 'ready', 4, 0, undefined],
    ['soon', 'delayed', 10, 60, undefined],
    ['late', 'delayed', 10, 120, undefined],
    ['running', 'running', 10, 0, 'host:7'],
    ['dead', 'dead', 10, 0, undefined],
  ])
  expect((await run(queue.jobs({ state: 'delayed' }).toArray())).map(({ id }) => id)).toEqual(['soon', 'late'])
})

test('clear deletes the jobs of one state and age, and none that changes meanwhile', async () => {
  const { world, db, clerk, connect, run } = setUp()
  const queue = db.queue('mail')
  await run(fill(db, queue, 2_500))
  await run(queue.enqueue('old', { id: 'replaced' }))
  await run(queue.enqueue(1, { delay: '1d' }))
  await world.pass(60_000)
  await run(queue.enqueue('young', { id: 'young' }))
  expect(await run(queue.clear({ state: 'ready', olderThan: '2m' }))).toBe(0)
  expect(await run(queue.clear({ state: 'dead' }))).toBe(0)
  const other = connect()
  other.clerk.delayMs = 0
  clerk.onSubmit = ([kind]) =>
    void (
      kind === OP_CLEAR_QUEUE && world.after(1, () => void other.db.queue('mail').enqueue('new', { id: 'replaced' }))
    )
  expect(await run(queue.clear({ state: 'ready', olderThan: '30s' }))).toBe(2_500)
  await run(fill(db, queue, 1_500))
  await run(queue.cancel('replaced'))
  expect(await run(queue.clear({ state: 'ready' }))).toBe(1_501)
  expect(await run(queue.jobs().toArray())).toMatchObject([{ data: 'new' }, { state: 'delayed' }])
})

test('a page, and a claim under a limit, cost no more in a long queue than in a short one', async () => {
  const costWith = async (jobs: number): Promise<number> => {
    const { world, db, run } = setUp()
    const queue = db.queue('mail')
    await run(fill(db, queue, jobs))
    await run(fill(db, queue, 200, { delay: '1d' }))
    await run(queue.limit({ running: 5, rate: { max: 50, per: '1h' } }))
    const before = workDone()
    for (const state of ['ready', 'delayed'] as const) await run(queue.jobs({ state }).next())
    queue.work(() => undefined, { concurrency: 8 })
    await world.pass(2_000)
    const cost = workDone() - before
    expect((await run(queue.counts())).ready).toBe(jobs - 50)
    return cost
  }
  expect(await costWith(30_000)).toBeLessThan(1.2 * (await costWith(1_000)))
})

test('a queue is listed while it has workers', async () => {
  const { world, db, run } = setUp()
  const workers = ['b', 'a', 'b'].map((name) => db.queue(name).work(() => undefined))
  await run(db.queue('ab').enqueue(1))
  await world.pass(500)
  expect((await run(all(db.queues()))).map(({ name, workers: count }) => `${name} ${count}`)).toEqual([
    'a 1',
    'ab 0',
    'b 2',
  ])
  await run(Promise.all(workers.map((worker) => worker.close())))
  expect([(await run(all(db.queues()))).length, await run(db.queue('a').info())]).toEqual([1, undefined])
})
