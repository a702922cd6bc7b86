// Only a job's own failure uses up its attempts.
import { expect, test } from 'vitest'
import { NONE, setUp } from '../../support/queues.ts'

const HOUR_MS = 3_600_000
const fail = (): never => {
  throw new Error('no')
}

test.each([
  [1, undefined, 1],
  [20, undefined, 20],
  [5, 2, 2],
  [2, 5, 2],
  [undefined, 3, 3],
  [undefined, undefined, 12],
])("with a producer's %s attempts and a worker's %s, a job has %i", async (ofProducer, ofWorker, attempts) => {
  const { db, run } = setUp()
  await run(db.queue('pay', { attempts: ofProducer }).enqueue(1, { id: 'a' }))
  const queue = db.queue('pay', { attempts: ofWorker, backoff: 0 })
  await run(queue.work(fail).idle())
  expect(await run(queue.get('a'))).toMatchObject({ state: 'dead', attempt: attempts })
})

test.each([2, 5])('a job that kills its worker takes no neighbor along, with %i attempts', async (attempts) => {
  const { world, db, connect, run, sleep } = setUp()
  const queue = db.queue('imports')
  for (let i = 0; i < 40; i++) await run(queue.enqueue(i, { id: String(i) }))
  const live = (): void => {
    const { db: own, clerk } = connect()
    const handle = async ({ data }: { data: unknown }): Promise<void> => {
      await sleep(data === 3 || data === 20 ? 100 : 500)
      if (data !== 3 && data !== 20) return
      if (isAlive) live()
      isAlive = false
      clerk.crash()
    }
    let isAlive = true
    own.queue('imports', { attempts, backoff: 0 }).work(handle, { concurrency: 50, ttl: '1s' })
  }
  live()
  await world.pass(60_000)
  expect((await run(queue.jobs().toArray())).map(({ id, state }) => `${id} ${state}`).sort()).toEqual([
    '20 dead',
    '3 dead',
  ])
})

test('the jobs of a worker that has died once run side by side again', async () => {
  const { world, db, connect, run, sleep, warnings } = setUp()
  const queue = db.queue('imports')
  await run(Promise.all(Array.from({ length: 20 }, (_, i) => queue.enqueue(i))))
  const dying = connect()
  dying.db.queue('imports').work(() => new Promise(() => 0), { concurrency: 20, ttl: '1s' })
  await world.pass(500)
  dying.clerk.crash()
  queue.work(() => sleep(HOUR_MS), { concurrency: 20 })
  await world.pass(5_000)
  expect(await run(queue.counts())).toEqual({ ...NONE, running: 20 })
  expect(warnings).toEqual(
    Array.from({ length: 20 }, () => expect.stringMatching(/was lost in attempt 1: .*fell silent/)),
  )
})

test('the loss of an attempt is logged once, however often the job is postponed afterwards', async () => {
  const { world, db, connect, run, warnings } = setUp()
  const queue = db.queue('imports')
  const dying = connect()
  dying.db.queue('imports').work(() => new Promise(() => 0), { ttl: '1s' })
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(500)
  dying.clerk.crash()
  queue.work((job) => job.postpone('1s'))
  await world.pass(10_000)
  expect([(await run(queue.get('a')))?.error, warnings.length]).toEqual([expect.stringMatching(/fell silent/), 1])
})

test('a batch is shared among the idle workers', async () => {
  const { world, db, connect, run, sleep } = setUp()
  const taken = [0, 0, 0, 0]
  for (const i of taken.keys())
    connect()
      .db.queue('videos')
      .work(() => (taken[i]!++, sleep(2_000)), { concurrency: 50 })
  await world.pass(500)
  const txn = db.kv.txn().dynamic()
  for (let i = 0; i < 48; i++) txn.enqueue(db.queue('videos'), i)
  await run(txn.commit())
  await world.pass(1_000)
  expect(taken).toEqual([12, 12, 12, 12])
})

test('a worker that cannot open its watch claims nothing, and says why', async () => {
  const { world, db, clerk, run, warnings } = setUp()
  const queue = db.queue('mail')
  await run(queue.enqueue(1))
  const watch = clerk.watch.bind(clerk)
  clerk.watch = fail
  queue.work(() => undefined)
  await world.pass(5_000)
  expect([await run(queue.counts()), warnings]).toEqual([
    { ...NONE, ready: 1 },
    [expect.stringMatching(/will try again: Error: no/)],
  ])
  clerk.watch = watch
  await run(queue.idle())
})

