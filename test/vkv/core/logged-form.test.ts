// Queues whose quota or group is full.
import { expect, test } from 'vitest'
import { NONE, setUp } from '../support/queues.ts'

const failAtLength = (): Promise<never> => Promise.reject(new Error('503 '.repeat(500)))

test('errors count towards a quota, also one that is set later, and are cut when it has no room', async () => {
  const { db, run } = setUp()
  const queue = db.queue('app/mail', { backoff: '1h' })
  const used = async (prefix: string) => (await run(db.quotas.list())).find((quota) => quota.prefix === prefix)!.used
  await run(db.quotas.set('app/', 40_000))
  await run(Promise.all(Array.from({ length: 200 }, (_, i) => queue.enqueue(i))))
  const before = await used('app/')
  await run(queue.work(failAtLength, { concurrency: 50 }).idle())
  await run(db.quotas.set('app/m', 40_000))
  expect(await used('app/')).toBeGreaterThan(before + 10_000)
  expect([(await used('app/')) <= 40_000, await used('app/m')]).toEqual([true, await used('app/')])
  const errors = (await run(queue.jobs().toArray())).map(({ error }) => error!)
  expect([errors.every((error) => error.startsWith('Error: 503')), errors.at(-1)!.length]).toEqual([true, 64])
  await run(queue.limit({ running: 0 }))
  expect([await run(queue.clear({ state: 'delayed' })), await used('app/'), await used('app/m')]).toEqual([200, 0, 0])
})

test('a completion that a quota refuses uses no attempt', async () => {
  const { world, db, run } = setUp()
  const [uploads, thumbs] = [db.queue('app/uploads', { attempts: 1 }), db.queue('app/thumbs')]
  await run(Promise.all(Array.from({ length: 5 }, (_, i) => uploads.enqueue(i))))
  await run(db.quotas.set('app/', 100))
  let runs = 0
  uploads.work(
    (job) => (runs++, job.complete(db.kv.txn().enqueue(thumbs, 1).enqueue(thumbs, 2)).catch(() => undefined)),
  )
  await world.pass(20_000)
  expect([runs, await run(uploads.counts())]).toEqual([5 * 5, { ...NONE, delayed: 5 }])
  expect((await run(uploads.jobs().next())).value).toMatchObject({
    attempt: 0,
    error: expect.stringMatching(/NO_SPACE/),
  })
  await run(db.quotas.set('app/', 10_000))
  await world.pass(20_000)
  expect([await run(uploads.counts()), await run(thumbs.counts())]).toEqual([NONE, { ...NONE, ready: 10 }])
})

test('a worker whose completions are all refused does not run the whole queue', async () => {
  const { world, space, db, run } = setUp()
  const queue = db.queue('mail')
  const txn = db.kv.txn().dynamic()
  for (let i = 0; i < 2_000; i++) txn.enqueue(queue, i)
  await run(txn.commit())
  space.isFull = true
  let runs = 0
  queue.work((job) => (runs++, job.complete(db.kv.txn().put(job.id, 'r'.repeat(450)))), { concurrency: 8 })
  await world.pass(60_000)
  expect(runs).toBeLessThan(500)
  space.isFull = false
  await world.pass(120_000)
  expect([await run(db.kv.count({ prefix: '@' })), await run(queue.counts())]).toEqual([2_000, NONE])
})

test.each(['fail', 'write a little', 'write much'])('a full group does not grow while jobs %s', async (how) => {
  const { world, machine, space, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  await run(Promise.all(Array.from({ length: 300 }, (_, i) => queue.enqueue(i))))
  space.isFull = true
  const before = machine.size.bytes
  await expect(run(queue.enqueue(1))).rejects.toMatchObject({ code: 'NO_SPACE' })
  await expect(run(db.queue('unknown').limit({ running: 1 }))).rejects.toMatchObject({ code: 'NO_SPACE' })
  await run(queue.limit({ running: 50 }))
  const record = 'r'.repeat(how === 'write much' ? 450 : 20)
  const worker = queue.work(
    (job) =>
      how === 'fail'
        ? failAtLength()
        : job.complete(
            db.kv
              .txn()
              .put(`sent/${String(job.data)}`, record)
              .increment('sum'),
          ),
    { concurrency: 50 },
  )
  await world.pass(10_000)
  await run(worker.close())
  await run(queue.limit(null))
  const left = {
    fail: { dead: 300 },
    'write a little': {},
    'write much': { ready: expect.any(Number), delayed: expect.any(Number) },
  }[how]
  expect(await run(queue.counts())).toEqual({ ...NONE, ...left })
  expect(Object.values(await run(queue.counts())).reduce((a, b) => a + b)).toBe(how === 'write a little' ? 0 : 300)
  expect(machine.size.bytes).toBeLessThanOrEqual(before)
  if (how === 'fail')
    expect((await run(queue.dead().next())).value).toMatchObject({ error: expect.stringMatching(/no room/) })
})
