// Typed views without `exact`: their cost is linear, they store generated defaults, and every kind of read counts.
import * as v from 'valibot'
import { afterEach, expect, test, vi } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { CoppiceError } from '@coppice/protocol'
import { Db, type Kv, type StandardSchema } from '@coppice/vkv/core'
import { World } from '../../unit/vkv/memory-clerk.js'

function setUp() {
  const world = new World(1)
  world.driven.machine.use('vkv/11')
  const db = new Db(world.client(), world.ports)
  return { world, db, kv: db.kv }
}

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

const uuid = (): string => crypto.randomUUID()
const id = z.string().default(uuid)
const ms = z.codec(z.number(), z.date(), { decode: (time) => new Date(time), encode: (date) => date.getTime() })

test.each<[string, StandardSchema<unknown>, object?]>([
  ['an id', z.object({ id })],
  ['a time in milliseconds', z.object({ at: z.number().default(() => Date.now()) })],
  ['an expiry in seconds', z3.object({ at: z3.number().default(() => Math.floor(Date.now() / 1_000) + 86_400) })],
  ['a year', z3.object({ year: z3.number().default(() => new Date().getFullYear()) })],
  ['a date', v.object({ at: v.optional(v.date(), () => new Date()) })],
  ['a day', z.object({ day: z.string().default(() => new Date().toDateString()) })],
  ['an id made of the time', z.object({ id: z.string().default(() => Date.now().toString(36)) })],
  ['a time under a codec', z.object({ at: ms.default(() => new Date()) })],
  ['an id in each element', z.array(z.object({ id })), [{}, { id: 'given' }, {}]],
  ['an id within a default', z.object({ meta: z.object({ id }).prefault({}) })],
  ['an id that a transform converts', z.object({ id: id.transform((each) => `job-${each}`) })],
  ['an id that a transform renames', z.object({ id }).transform((job) => ({ key: job.id }))],
  ['an id with a derived field', z.strictObject({ id }).transform((job) => ({ ...job, url: `/${job.id}` }))],
  ['an id from a transform', z.object({ id: z.string().transform((each) => each || uuid()) }), { id: '' }],
])('%s is the same at every read', async (_, schema, value = {}) => {
  vi.useFakeTimers({ toFake: ['Date'] })
  const { world, kv } = setUp()
  const view = kv.typed(schema)
  await world.run(Promise.all([view.put('a', value), view.putMany([{ key: 'b', value }]), view.register('c', value)]))
  const first = await world.run(view.getMany(['a', 'b', 'c']))
  vi.setSystemTime(Date.now() + 2 * 86_400_000)
  expect(await world.run(view.getMany(['a', 'b', 'c']))).toEqual(first)
})

const job = z.object({ id, name: z.string(), tries: z.number().default(3), since: z.date().default(new Date(0)) })

test('a constant default is not stored, and a compared value may omit a generated one', async () => {
  const { world, kv } = setUp()
  const jobs = kv.typed<object>(job)
  await world.run(jobs.put('k', { name: 'a' }))
  expect(await world.run(kv.json().get('k'))).toEqual({ name: 'a', id: expect.any(String) })
  const matches = async (expected: object) => (await world.run(jobs.condPut('k', expected, { name: 'a' }))).ok
  expect([await matches({ name: 'a' }), await matches({ name: 'b' })]).toEqual([true, false])
  expect(await matches({ name: 'a', id: 'other' })).toBe(false)
})

test.each<[string, unknown, unknown]>([
  ['a day', new Date(Date.now() - 90 * 86_400_000).toISOString().slice(0, 10), '2020-01-01'],
  ['a year', new Date().getFullYear() + 1, 80],
  ['this year', new Date().getFullYear(), 80],
  ['this month', new Date().toISOString().slice(0, 7), '2020-01'],
  ['the start of the process', Date.now() - 1_001, 80],
])('a compared value that omits a constant like %s matches only that constant', async (_, constant, other) => {
  const { world, kv } = setUp()
  const view = kv.typed<object>(z.object({ field: z.unknown().default(constant) }))
  await world.run(view.put('k', {}))
  expect(await world.run(kv.json().get('k'))).toEqual({})
  const matches = async () => (await world.run(view.condPut('k', {}, { field: other }))).ok
  expect([await matches(), await matches()]).toEqual([true, false])
})

