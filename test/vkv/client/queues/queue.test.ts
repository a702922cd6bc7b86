// The queue's client and core together, in virtual time.
import { CompactedError, CoppiceError } from '@coppice/protocol'
import type { EnqueueOptions, Job, JobOptions, Queue } from '@coppice/vkv/core'
import { encodeTxn, OP_TXN, OP_WORK, STEP_CANCEL, workDone } from '@coppice/vkv/internal'
import { expect, expectTypeOf, test } from 'vitest'
import * as z from 'zod'
import { all, NONE, setUp, untilAborted } from '../../support/queues.ts'

const CANCEL_A = { kind: STEP_CANCEL, key: Buffer.from('mail\0a') } as const

test('a job exists exactly if its transaction commits, and the same id replaces it', async () => {
  const { db, run } = setUp()
  const queue = db.queue('mail')
  expect(await run(db.kv.txn().check('k', 7).enqueue(queue, 1).commit())).toMatchObject({ ok: false })
  expect(await run(queue.counts())).toEqual(NONE)
  const { results } = await run(db.kv.txn().put('k', 'v').enqueue(queue, 1, { id: 'a' }).enqueue(queue, 2).commit())
  expect(results[1]).toEqual({ id: 'a', existed: false })
  const { id } = results[2]!
  expect(await run(queue.get(id))).toEqual({ id, state: 'ready', data: 2, attempt: 0, ageMs: expect.any(Number) })
  await run(queue.enqueue(3, { id: 'a', delay: '1m' }))
  expect(await run(queue.get('a'))).toMatchObject({ state: 'delayed', data: 3 })
  expect(await run(queue.counts())).toEqual({ ...NONE, ready: 1, delayed: 1 })
  expect((await run(db.kv.txn().cancel(queue, 'a').commit())).results).toEqual([{ id: 'a', existed: true }])
  expect([await run(queue.cancel('a')), await run(queue.get('a'))]).toEqual([false, undefined])
})

test('a generated id can be used again, but not before the store has generated it', async () => {
  const { db, run } = setUp()
  const queue = db.queue('mail')
  const id = await run(queue.enqueue('first'))
  const next = Number(/\d+/.exec(id)![0]) + 1
  for (const future of [`@${next}.0`, `@${next + 1_000}.3`])
    await expect(run(db.kv.txn().put('k', 'v').enqueue(queue, 'mine', { id: future }).commit())).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      outcome: 'not-applied',
    })
  expect(await run(db.kv.get('k'))).toBeUndefined()
  for (const own of [id, '@ada', '@999999', 'a@999999.0']) await run(queue.enqueue('mine', { id: own }))
  expect(await run(queue.get(id))).toMatchObject({ data: 'mine' })
  expect(await run(queue.counts())).toEqual({ ...NONE, ready: 4 })
})

test('an idempotency key enqueues a job once, even after it has been completed', async () => {
  const { db, run } = setUp()
  const queue = db.queue('mail')
  let runs = 0
  queue.work(() => runs++)
  const id = await run(queue.enqueue(1, { idempotencyKey: 'once' }))
  await run(queue.idle())
  expect(await run(queue.enqueue(1, { idempotencyKey: 'once' }))).toBe(id)
  await run(queue.idle())
  expect(runs).toBe(1)
})

test('jobs start in the order in which they became ready, and never before their delays', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue<string>('mail')
  const txn = db.kv.txn().dynamic().enqueue(queue, 'late', { delay: 5_000 }).enqueue(queue, 'soon', { delay: 1_000 })
  // The long ones do not fit into a reply, and are read.
  const names = Array.from({ length: 40 }, (_, i) => String(i).padEnd(i % 7 === 0 ? 60_000 : 0))
  for (const name of names) txn.enqueue(queue, name)
  await run(txn.commit())
  const started = new Map<string, number>()
  queue.work(({ data }) => started.set(data.trim(), world.now), { concurrency: 8 })
  await world.pass(6_000)
  expect([...started.keys()]).toEqual([...names.map((name) => name.trim()), 'soon', 'late'])
  expect(started.get('soon')).toBeGreaterThan(1_000)
  expect(started.get('late')).toBeGreaterThan(5_000)
  expect(await run(queue.counts())).toEqual(NONE)
})

