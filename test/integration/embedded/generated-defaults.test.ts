// Storing generated defaults changes neither the order of typed writes nor the number of their log entries.
import { startEmbedded } from '@coppice/embedded'
import type { Kv, Options } from '@coppice/vkv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { ParsedOperation } from '../../../packages/vkv/src/core/wire/operations/operations.js'

async function setUp(generate: () => string = () => crypto.randomUUID(), fields = {}) {
  const cluster = await startEmbedded({ replicas: 1 })
  onTestFinished(() => cluster.close())
  const db = await cluster.connect({ timeout: '50s' })
  const jobs = db.kv.typed<object>(z.object({ id: z.string().default(generate), n: z.number(), ...fields }))
  return { cluster, db, jobs }
}

const KEYS = Array.from({ length: 100 }, (_, i) => `job/${i}`)
const once = (options?: Options) => ({ ...options, idempotencyKey: crypto.randomUUID() })
const txn = (jobs: Kv<string, object>, key: string, n: number) =>
  jobs
    .txn()
    .if(key, { value: { n } })
    .put(key, { n: n + 1 })

/** Each increments `n` if it has the given value. */
const STEPS: [string, (...args: [...Parameters<typeof txn>, Options?]) => Promise<{ ok: boolean }>][] = [
  ['condPut', (jobs, key, n, options) => jobs.condPut(key, { n }, { n: n + 1 }, options)],
  ['keyed condPut', (jobs, key, n, options) => jobs.condPut(key, { n }, { n: n + 1 }, once(options))],
  ['transaction', (jobs, key, n, options) => txn(jobs, key, n).commit(options)],
  [
    'keyed transaction',
    (jobs, key, n, options) =>
      txn(jobs, key, n)
        .else((t) => t.delete(key))
        .commit(once(options)),
  ],
]

test.each(STEPS)('in a burst, each %s that omits a default keeps its place with one log entry', async (_, step) => {
  const { db, jobs } = await setUp()
  const keys = KEYS.slice(0, 50)
  const burst = async () => {
    const calls = keys.flatMap((key) => [jobs.put(key, { n: 0 }), step(jobs, key, 0), step(jobs, key, 1)])
    const versions = (await Promise.all(calls)).map((result) => ('version' in result ? result.version : -1))
    expect(versions).toEqual(versions.toSorted((a, b) => a - b))
    expect(await jobs.getMany(keys)).toMatchObject(keys.map(() => ({ n: 2 })))
  }
  // The first burst also switches the group's version.
  await burst()
  const before = await jobs.put('other', { n: 0 })
  await burst()
  expect((await db.kv.put('other', '')).version - before.version).toBeLessThan(3.5 * keys.length)
  expect(await step(jobs, KEYS[0]!, 0)).toMatchObject({ ok: false })
})

let draws = 0

test.each<[string, () => string]>([
  ['is long', () => crypto.randomUUID().repeat(100)],
  ['often repeats', () => (++draws % 7 < 4 ? 'a' : 'b')],
])('a generated default that %s is stored, and a condition may omit it', async (_, generate) => {
  const { db, jobs } = await setUp(generate)
  for (const [, step] of STEPS) {
    await Promise.all(KEYS.map((key) => jobs.put(key, { n: 0 })))
    const results = await Promise.all(KEYS.map((key) => step(jobs, key, 0)))
    expect(results.filter(({ ok }) => !ok)).toHaveLength(0)
  }
  for await (const { value } of db.kv.range({ prefix: 'job/' })) expect(value).toContain('"id"')
})

test.each(STEPS.slice(0, 3))('a %s may omit a default that its process has not yet seen vary', async (_, step) => {
  const { db, jobs } = await setUp()
  await jobs.put('k', { n: 0 })
  const unlucky = db.kv.typed<object>(z.object({ id: z.string().default(() => 'a'), n: z.number() }))
  expect(await step(unlucky, 'k', 0)).toMatchObject({ ok: true })
})

test('among many defaults, each time is stored and each constant is compared', async () => {
  const today = () => new Date().toDateString()
  const constants = Object.fromEntries(KEYS.map((key) => [key, z.number().default(0)]))
  const { db, jobs } = await setUp(today, { ...constants, day: z.string().default(today) })
  await jobs.put('k', { n: 0, 'job/7': 1 })
  expect(await jobs.condPut('k', { n: 0 }, { n: 1 })).toMatchObject({ ok: false })
  await jobs.put('k', { n: 0, id: 'given' })
  expect(Object.keys(JSON.parse((await db.kv.get('k'))!))).toEqual(['n', 'id', 'day'])
})