test('the default backoff doubles, with jitter', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 4 })
  const starts = new Map<string, number[]>()
  queue.work(({ id }) => (starts.set(id, [...(starts.get(id) ?? []), world.now]), fail()), { concurrency: 20 })
  await run(Promise.all(Array.from({ length: 20 }, (_, i) => queue.enqueue(i))))
  await world.pass(10_000)
  const lastPauses = [...starts.values()].map((times) => times[3]! - times[2]!)
  expect(lastPauses.filter((ms) => ms > 2_000 && ms < 4_200)).toHaveLength(20)
  expect(Math.max(...lastPauses) - Math.min(...lastPauses)).toBeGreaterThan(1_000)
})

test('a backoff sees the error, and can make the job dead at once', async () => {
  const { db, run } = setUp()
  const queue = db.queue('mail', { backoff: (_, error) => !(error instanceof RangeError) && '1h' })
  queue.work(({ data }) => Promise.reject(data === 1 ? new RangeError('no such mailbox') : new Error('busy')))
  for (const data of [1, 2]) await run(queue.enqueue(data))
  await run(queue.idle())
  expect(await run(queue.jobs().toArray())).toMatchObject([
    { data: 2, state: 'delayed' },
    { data: 1, state: 'dead', attempt: 1 },
  ])
})

test.each([() => null, () => undefined, () => -1, () => NaN, async () => 5, fail])(
  'a backoff that gives no duration is logged, and the default applies: %s',
  async (backoff) => {
    const { db, run, warnings } = setUp()
    const queue = db.queue('mail', { backoff: backoff as never })
    await run(queue.enqueue(1, { id: 'a' }))
    await run(queue.work(fail).idle())
    expect([await run(queue.get('a')), warnings[0]]).toMatchObject([
      { state: 'delayed' },
      expect.stringMatching(/backoff has failed/),
    ])
  },
)

test('postpone uses no attempt, whatever the handler does afterwards', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const seen: unknown[] = []
  queue.work(async ({ id, attempt, postpone }) => {
    seen.push([attempt, Math.floor(world.now / 60_000)])
    if (seen.length > 4) return
    await postpone('1m')
    seen.push((await queue.get(id))?.state)
    if (seen.length > 2) fail()
  })
  await run(queue.enqueue(1))
  await world.pass(200_000)
  expect([seen, await run(queue.counts())]).toEqual([[[1, 0], 'delayed', [1, 1], 'delayed', [1, 2]], NONE])
})

test('a job that is given back again and again waits longer each time', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const seconds: number[] = []
  queue.work((job) => (seconds.push(Math.floor(world.now / 1_000)), job.postpone(-5)))
  await run(queue.enqueue(1))
  await world.pass(40_000)
  expect([seconds, await run(queue.counts())]).toEqual([[0, 0, 1, 3, 7, 15, 31], { ...NONE, delayed: 1 }])
})

test('a group before vkv/14 runs the jobs of these clients, and gets its new rules later', async () => {
  const { world, machine, db, run, warnings } = setUp()
  machine.use('vkv/13')
  const queue = db.queue('mail', { attempts: 2, backoff: 0 })
  await run(queue.enqueue('fails', { idempotencyKey: 'k' }))
  await run(queue.enqueue('postpones'))
  await expect(run(queue.enqueue(1, { id: 'a', ifAbsent: true, timeout: '1s' }))).rejects.toThrow('vkv/14')
  await expect(run(queue.limit({ running: 0 }))).rejects.toThrow('vkv/14')
  await run(queue.work(({ data, postpone }) => (data === 'fails' ? fail() : postpone('1d'))).idle())
  const dead = await run(queue.dead().toArray())
  expect(dead.map(({ attempt, error }) => [attempt, error?.includes('vkv/14')])).toEqual([
    [2, false],
    [2, true],
  ])
  expect(warnings).toHaveLength(4)
  machine.use('vkv/14')
  await world.pass(11_000)
  await run(queue.enqueue('postpones'))
  await run(queue.idle())
  expect(await run(queue.jobs({ state: 'delayed' }).toArray())).toContainEqual(expect.objectContaining({ attempt: 0 }))
})

test('before vkv/14, a job that the backoff gives up on does not run again, and keeps its error', async () => {
  const { world, machine, db, run } = setUp()
  machine.use('vkv/13')
  const queue = db.queue('mail', { backoff: () => false })
  const worker = queue.work(fail)
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(10_000)
  await run(worker.close())
  machine.use('vkv/14')
  const [job] = await run(queue.jobs({ state: 'delayed' }).toArray())
  expect(job).toMatchObject({ id: 'a', attempt: 1, error: expect.stringContaining('Error: no') })
  expect(Math.round(job!.delayMs! / (365 * 24 * HOUR_MS))).toBe(10)
})