test('a completion commits the writes of its handler, or neither', async () => {
  const { db, run } = setUp()
  const queue = db.queue<number>('pay')
  const seen: unknown[] = []
  queue.work(async ({ id, data, complete }) => {
    const failing = db.kv.txn().check('sum', 999).increment('sum', 100)
    seen.push((await complete(failing)).ok, (await complete(failing)).ok, (await queue.get(id))?.state)
    const paying = db.kv.txn().increment('sum', data).dynamic()
    seen.push((await complete(data > 1 ? paying.enqueue(queue, data - 1, { id }) : paying)).ok)
    seen.push(await complete().catch((error: CoppiceError) => error.code))
  })
  await run(queue.enqueue(2, { id: 'a' }))
  await run(queue.idle())
  await run(db.drain())
  const once = [false, false, 'running', true, 'INVALID_ARGUMENT']
  expect(seen).toEqual([...once, ...once])
})

test('a job is dead after its last attempt, and keeps its error until it is retried', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 3, backoff: (attempt) => 1_000 * attempt })
  const starts: [unknown, number][] = []
  const times: number[] = []
  let isBroken = true
  queue.work(({ data, attempt }) => {
    starts.push([data, attempt])
    if (data === 'bad') times.push(world.now)
    if (data === 'bad' && isBroken) throw new Error('€'.repeat(1_000))
  })
  await run(db.kv.txn().enqueue(queue, 'bad', { id: 'a' }).enqueue(queue, 'good').commit())
  await world.pass(60_000)
  expect(starts).toEqual([
    ['bad', 1],
    ['good', 1],
    ['bad', 2],
    ['bad', 3],
  ])
  expect([times[1]! - times[0]! > 1_000, times[2]! - times[1]! > 2_000]).toEqual([true, true])
  const error = expect.stringMatching(/^Error: €{253}…\n {4}at .*queue\.test\.ts:\d+:\d+$/)
  const dead = { id: 'a', state: 'dead', data: 'bad', attempt: 3, error, ageMs: expect.any(Number) }
  expect([await run(queue.get('a')), await run(all(queue.dead()))]).toEqual([dead, [dead]])
  isBroken = false
  expect([await run(queue.retry('a')), await run(queue.retry('missing'))]).toEqual([true, false])
  await run(queue.idle())
  expect([starts.at(-1), await run(queue.counts())]).toEqual([['bad', 1], NONE])
})

test('a timeout aborts the signal, uses an attempt and frees the slot', async () => {
  const { world, db, run } = setUp()
  const queue = db.queue('mail', { attempts: 2, backoff: 0 })
  const jobs: Job[] = []
  queue.work((job) => new Promise(() => jobs.push(job)), { timeout: '1m' })
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(130_000)
  expect(jobs.map(({ signal }) => signal.reason)).toMatchObject([{ code: 'TIMEOUT' }, { code: 'TIMEOUT' }])
  expect(await run(queue.get('a'))).toMatchObject({ state: 'dead', error: expect.stringContaining('timeout') })
  await expect(run(jobs[1]!.complete())).rejects.toMatchObject({ code: 'FENCED' })
})

test.each(['returns', 'throws'])('a retry waits for a timed-out handler that cleans up and then %s', async (end) => {
  const { world, db, run, sleep } = setUp()
  const queue = db.queue('mail', { attempts: 2, backoff: 0 })
  const events: string[] = []
  const handle = async (job: Job) => {
    events.push(`start ${job.attempt}`)
    await untilAborted(job)
    await sleep(3_000)
    events.push(`end ${job.attempt}`)
    if (end === 'throws') throw new Error('aborted')
  }
  queue.work(handle, { timeout: '1m', concurrency: 2 })
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(127_000)
  expect(events).toEqual(['start 1', 'end 1', 'start 2', 'end 2'])
  expect(await run(queue.get('a'))).toMatchObject({ state: 'dead', error: expect.stringContaining('timeout') })
})