/** Makes the servers refuse the operations of vkv/11 as 0.7.0 does, and returns a set that gets each of them. */
function refuseVkv11(): Set<string> {
  const refusals = new Set<string>()
  const { parse } = ParsedOperation.prototype
  const spy = vi.spyOn(ParsedOperation.prototype, 'parse').mockImplementation(function (
    this: ParsedOperation,
    ...args
  ) {
    const problem = parse.apply(this, args)
    if (this.since < 11) return problem
    refusals.add(args[0].subarray(args[1], args[2]).join())
    return 'idempotency key has unknown flags 2'
  })
  onTestFinished(() => spy.mockRestore())
  return refusals
}

test.each(STEPS)('a %s that omits a default fails once somebody has written that field', async (_, step) => {
  for (const isOlder of [false, true]) {
    const { jobs } = await setUp()
    if (isOlder) refuseVkv11()
    await jobs.put('k', { n: 0 })
    const racers = await Promise.all(['a', ' b ', 'c'].map((id) => jobs.condPut('k', { n: 0 }, { n: 0, id })))
    expect(racers.filter(({ ok }) => ok)).toHaveLength(1)
    expect(await step(jobs, 'k', 0)).toMatchObject({ ok: false })
    await jobs.put('k', { n: 0 })
    expect(await jobs.condPut('k', await jobs.get('k'), { n: 1 })).toMatchObject({ ok: true })
  }
})

test.each([false, true])(
  'a JSON view compares what it has read despite the marks (older group: %s)',
  async (isOlder) => {
    const { db, jobs } = await setUp()
    if (isOlder) refuseVkv11()
    const json = db.kv.json<object>()
    await jobs.put('k', { n: 0 })
    const read = { ...(await json.get('k')) }
    const holds = async (condition: object) =>
      (
        await json
          .txn()
          .if('k', condition)
          .put('then', {})
          .else((t) => t.delete('then'))
          .commit(once())
      ).ok
    const verdicts = async () => [await holds({ value: read }), await holds({ valueNot: read })]
    expect(await verdicts()).toEqual([true, false])
    expect((await json.condPut('k', read, { n: 1 })).ok).toBe(true)
    await jobs.put('k', { n: 0 })
    expect(await verdicts()).toEqual([false, true])
    await json.put('k', read)
    expect(await verdicts()).toEqual([true, false])
  },
)

test.each([false, true])(
  'a condition on a marked value that a JSON view has returned keeps its place (older group: %s)',
  async (isOlder) => {
    const { db, jobs } = await setUp()
    if (isOlder) refuseVkv11()
    const json = db.kv.json<object>()
    const swaps = [
      (from: object, to: object) => json.condPut('k', from, to),
      (from: object, to: object) => json.txn().if('k', { value: from }).put('k', to).commit(),
      (from: object, to: object) => json.txn().if('k', { value: from }).put('k', to).commit(once()),
    ]
    for (const swap of swaps) {
      await jobs.put('k', { n: 0 })
      const read = (await db.kv.json<object>().get('k'))!
      const calls = [swap(read, { n: 1 }), swap({ n: 1 }, { n: 2 }), swap(read, { n: 3 }), json.put('k', { n: 4 })]
      expect(await Promise.all(calls)).toMatchObject([{ ok: true }, { ok: true }, { ok: false }, {}])
      expect(await json.get('k')).toEqual({ n: 4 })
    }
  },
)

test('a value that names one generated default and omits another is equal, and not also unequal', async () => {
  const { jobs } = await setUp(undefined, { token: z.string().default(() => crypto.randomUUID()) })
  await jobs.put('k', { n: 0 })
  const { id } = (await jobs.get('k')) as { id: string }
  const holds = async (condition: object) => (await jobs.txn().if('k', condition).commit()).ok
  for (const value of [
    { n: 0, id },
    { n: 0, id: 'other' },
  ])
    expect([await holds({ value }), await holds({ valueNot: value })]).toEqual([value.id === id, value.id !== id])
})