test.each<[string, () => unknown]>([
  ['the time', () => new Date().toISOString()],
  ['the day', () => new Date().toDateString()],
  ['an expiry', () => Date.now() + 30 * 86_400_000],
])('a compared value may omit %s that was generated a week ago', async (_, generate) => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2030-03-01T14:31:07Z') })
  const { world, kv } = setUp()
  const view = kv.typed<object>(z.object({ field: z.unknown().default(generate) }))
  await world.run(view.put('k', {}))
  vi.setSystemTime(Date.now() + 7 * 86_400_000)
  expect(await world.run(view.condPut('k', {}, {}))).toMatchObject({ ok: true })
})

const dayIn = (days: number): string => new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10)

test.each<[string, StandardSchema<object>]>([
  ['zod 3', z3.object({ since: z3.string().default(dayIn(0)), due: z3.string().default(() => dayIn(30)) })],
  ['valibot', v.object({ since: v.optional(v.string(), dayIn(0)), due: v.optional(v.string(), () => dayIn(30)) })],
  [
    'dates of zod 4',
    z.object({ since: z.date().default(new Date()), due: z.date().default(() => new Date(dayIn(30))) }),
  ],
  ['texts of zod 4', z.object({ since: z.string().default(dayIn(-2)), due: z.string().default(() => dayIn(0)) })],
])('with %s, a generated day is stored, and a constant one is not', async (_, schema) => {
  const { world, kv } = setUp()
  await world.run(kv.typed(schema).put('k', {}))
  expect(await world.run(kv.json().get('k'))).toEqual({ due: expect.any(String) })
})

test('a schema never sees another Date than the global one', async () => {
  const { world, kv } = setUp()
  const seen = new Set([Date])
  const at = z.number().default(() => seen.add(Date) && Date.now())
  await world.run(kv.typed(z.object({ at, kept: z.number().default(Date.now) })).put('k', {}))
  expect(await world.run(kv.json().get('k'))).toEqual({ at: expect.any(Number), kept: expect.any(Number) })
  expect(seen.size).toBe(1)
})

const once = { idempotencyKey: 'once' }

test.each<[string, (view: Kv<string, object>, value: object) => Promise<unknown>]>([
  ['put', (view, value) => view.put('k', value, once)],
  ['putMany', (view, value) => view.putMany([{ key: 'k', value }], once)],
  ['txn', (view, value) => view.txn().put('k', value, { ttl: '1h' }).commit(once)],
  ['condPut', (view, value) => view.condPut('k', undefined, value, once)],
])('a %s with an idempotency key stores a generated default, and can be repeated', async (_, write) => {
  for (const exact of [false, true]) {
    const { world, kv } = setUp()
    const jobs = kv.typed<object>(job, { exact })
    const writeAndRead = async () => [await world.run(write(jobs, { name: 'a' })), await world.run(jobs.get('k'))]
    expect(await writeAndRead()).toEqual(await writeAndRead())
    await expect(world.run(write(jobs, { name: 'b' }))).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
  }
})

test.each([
  ['has older members', { unsupported: true }, 'not yet', 6],
  ['has an older primary', {}, 'idempotency key has unknown flags 2', 2],
  ['is held', {}, 'this operation needs the data format vkv/11', 2],
])(
  'a group that %s gets the keyed put of an older client, and is asked only once',
  async (_, fields, message, tries) => {
    const { world } = setUp()
    const clerk = world.client()
    const submit = clerk.submit.bind(clerk)
    const refusal = new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied', ...fields })
    const spy = vi
      .spyOn(clerk, 'submit')
      .mockImplementation((...call) => (call[0][1] === 2 ? Promise.reject(refusal) : submit(...call)))
    const { kv } = new Db(clerk, world.ports)
    for (const key of 'ab') await world.run(kv.typed(job).put(key, { name: 'a' }, { idempotencyKey: key }))
    expect(await world.run(kv.json().get('a'))).toEqual({ name: 'a' })
    expect(spy).toHaveBeenCalledTimes(tries + 1)
  },
)

