// The jobs that a worker claims ahead, and the acceptance that travels with an outcome.
import { CoppiceError } from '@coppice/protocol'
import type { Job, Queue, QueueOptions } from '@coppice/vkv/core'
import { OP_WORK } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { NONE, setUp } from '../../support/queues.ts'

/** A queue of the jobs 0, 1, … with those ids, on a fast network. */
async function backlog(count: number, options: QueueOptions<number> = {}) {
  const store = setUp()
  const connect = () => {
    const { db, clerk } = store.connect()
    clerk.delayMs = 1
    return { db, clerk, queue: db.queue<number>('mail', { backoff: 0, ...options }) }
  }
  const { queue } = connect()
  for (let i = 0; i < count; i++) await store.run(queue.enqueue(i, { id: String(i) }))
  return { ...store, connect, queue }
}

/** A single place, whose handler has just begun job 5 and waits in it. Job 6 is in reserve. */
async function stuck(options?: QueueOptions<number>) {
  const store = await backlog(8, options)
  const own = store.connect()
  const [reached, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const started: number[] = []
  const handle = async ({ data }: Job<number>) => {
    started.push(data)
    if (data !== 5) return
    reached.resolve()
    await gate.promise
  }
  const worker = own.queue.work(handle, { ttl: '1s' })
  await store.run(reached.promise)
  await store.world.pass(10)
  const running = async () => (await store.run(store.queue.jobs({ state: 'running' }).toArray())).map(({ id }) => id)
  return { ...store, own, worker, started, running, proceed: gate.resolve }
}

test.each([1, 16])('each request of a worker of %i with quick jobs claims two for each place', async (concurrency) => {
  const { connect, run } = await backlog(42 * concurrency)
  const { clerk, queue } = connect()
  let [requests, done] = [0, 0]
  clerk.onSubmit = ([kind]) => void (requests += Number(kind === OP_WORK && done >= 2 * concurrency))
  await run(new Promise<void>((end) => queue.work(() => ++done === 42 * concurrency && end(), { concurrency })))
  expect(requests).toBeLessThanOrEqual(21)
})

test('a free place does not wait for the store', async () => {
  const { world, connect, run, sleep } = await backlog(200)
  const { clerk, queue } = connect()
  clerk.delayMs = 5
  const starts: number[] = []
  queue.work(() => (starts.push(world.now), sleep(20)), { concurrency: 4 })
  await run(queue.idle())
  expect(starts[196]! - starts[20]!).toBeCloseTo((176 / 4) * 20)
})

test('a free place does not wait for the store, also if the reply had no room for the data', async () => {
  const { world, connect, run, sleep } = await backlog(0)
  const { db, clerk } = connect()
  const queue = db.queue<string>('large')
  for (let i = 0; i < 100; i++) await run(queue.enqueue(String(i).padEnd(50_000)))
  clerk.delayMs = 4
  const starts: [at: number, data: number][] = []
  queue.work(({ data }) => (starts.push([world.now, Number(data)]), sleep(20)), { concurrency: 4 })
  await run(queue.idle())
  expect(starts.map(([, data]) => data)).toEqual([...Array(100).keys()])
  expect(starts[96]![0] - starts[20]![0]).toBeCloseTo((76 / 4) * 20)
})

test('a worker with slow jobs claims only those that it runs', async () => {
  const { world, connect, queue, run, sleep } = await backlog(40)
  connect().queue.work(() => sleep(150), { concurrency: 4 })
  for (let i = 0; i < 50; i++) {
    await world.pass(17)
    expect((await run(queue.counts())).running).toBeLessThanOrEqual(4)
  }
})

test('a reserved job does not wait behind a slow one, and keeps its place and its attempts', async () => {
  const { world, connect, running } = await stuck()
  expect(await running()).toEqual(['5', '6'])
  await world.pass(100)
  const others: unknown[] = []
  connect().queue.work(({ data, attempt }) => void others.push([data, attempt]))
  await world.pass(50)
  expect(others).toEqual([
    [6, 1],
    [7, 1],
  ])
})

test('the death of a worker uses an attempt of its running job, but not of the reserved one', async () => {
  const { world, own, queue, run, running } = await stuck()
  expect(await running()).toEqual(['5', '6'])
  own.clerk.crash()
  await world.pass(3_000)
  expect([await run(queue.get('5')), await run(queue.get('6'))]).toMatchObject([
    { state: 'ready', attempt: 1 },
    { state: 'ready', attempt: 0 },
  ])
})

test.each([1, 3, 25])('a crash of a worker of %i repeats at most two jobs for each place', async (concurrency) => {
  for (let last = 100; last < 108; last++) {
    const { world, connect, queue, run, sleep } = await backlog(200)
    const dying = connect()
    let [runs, isAlive] = [0, true]
    dying.clerk.onSubmit = () =>
      isAlive ? undefined : new CoppiceError('the process has ended', { code: 'CLOSED', outcome: 'not-applied' })
    const handle = async ({ data }: Job<number>) => {
      runs += Number(isAlive)
      if (data % 3 === last % 4) await sleep(1)
      if (data === last) isAlive = false
      if (!isAlive) dying.clerk.crash()
    }
    dying.queue.work(handle, { concurrency, ttl: '1s' })
    await world.pass(5_000)
    queue.work(() => void runs++)
    await run(queue.idle())
    expect(runs - 200).toBeGreaterThan(0)
    expect(runs - 200).toBeLessThanOrEqual(2 * concurrency)
  }
})

test.each([1, 2, 5])('a job that kills its worker amid quick jobs dies after its %i attempts', async (attempts) => {
  for (const poison of [20, 21]) {
    const { world, connect, queue, run } = await backlog(200, { attempts })
    let deaths = 0
    const live = (): void => {
      const { clerk, queue: own } = connect()
      const handle = ({ data }: Job<number>) => {
        if (data !== poison) return undefined
        deaths++
        clerk.crash()
        live()
        return new Promise(() => undefined)
      }
      own.work(handle, { ttl: '1s' })
    }
    live()
    await world.pass(30_000)
    expect(await run(queue.jobs().toArray())).toMatchObject([{ data: poison, state: 'dead', attempt: attempts }])
    // The store has not heard of the start of a reserved job, and a last attempt is never reserved.
    expect(deaths).toBeLessThanOrEqual(attempts === 1 ? 1 : attempts + 1)
  }
})

test.each([20, 21])('job %i, which has one attempt, is complete before the next one kills the worker', async (id) => {
  const { world, connect, db, queue, run } = await backlog(id)
  await run(db.queue('mail', { attempts: 1 }).enqueue(id))
  await run(queue.enqueue(-1))
  const { clerk, queue: own } = connect()
  const die = () => (clerk.crash(), new Promise(() => undefined))
  own.work(({ data }) => data < 0 && die(), { ttl: '1s' })
  await world.pass(3_000)
  expect(await run(queue.jobs().toArray())).toMatchObject([{ data: -1, state: 'ready' }])
})

test.each([
  ['cancelled', [7]],
  ['replaced', [7, 60]],
])('a reserved job that is %s does not start', async (what, rest) => {
  const { world, queue, run, started, proceed } = await stuck()
  await run<unknown>(what === 'cancelled' ? queue.cancel('6') : queue.enqueue(60, { id: '6' }))
  await world.pass(10)
  proceed()
  await world.pass(50)
  expect(started.slice(6)).toEqual(rest)
})

test('a reserved job does not start after its worker has been blocked, because the queue may be paused', async () => {
  const { world, own, queue, run, started, proceed } = await stuck()
  const { after } = own.clerk.clock
  // The handler ends before any timer runs.
  own.clerk.clock.after = (_, run) => after(10_000, run)
  await run(queue.limit({ running: 0 }))
  world.now += 200
  proceed()
  await world.pass(50)
  expect([started.at(-1), await run(queue.counts())]).toEqual([5, { ...NONE, ready: 2 }])
})

test('a closing worker gives its reserve back at once', async () => {
  const { world, worker, started, running, proceed, run } = await stuck()
  const closed = worker.close()
  await world.pass(10)
  expect(await running()).toEqual(['5'])
  proceed()
  await run(closed)
  expect(started.at(-1)).toBe(5)
})

test('a last attempt is not reserved, nor is a job of a queue with a limit', async () => {
  expect(await (await stuck({ attempts: 1 })).running()).toEqual(['5'])
  const { world, connect, queue, run, sleep } = await backlog(100)
  await run(queue.limit({ running: 50 }))
  connect().queue.work(() => sleep(10))
  for (let i = 0; i < 20; i++) {
    await world.pass(7)
    expect((await run(queue.counts())).running).toBeLessThanOrEqual(1)
  }
})

test.each([
  ['a quick job', 0, {}, 2],
  ['a slower job', 20, {}, 3],
  ['a last attempt', 0, { attempts: 1 }, 3],
])('%s that comes alone takes a fixed number of log entries', async (_, handlerMs, options, entries) => {
  const { world, connect, queue, run, sleep } = await backlog(0, options)
  connect().queue.work(() => handlerMs && sleep(handlerMs), { ttl: '1h' })
  await world.pass(200)
  await run(Promise.all([queue.enqueue(0), sleep(100)]))
  const before = world.driven.index
  for (let i = 0; i < 10; i++) await run(Promise.all([queue.enqueue(i), sleep(100)]))
  expect([world.driven.index - before, await run(queue.counts())]).toEqual([10 * entries, NONE])
})

test('a slow job after a quick one is accepted soon, and the worker takes further jobs', async () => {
  const { world, connect, queue, run, sleep } = await backlog(0)
  const { clerk, queue: own } = connect()
  const started: number[] = []
  own.work(({ data }) => (started.push(data), data && sleep(60_000)), { concurrency: 2, ttl: '1s' })
  await world.pass(200)
  await run(Promise.all([queue.enqueue(0), sleep(100)]))
  await run(Promise.all([1, 2].map((data) => queue.enqueue(data, { id: String(data) }))))
  await world.pass(15)
  expect(started.toSorted()).toEqual([0, 1, 2])
  clerk.crash()
  await world.pass(3_000)
  expect(await run(queue.jobs().toArray())).toMatchObject([{ attempt: 1 }, { attempt: 1 }])
})

test.each(['follows a death', 'has a limit'])('an offer that %s starts only after its acceptance', async (what) => {
  const { world, connect, queue, run } = await backlog(0)
  const [dying, { clerk, queue: own }] = [connect(), connect()]
  if (what === 'has a limit') await run(queue.limit({ running: 5 }))
  else dying.queue.work(() => undefined, { ttl: '1s' })
  await world.pass(100)
  dying.clerk.crash()
  let runs = 0
  own.work(() => void runs++)
  await world.pass(100)
  clerk.onSubmit = ([kind]) =>
    kind === OP_WORK ? new CoppiceError('lost', { code: 'TIMEOUT', outcome: 'not-applied' }) : undefined
  await run(queue.enqueue(1))
  await world.pass(3_000)
  expect(runs).toBe(0)
  clerk.onSubmit = undefined
  await run(queue.idle())
  expect(runs).toBe(1)
})

test.each<[string, (queue: Queue<number>, id: string, job: Job<number>) => Promise<unknown>]>([
  ['cancelled', (queue, id) => queue.cancel(id)],
  ['cancelled with its completion', (queue, id, job) => job.transact((t) => void t.cancel(queue, id))],
  ['replaced', (queue, id) => queue.enqueue(-1, { id, delay: '1h' })],
  ['replaced with its completion', (queue, id, job) => job.transact((t) => t.enqueue(queue, -1, { id, delay: '1h' }))],
])('a job that the previous handler has %s never starts', async (_, change) => {
  const { connect, run } = await backlog(200)
  const { clerk, queue } = connect()
  clerk.delayMs = 10
  const started: number[] = []
  queue.work(async (job) => {
    started.push(job.data)
    if (job.data % 5 === 3) await change(queue, String(job.data + 1), job)
  })
  await run(queue.idle())
  expect(started).toEqual(Array.from({ length: 200 }, (_item, i) => i).filter((i) => i % 5 !== 4))
})

test('no job starts after the previous handler has paused the queue', async () => {
  const { world, own, run, started, proceed } = await stuck()
  await run(own.queue.limit({ running: 0 }))
  proceed()
  await world.pass(200)
  expect([started.at(-1), await run(own.queue.counts())]).toEqual([5, { ...NONE, ready: 2 }])
})

test('a change of another job or queue leaves the reserve alone', async () => {
  const { world, own, run, running } = await stuck()
  await run(own.queue.enqueue(70, { id: '7' }))
  await run(own.queue.enqueue(60, { id: '6', ifAbsent: true }))
  await run(own.db.queue('other').limit({ running: 0 }))
  await world.pass(10)
  expect(await running()).toEqual(['5', '6'])
})