test('each option of a union has its own default, and a dated URL is no time', async () => {
  const { db } = await setUp()
  const option = (kind: string, at: () => number) => z3.object({ kind: z3.literal(kind), at: z3.number().default(at) })
  const events = z3.array(z3.union([option('draft', () => 0), option('sent', () => Math.floor(Date.now() / 1_000))]))
  const url = z3.string().default(() => `https://example.com/api/${new Date().getFullYear()}-01-01`)
  const view = db.kv.typed<object>(z3.object({ events, url }))
  for (const key of ['first', 'second']) {
    await view.put(key, { events: [{ kind: 'draft' }, { kind: 'sent' }] })
    expect(await db.kv.json().get(key)).toEqual({
      events: [{ kind: 'draft' }, { kind: 'sent', at: expect.any(Number) }],
    })
  }
})

test('an omitted object is stored without the constant defaults of its fields', async () => {
  const meta = z.object({ at: z.number().default(Date.now), role: z.string().default('user') }).prefault({})
  const origin = z.object({ at: z.number(), by: z.string() }).default(() => ({ at: Date.now(), by: 'me' }))
  const release = new Date().toLocaleDateString('en-US', { dateStyle: 'short' }).replaceAll('/', '.')
  const { db, jobs } = await setUp(() => release, { meta, origin })
  await jobs.put('k', { n: 0 })
  const at = expect.any(Number)
  expect(await db.kv.json().get('k')).toEqual({ n: 0, meta: { at }, origin: { at, by: 'me' } })
})

test('a write that omits only constants needs no further parse', async () => {
  const count = vi.fn(() => true)
  const { jobs } = await setUp(() => 'constant', { n: z.number().refine(count) })
  await jobs.put('k', { n: 0 })
  count.mockClear()
  await jobs.put('k', { n: 0, id: 'given' })
  const calls = count.mock.calls.length
  await jobs.put('k', { n: 0 })
  expect(count.mock.calls.length).toBeLessThanOrEqual(2 * calls)
})

test('an older group refuses only the first of a burst of keyed puts, and all keep their places', async () => {
  const { jobs } = await setUp()
  const refusals = refuseVkv11()
  const calls = KEYS.flatMap((key) => [jobs.put(key, { n: 0 }, once()), jobs.put(key, { n: 1 })])
  const versions = (await Promise.all(calls)).map(({ version }) => version)
  expect(versions).toEqual(versions.toSorted((a, b) => a - b))
  expect(refusals.size).toBe(1)
})

test.each(STEPS)('in an older group, the client evaluates a %s that omits a default', async (_, step) => {
  const { jobs } = await setUp()
  refuseVkv11()
  await Promise.all(KEYS.flatMap((key) => [jobs.put(key, { n: 0 }), step(jobs, key, 0)]))
  expect(await Promise.all(KEYS.map((key) => jobs.get(key)))).toMatchObject(KEYS.map(() => ({ n: 1 })))
  expect(await step(jobs, KEYS[0]!, 0)).toMatchObject({ ok: false })
})

test.each(STEPS)('in an older group, resolve knows whether an aborted %s has written', async (_, step) => {
  const { db, jobs } = await setUp()
  refuseVkv11()
  const submit = db.clerk.submit.bind(db.clerk)
  await step(jobs, 'k', 0)
  for (const abortedRequest of [1, 2]) {
    await jobs.put('k', { n: 0 })
    const controller = new AbortController()
    let requests = 0
    db.clerk.submit = (...args) => {
      const reply = submit(...args)
      if (++requests === abortedRequest) setImmediate(() => controller.abort())
      return reply
    }
    const outcome = await step(jobs, 'k', 0, { signal: controller.signal }).then(
      () => 'applied',
      async (error) => (await db.resolve(error)).outcome,
    )
    expect(await jobs.get('k')).toMatchObject({ n: outcome === 'applied' ? 1 : 0 })
  }
})

test.each(STEPS)('in an older group, each %s of a chain keeps its place', async (_, step) => {
  const { jobs } = await setUp()
  refuseVkv11()
  const keys = KEYS.slice(0, 20)
  const calls = keys.flatMap((key) => [
    jobs.put(key, { n: 0 }),
    step(jobs, key, 0),
    step(jobs, key, 1),
    jobs.delete(key),
  ])
  expect((await Promise.all(calls)).filter((result) => 'ok' in result && !result.ok)).toEqual([])
  expect(await Promise.all(keys.map((key) => jobs.get(key)))).toEqual(keys.map(() => undefined))
})

const MANY = Array.from({ length: 300 }, (_, i) => `job/${i}`)