test('a put with an idempotency key is the operation of a client that stores no defaults', async () => {
  const { world, kv } = setUp()
  const put = (view: Kv<string, object>, name: string, ttl: number) =>
    world.run(view.put('k', { name }, { idempotencyKey: 'once', ttl }))
  const jobs = kv.typed<object>(job)
  const first = await put(jobs, 'a', 60_000)
  expect([await put(jobs, 'a', 60_000), await put(kv.json(), 'a', 60_000)]).toEqual([first, first])
  await expect(put(jobs, 'a', 90_000)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
  await expect(put(jobs, 'b', 60_000)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
})

test.each<[string, (view: Kv<string, object>, options: { idempotencyKey: string }) => Promise<unknown>]>([
  ['put', (view, options) => view.put('k', { name: 'a' }, options)],
  ['putMany', (view, options) => view.putMany([{ key: 'k', value: { name: 'a' } }], options)],
  ['condPut', async (view, options) => (await view.condPut('k', undefined, { name: 'a' }, options)).ok],
])('a %s with an idempotency key repeats that of a client that stores no defaults', async (_, write) => {
  const { world, kv } = setUp()
  const first = await world.run(write(kv.json(), { idempotencyKey: 'once' }))
  expect(await world.run(write(kv.typed<object>(job), { idempotencyKey: 'once' }))).toEqual(first)
})

test.each<[string, (view: Kv<string, object>, db: Db) => Promise<object | undefined>]>([
  ['a get', (view) => view.get('api')],
  ['a large mirror', async (view) => (await view.mirror()).get('api')],
  ['the iterator of a mirror', async (view) => (await view.mirror()).values().next().value],
  ['the start of a large listing of a mirror', async (view) => [...(await view.mirror()).values()][0]],
  [
    'a get before other reads of a mirror',
    async (view) => {
      const [mirror, value] = [await view.mirror(), await view.get('api')]
      mirror.get('large')
      return value
    },
  ],
  [
    'a mirror that is closed afterwards',
    async (view) => {
      const mirror = await view.mirror()
      const value = mirror.get('api')
      mirror.close()
      return value
    },
  ],
  [
    'a cache that is closed afterwards',
    async (view, db) => {
      const cache = db.cached({ of: view })
      const value = await cache.get('api')
      await cache.close()
      return value
    },
  ],
  [
    'a get before large events of a watch',
    async (view) => {
      const value = await view.get('api')
      for await (const event of view.watch('large', { from: 1 })) if (event.type === 'put') break
      return value
    },
  ],
  ['a cache', (view, db) => db.cached({ of: view }).get('api')],
  [
    'a watch',
    async (view) => {
      for await (const event of view.watch('api', { from: 1 })) if (event.type === 'put') return event.value
      return undefined
    },
  ],
])('a value from %s is not written back if that would reset a field', async (_, read) => {
  const { world, db, kv } = setUp()
  const region = z
    .string()
    .default('eu')
    .transform((text) => text || undefined)
  await world.run(kv.json().put('s/api', { region: '', replicas: 1 }))
  await world.run(kv.json().put('s/large', { region: 'x'.repeat(1_100_000), replicas: 1 }))
  const view = kv.typed<object>(z.object({ region, replicas: z.number() }), { prefix: 's/' })
  const before = await world.run(read(view, db))
  await expect(world.run(view.put('api', { ...before, replicas: 2 }))).rejects.toMatchObject({ path: ['region'] })
})

test.each(['list', 'record'])('an update of a %s parses JSON in proportion to its size', async (kind) => {
  const route = z
    .object({ host: z.string(), port: z.number().optional(), targetPort: z.number().optional() })
    .transform(({ host, targetPort, port = targetPort }) => ({ host, port, url: `${host}:${port}` }))
  const parse = vi.spyOn(JSON, 'parse')
  const parsedLength = async (length: number): Promise<number> => {
    const { world, kv } = setUp()
    const routes = Array.from({ length }, (_, i) => ({ host: 'h', [i < 5 ? 'targetPort' : 'port']: 80 }))
    await world.run(kv.json().put('k', kind === 'list' ? routes : { ...routes }))
    const view = kv.typed<Record<number, object>>(kind === 'list' ? z.array(route) : z.record(z.string(), route))
    parse.mockClear()
    await world.run(view.update('k', (all) => Object.assign(all!, { 9: { ...all![9], host: 'moved' } })))
    return parse.mock.calls.reduce((sum, [text]) => sum + text.length, 0)
  }
  expect(await parsedLength(400)).toBeLessThan(5 * (await parsedLength(100)))
})

test.each([
  [{ value: { name: 'a' } }, true],
  [{ value: { name: 'other' } }, false],
  [{ valueNot: { name: 'a' } }, false],
])(
  'a keyed transaction whose condition %j omits a generated default gives %s, also when repeated',
  async (condition, ok) => {
    const { world, kv } = setUp()
    const jobs = kv.typed<object>(job)
    await world.run(jobs.put('k', { name: 'a' }))
    const txn = () =>
      jobs
        .txn()
        .if('k', condition)
        .put('k', { name: 'then' })
        .else((t) => t.put('k', { name: 'else' }))
    const first = await world.run(txn().commit(once))
    expect(first.ok).toBe(ok)
    expect(await world.run(txn().commit(once))).toEqual(first)
    expect(await world.run(jobs.get('k'))).toMatchObject({ name: ok ? 'then' : 'else' })
  },
)

test('a group before vkv/11 recognizes a repeated transaction whose conditions omit generated defaults', async () => {
  const { world, kv } = setUp()
  const clerk = world.client()
  const refusal = new CoppiceError('unknown flags 2', { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  clerk.onSubmit = ([kind, flags]) => (kind === 20 && flags === 2 ? refusal : undefined)
  const jobs = new Db(clerk, world.ports).kv.typed<object>(job)
  const value = { name: 'a' }
  const take = (view: Kv<string, object>, name: string) =>
    world.run(view.txn().if('k', { value }).if('l', { value }).delete('k').put('l', { name }).commit(once))
  for (const key of 'klk') await world.run(jobs.put(key, value))
  const first = await take(jobs, 'b')
  expect([first.ok, await take(jobs, 'b')]).toEqual([true, first])
  await world.run(jobs.put('k', value))
  expect([await take(jobs, 'b'), await take(kv.typed<object>(job), 'b')]).toEqual([first, first])
  await expect(take(jobs, 'c')).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
})

test('only a repeated condPut reads the stored defaults, and it warns if it cannot', async () => {
  const { world } = setUp()
  const clerk = Object.assign(world.client(), { diagnostics: { warn: vi.fn() } })
  const read = vi.spyOn(clerk, 'read').mockRejectedValue(new Error('the token may not read'))
  const jobs = new Db(clerk as never, world.ports).kv.typed<object>(job)
  const create = () => world.run(jobs.condPut('k', undefined, { name: 'a' }, once))
  await create()
  expect(read).not.toHaveBeenCalled()
  expect(await create()).toMatchObject({ ok: true })
  expect(clerk.diagnostics.warn).toHaveBeenCalledWith(expect.stringContaining('the token may not read'))
})

test.each(['markdown', 'newsletter', 'Plan 2027'])('a function that returns "%s" gives a constant', async (word) => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2027-03-01T14:31:07Z') })
  const { world, kv } = setUp()
  const short = z3.string().default(() => Date.now().toString(36))
  const view = kv.typed<object>(z3.object({ short, tags: z3.array(z3.string()).default(() => [word]) }))
  await world.run(view.put('k', {}))
  expect(await world.run(kv.json().get('k'))).toEqual({ short: expect.any(String) })
  await world.run(view.put('k', { tags: ['other'] }))
  expect(await world.run(view.condPut('k', {}, {}))).toMatchObject({ ok: false })
})