test('a timed-out handler that ignores its signal keeps its place for ten seconds, and can commit nothing', async () => {
  const { world, db, run, warnings } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  const jobs: Job[] = []
  queue.work((job) => new Promise(() => job.signal.aborted || jobs.push(job)), { timeout: '1m' })
  await run(queue.enqueue(1))
  await world.pass(69_000)
  await expect(run(jobs[0]!.complete())).rejects.toMatchObject({ code: 'FENCED' })
  expect(await run(queue.counts())).toEqual({ ...NONE, running: 1 })
  await world.pass(2_000)
  expect([await run(queue.counts()), warnings]).toEqual([{ ...NONE, dead: 1 }, [expect.stringContaining('timeout')]])
})

test('a silent worker loses its job after its signal is aborted, and cannot complete it', async () => {
  const { world, db, connect, run } = setUp()
  const frozen = connect()
  let first!: Job
  frozen.db.queue('mail', { backoff: '5s' }).work((job) => untilAborted((first = job)), { ttl: '2s' })
  await run(db.queue('mail').enqueue(1))
  await world.pass(500)
  frozen.clerk.sleep()
  const taken: unknown[] = []
  db.queue('mail').work(({ attempt }) => taken.push({ attempt, isAborted: first.signal.aborted }))
  await world.pass(6_000)
  expect(taken).toEqual([])
  await world.pass(2_000)
  expect(taken).toEqual([{ attempt: 2, isAborted: true }])
  frozen.clerk.wake(() => undefined)
  await expect(run(first.complete(frozen.db.kv.txn().put('k', 'v')))).rejects.toMatchObject({ code: 'FENCED' })
})

test('a worker that has died while it waited delays one job, and uses no attempt', async () => {
  const { world, db, connect, run } = setUp()
  const dead = connect()
  dead.db.queue('mail', { attempts: 1 }).work(() => undefined, { concurrency: 8 })
  await world.pass(500)
  dead.clerk.crash()
  const queue = db.queue('mail')
  const starts: unknown[] = []
  queue.work(({ data, attempt }) => starts.push([data, attempt]))
  for (const data of [1, 2, 3]) await run(queue.enqueue(data))
  await world.pass(500)
  expect(starts).toEqual([
    [2, 1],
    [3, 1],
  ])
  await run(queue.idle())
  expect(starts[2]).toEqual([1, 1])
})

test('a running job that is cancelled is aborted, and cannot be completed', async () => {
  const { world, db, clerk, run } = setUp()
  const queue = db.queue('mail')
  const jobs: Job[] = []
  queue.work((job) => (jobs.push(job), untilAborted(job)))
  const end = (id: string) => run(queue.cancel(id))
  await run(queue.enqueue('old', { id: 'a' }))
  await world.pass(500)
  await end('a')
  await run(queue.idle())
  await world.pass(500)
  expect(jobs[0]!.signal.reason).toMatchObject({ code: 'FENCED' })
  expect(jobs.map(({ data }) => data)).toEqual(['old'])

  // The store refuses the completion even if the worker has not heard of the change, and the worker finds out after a purge.
  await run(queue.enqueue('old', { id: 'b' }))
  await world.pass(500)
  const job = jobs.at(-1)!
  world.driven.listeners.clear()
  await end('b')
  await expect(run(job.complete(db.kv.txn().put('k', 'v')))).rejects.toMatchObject({ code: 'FENCED' })
  clerk.endWatches(new CompactedError(1, 2))
  await world.pass(500)
  expect([job.signal.aborted, await run(db.kv.has('k')), await run(queue.counts())]).toEqual([true, false, NONE])
})