test.each(STEPS)(
  'in a large burst, each %s keeps the order of its key, and shares its round trips',
  async (_, step) => {
    const { db, jobs } = await setUp()
    const read = db.clerk.read.bind(db.clerk)
    const readAnswer = db.clerk.readAnswer.bind(db.clerk)
    let [reading, mostReading] = [0, 0]
    const counted = <T>(reply: Promise<T>): Promise<T> => {
      mostReading = Math.max(mostReading, ++reading)
      return reply.finally(() => reading--)
    }
    db.clerk.read = (...args) => counted(read(...args))
    db.clerk.readAnswer = (...args) => counted(readAnswer(...args))
    const chains = MANY.map((key) =>
      Promise.all([
        jobs.put(key, { n: 0 }),
        step(jobs, key, 0),
        step(jobs, key, 1),
        jobs.put(key, { n: 7 }),
        step(jobs, key, 7),
      ]),
    )
    expect((await Promise.all(chains)).flat().filter((result) => 'ok' in result && !result.ok)).toEqual([])
    expect(mostReading).toBeGreaterThan(MANY.length / 10)
    expect(await jobs.getMany(MANY)).toMatchObject(MANY.map(() => ({ n: 8 })))
  },
)

test.each(STEPS)('a chain of more than a hundred of %s on one key keeps its order', async (_, step) => {
  const { db, jobs } = await setUp()
  const first = jobs.put('k', { n: 0 })
  const steps = Array.from({ length: 120 }, (_, n) => step(jobs, 'k', n))
  const [last] = await Promise.all([db.kv.txn().get('k').commit(), db.kv.deleteRange({ prefix: 'k' }), first])
  expect((await Promise.all(steps)).filter(({ ok }) => !ok)).toEqual([])
  expect([JSON.parse(last.results[0]!.value).n, await jobs.get('k')]).toEqual([120, undefined])
})

test('the release of a lock follows any number of conditions that it guards', async () => {
  const { db, jobs } = await setUp()
  const lock = await db.lock('jobs')
  const guarded = jobs.guarded([lock.guard])
  const calls = MANY.flatMap((key) => [guarded.put(key, { n: 0 }), guarded.condPut(key, { n: 0 }, { n: 1 })])
  await Promise.all([...calls, lock.release()])
  expect(await jobs.getMany(MANY)).toMatchObject(MANY.map(() => ({ n: 1 })))
})

test('a condition that loses a race is repeated before the later writes of its key', async () => {
  const { cluster, db, jobs } = await setUp()
  const rival = (await cluster.connect()).kv.typed<object>(
    z.object({ id: z.string().default(() => crypto.randomUUID()), n: z.number() }),
  )
  await jobs.put('k', { n: 0 })
  const read = db.clerk.read.bind(db.clerk)
  vi.spyOn(db.clerk, 'read').mockImplementationOnce((...args) => read(...args).finally(() => rival.put('k', { n: 0 })))
  const [swapped] = await Promise.all([jobs.condPut('k', { n: 0 }, { n: 1 }), jobs.put('k', { n: 2 })])
  expect([swapped.ok, await jobs.get('k')]).toMatchObject([true, { n: 2 }])
})

test('calls that give up while they wait for a condition are not applied, and the others keep their order', async () => {
  const { db, jobs } = await setUp()
  const controller = new AbortController()
  const { signal } = controller
  const calls = Promise.allSettled([
    jobs.put('k', { n: 0 }),
    jobs.condPut('k', { n: 0 }, { n: 1 }),
    jobs.condPut('k', { n: 1 }, { n: 8 }, { signal }),
    jobs.put('k', { n: 9 }, { signal }),
    jobs.condPut('k', { n: 1 }, { n: 2 }),
  ])
  controller.abort()
  const aborted = { reason: { code: 'ABORTED', outcome: 'not-applied' } }
  expect(await calls).toMatchObject([{}, { value: { ok: true } }, aborted, aborted, { value: { ok: true } }])
  const closing = Promise.allSettled([jobs.condPut('k', { n: 2 }, { n: 3 }), jobs.put('k', { n: 4 })])
  await db.close()
  expect(await closing).toMatchObject([{ reason: { code: 'CLOSED' } }, { reason: { code: 'CLOSED' } }])
})

test('a condition that omits a field without a default does not match a value that has it', async () => {
  const { db } = await setUp()
  const token = z.string().transform((text) => text || crypto.randomUUID())
  const view = db.kv.typed(z.object({ n: z.number(), token: token.optional() }))
  await Promise.all([view.put('generated', { n: 0, token: '' }), db.kv.put('edited', '{"n":0,"token": "a" }')])
  for (const key of ['generated', 'edited']) expect((await view.condPut(key, { n: 0 }, { n: 1 })).ok).toBe(false)
})