test.each(['a value', 'a range'])('the else branch runs only while the job is held, if %s fails', async (what) => {
  const { world, db, clerk, run } = setUp()
  // The client evaluates the conditions of a view with a schema.
  const kv = db.kv.typed(z.int())
  const queue = db.queue('mail')
  let job!: Job
  queue.work((running) => untilAborted((job = running)))
  await run(kv.txn().put('order', 2).enqueue(queue, 1, { id: 'a' }).commit())
  await world.pass(500)
  const txn = kv.txn().else((t) => t.increment('refunds'))
  if (what === 'a value') txn.if('order', { value: 1 })
  else txn.if('order', { value: 2 }).unchanged({ prefix: 'order' }, 0, 0)
  expect(await run(job.complete(txn))).toMatchObject({ ok: false, results: [{ value: 1 }] })
  expect(await run(queue.get('a'))).toMatchObject({ state: 'running' })

  // The job is cancelled right before the else branch arrives.
  let requests = what === 'a value' ? 1 : 2
  const cancel = { guards: [], comparisons: [], success: [CANCEL_A], failure: [] }
  clerk.onSubmit = ([kind]) => void (kind === OP_TXN && --requests === 0 && world.driven.apply(encodeTxn(cancel)))
  await expect(run(job.complete(txn))).rejects.toMatchObject({ code: 'FENCED' })
  expect(await run(db.kv.get('refunds'))).toBe('1')
})

test('a request whose outcome is unknown loses no job, and uses no attempt', async () => {
  const { world, db, clerk, run, sleep } = setUp()
  const queue = db.queue<number>('mail')
  clerk.onSubmit = ([kind]) => {
    if (kind !== OP_WORK || world.random() > 0.3) return undefined
    return new CoppiceError('lost', { code: 'TIMEOUT', outcome: world.random() < 0.5 ? 'unknown' : 'not-applied' })
  }
  const starts: number[] = []
  queue.work(({ data, attempt }) => (starts.push(data * attempt), sleep(100 * world.random())), { concurrency: 4 })
  const numbers = Array.from({ length: 60 }, (_, i) => i + 1)
  for (const number of numbers) await run(queue.enqueue(number))
  await run(queue.idle())
  expect(starts).toEqual(numbers)
})

test('a drain takes no new job, and waits for the running ones', async () => {
  const { world, db, connect, run, sleep } = setUp()
  const leaving = connect().db
  const queue = db.queue('mail')
  const ended: unknown[] = []
  leaving
    .queue('mail')
    .work(async ({ data, signal }) => ended.push([await sleep(30_000), data, signal.aborted]), { concurrency: 2 })
  await run(queue.enqueue('running'))
  await world.pass(500)
  const drained = leaving.drain()
  await run(queue.enqueue('new', { id: 'a' }))
  await run(drained)
  expect(ended).toEqual([[undefined, 'running', false]])
  expect([await run(queue.counts()), await run(queue.get('a'))]).toMatchObject([{ ...NONE, ready: 1 }, { attempt: 0 }])
  expect(await run(all(db.sessions()))).toEqual([])
})

test('a drain ends, and gives back its job, if the session was suspended meanwhile', async () => {
  const { world, db, clerk, run, sleep } = setUp()
  const queue = db.queue('mail')
  const worker = queue.work(({ signal }) => sleep(60_000).then(() => signal.aborted), { ttl: '10s' })
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(500)
  let isClosed = false
  void worker.close().then(() => (isClosed = true))
  // The store gets the renewals, but the worker gets no reply.
  clerk.onSubmit = () => new CoppiceError('lost', { code: 'TIMEOUT', outcome: 'unknown' })
  await world.pass(15_000)
  clerk.onSubmit = undefined
  await world.pass(60_000)
  expect([isClosed, await run(queue.get('a'))]).toMatchObject([true, { state: 'ready', attempt: 0 }])
})

test('a worker that starts before its group has queues runs the jobs once it has them', async () => {
  const { world, db, clerk, run } = setUp()
  clerk.onSubmit = () => new CoppiceError('unknown operation', { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  const queue = db.queue('mail')
  const worker = queue.work(() => undefined)
  await world.pass(60_000)
  clerk.onSubmit = undefined
  await run(queue.enqueue(1))
  await world.pass(10_000)
  expect([worker.error, await run(queue.counts())]).toEqual([undefined, NONE])
})

test('idle workers send only the keep-alives of their sessions', async () => {
  const { world, db, clerk, connect } = setUp()
  const other = connect()
  for (let i = 0; i < 100; i++) {
    db.queue('mail').work(() => undefined)
    void other.db.session()
  }
  await world.pass(10_000)
  const before = [clerk.submitted, other.clerk.submitted]
  await world.pass(60_000)
  expect(clerk.submitted - before[0]!).toBeLessThanOrEqual(other.clerk.submitted - before[1]! + 1)
})

test('a claim costs no more with many delayed jobs than with few', async () => {
  const costWith = async (delayed: number): Promise<number> => {
    const { world, db, run } = setUp()
    const queue = db.queue('mail')
    for (let added = 0; added < delayed; added += 1_000) {
      const txn = db.kv.txn().dynamic()
      for (let i = 0; i < 1_000; i++) txn.enqueue(queue, i, { delay: '1d' })
      await run(txn.commit())
    }
    queue.work(() => undefined)
    const before = workDone()
    for (let i = 0; i < 20; i++) await run(queue.enqueue(i))
    await world.pass(2_000)
    const cost = workDone() - before
    expect(await run(queue.counts())).toEqual({ ...NONE, delayed })
    return cost
  }
  expect(await costWith(30_000)).toBeLessThan(1.2 * (await costWith(1_000)))
})

test('a snapshot has the jobs and their claims, and an empty queue leaves nothing', async () => {
  const { world, db, run } = setUp()
  const { machine } = world.driven
  const empty = machine.hash()
  const queue = db.queue('mail', { attempts: 1 })
  const worker = queue.work((job) => (job.id === 'dead' ? Promise.reject(new Error('no')) : untilAborted(job)), {
    concurrency: 2,
  })
  for (const id of ['dead', 'running', 'delayed'])
    await run(queue.enqueue(id, { id, delay: id === 'delayed' ? '1h' : 0 }))
  await world.pass(500)
  await run(db.kv.deleteRange({ prefix: '' }))
  expect(await run(queue.counts())).toEqual({ ready: 0, delayed: 1, running: 1, dead: 1 })
  const loaded = world.driven.reloaded().machine
  expect([loaded.hash(), loaded.dueAt]).toEqual([machine.hash(), machine.dueAt])
  for (const id of ['dead', 'running', 'delayed']) await run(queue.cancel(id))
  await run(worker.close())
  expect([machine.hash(), machine.dueAt]).toEqual([empty, Infinity])
})

test('the lists of queues and of dead jobs have several pages', async () => {
  const { db, run } = setUp()
  const names = Array.from({ length: 250 }, (_, i) => `q/${i}`)
  const queue = db.queue('other', { attempts: 1 })
  const txn = db.kv.txn().dynamic()
  for (const name of names) txn.enqueue(db.queue(name), 1).enqueue(queue, 1, { id: name })
  await run(txn.commit())
  const listed = await run(all(db.queues({ prefix: 'q/' })))
  expect(listed.map(({ name }) => name)).toEqual(names.toSorted())
  expect(listed[0]).toEqual({
    ...NONE,
    name: 'q/0',
    ready: 1,
    oldestReadyMs: expect.any(Number),
    workers: 0,
    paused: false,
  })
  queue.work(() => Promise.reject(new Error('no')), { concurrency: 1_000 })
  await run(queue.idle())
  expect((await run(queue.dead().toArray())).map(({ id }) => id)).toEqual(names)
})

test('jobs count towards a quota, which refuses new ones and lets the queue empty', async () => {
  const { db, run } = setUp()
  const queue = db.queue('app/mail')
  for (let i = 0; i < 50; i++) await run(queue.enqueue(i, { id: 'job' + String(i + 10) }))
  await run(db.quotas.set('app/', 1_000))
  await expect(run(queue.enqueue(1))).rejects.toThrow(`uses ${50 * (100 + 14) + 90} bytes`)
  queue.work((job) => job.complete(db.kv.txn().increment('app/sum')))
  await run(queue.idle())
  expect(await run(db.kv.get('app/sum'))).toBe('50')
  await run(queue.enqueue(1))
})

test('bad names, options and data are refused before anything is sent', async () => {
  const { db, clerk, connect } = setUp()
  const queue = db.queue('mail', { schema: z.object({ to: z.string() }) })
  const data = { to: 'ada' }
  const calls: [() => unknown, RegExp][] = [
    [() => db.queue(''), /name of a queue is empty/],
    [() => db.queue('a\0b'), /U\+0000/],
    [() => db.queue('q'.repeat(257)), /limit of 256/],
    [() => db.queue('q', { attempts: 0 }), /attempts must be/],
    [() => db.queue('q', { backoff: 'soon' as never }), /backoff/],
    [() => db.queue('q', { retries: 1 } as never), /unknown option "retries"/],
    [() => queue.enqueue({ to: 1 } as never), /to/],
    [() => queue.enqueue(data, { id: '' }), /id of a job is empty/],
    [() => queue.enqueue(data, { id: 7 as never }), /expected a string/],
    [() => queue.enqueue(data, { id: 'i'.repeat(257) }), /limit of 256/],
    [() => queue.enqueue(data, { delay: NaN }), /delay/],
    [() => queue.enqueue(data, { delay: Infinity }), /ten years/],
    [() => queue.enqueue(data, { ifAbsent: true }), /needs an id/],
    [() => queue.enqueue(data, { id: 'a', ifAbsent: undefined }), /ifAbsent/],
    [() => queue.limit(undefined as never), /or null/],
    [() => queue.limit({}), /give running or rate/],
    [() => queue.limit({ running: -1 }), /running must be/],
    [() => queue.limit({ rate: { max: 0, per: '1s' } }), /max must be/],
    [() => queue.limit({ rate: { max: 1, per: 0 } }), /at least 1 ms/],
    [() => queue.limit({ rate: { max: 1, per: -1 } }), /not a valid duration/],
    [() => queue.limit({ rate: { max: 1, duration: 5 } as never }), /unknown option "duration"/],
    [() => queue.clear(undefined as never), /state must be/],
    [() => queue.clear({ state: 'running' as never }), /cancel it/],
    [() => queue.clear({ state: 'dead', olderThan: undefined as never }), /olderThan/],
    [() => queue.jobs({ state: 'failed' as never }).next(), /state must be/],
    [() => queue.work(() => 0, { onError: 1 as never }), /onError/],
    [() => db.queue('q').enqueue(undefined), /JSON/],
    [() => db.queue('q').enqueue(Uint8Array.of(1)), /must be JSON/],
    [() => queue.work(() => 0, { concurrency: 1_001 }), /concurrency must be/],
    [() => queue.work(() => 0, { ttl: 1 }), /ttl/],
    [() => queue.work(() => 0, { timeout: 0 }), /timeout/],
    [() => connect().db.kv.txn().enqueue(queue, data), /another connection/],
    [() => db.kv.txn().cancel('mail' as never, 'a'), /expected a queue/],
  ]
  for (const [call, message] of calls) await expect((async () => call())()).rejects.toThrow(message)
  expect(clerk.submitted).toBe(0)
})

test('the result of enqueue has the type string, unless its options can have ifAbsent', () => {
  const send = (queue: Queue, options?: JobOptions) => queue.enqueue(1, options)
  const offer = (queue: Queue, options: EnqueueOptions) => queue.enqueue(1, options)
  expectTypeOf(send).returns.resolves.toEqualTypeOf<string>()
  expectTypeOf(offer).returns.resolves.toEqualTypeOf<string | undefined>()
})
