// Typed values: what is written does not drift or turn into a default, and one invalid value does not stop a reader.
import * as v from 'valibot'
import { expect, expectTypeOf, test } from 'vitest'
import * as z from 'zod'
import * as mini from 'zod/mini'
import * as z3 from 'zod/v3'
import { InvalidValueError, type Kv, type Schema, type StandardSchema } from '@coppice/vkv/core'
import { startEmbedded } from '@coppice/embedded'
import fc from '../../../kit/seeded-fast-check.ts'
import { setUp, type AnySchema } from './typed-support.ts'

const SECONDS = { decode: (seconds: number) => seconds * 1_000, encode: (ms: number) => ms / 1_000 }
const date = fc.date({ noInvalidDate: true })
const text = fc.oneof(
  fc.string(),
  date.map((each) => each.toISOString()),
)
const hex = z.codec(z.string(), z.instanceof(Uint8Array), {
  decode: (digits) => new Uint8Array(Buffer.from(digits, 'hex')),
  encode: (bytes) => Buffer.from(bytes).toString('hex'),
})

type Kind = readonly [schema: z.ZodType, values: fc.Arbitrary<unknown>]
const REVERSIBLE: readonly Kind[] = [
  [z.string(), text],
  [z.number(), fc.integer()],
  [z.date(), date],
  [z.coerce.date(), date],
  [z.stringbool(), fc.boolean()],
  [hex, fc.uint8Array()],
  [z.codec(z.number(), z.number(), SECONDS), fc.integer().map(SECONDS.decode)],
  [z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String }), fc.bigInt()],
  [
    z.codec(z.array(z.number()), z.set(z.number()), { decode: (list) => new Set(list), encode: (set) => [...set] }),
    fc.array(fc.integer()).map((list) => new Set(list)),
  ],
]
const LOSSY: readonly Kind[] = [
  [z.number().transform(SECONDS.decode), fc.nat(2)],
  [z.string().transform((each) => `${each} `), text],
  [z.unknown(), fc.constantFrom<unknown>(NaN, new Map([[1, 2]]), /a/, 1n)],
  [
    z.object({ s: z.number().optional() }).transform(({ s }) => (s === undefined ? {} : { ms: s * 1_000 })),
    fc.nat().map((ms) => ({ ms })),
  ],
]

/** These schemas change a value once, and then keep the result. */
const NORMALIZING: readonly Kind[] = [
  [z.union([z.date(), z.string()]), fc.oneof(date, text)],
  [z.unknown(), fc.constantFrom<unknown>([undefined], new URL('https://a.example'))],
  [z.codec(z.number(), z.number(), { ...SECONDS, encode: (ms) => Math.round(ms / 1_000) }), fc.nat()],
  [z.string().transform((each) => each.replace(/^a/, '')), fc.constantFrom('ab', 'b')],
  [z.number().transform((ms) => Math.floor(ms / 1_000)), fc.nat(999)],
]

/** Random nested schemas over these leaves, each with a value of its output type. */
function samples(leaves: readonly Kind[]) {
  const { kind } = fc.letrec<{ kind: Kind }>((tie) => ({
    kind: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(...leaves),
      tie('kind').map(([schema, values]): Kind => [z.array(schema), fc.array(values, { maxLength: 3 })]),
      tie('kind').map(([schema, values]): Kind => [z.union([z.null(), schema]), fc.option(values)]),
      fc
        .tuple(tie('kind'), tie('kind'))
        .map(([a, b]): Kind => [
          z.object({ a: a[0], b: b[0] }),
          fc.record({ a: a[1], b: b[1] }, { noNullPrototype: true }),
        ]),
    ),
  }))
  return kind.chain(([schema, values]) => values.map((value) => ({ schema, value })))
}

test.each([
  ['dates and codecs read back as they were written, also after an update', REVERSIBLE, false],
  [
    'a value of any schema reads back as it was written, or is not written',
    [...REVERSIBLE, ...LOSSY, ...NORMALIZING],
    true,
  ],
])('%s', async (_title, leaves, refuses) => {
  const { world, kv } = setUp()
  let [keys, refused] = [0, 0]
  const property = fc.property(samples(leaves), async ({ schema, value }) => {
    const [typed, key] = [kv.typed(schema), `k${keys++}`]
    const error = await world.run(
      typed.put(key, value).then(
        () => undefined,
        (failure: unknown) => failure,
      ),
    )
    if (error !== undefined && refuses) {
      refused++
      expect(error).toMatchObject({ code: 'INVALID_VALUE', outcome: 'not-applied' })
      expect(await world.run(kv.get(key))).toBeUndefined()
      return
    }
    expect(error).toBeUndefined()
    const read = await world.run(typed.get(key))
    expect(read).toStrictEqual(value)
    await world.run(typed.update(key, (old) => old))
    expect(await world.run(typed.get(key))).toStrictEqual(read)
  })
  await fc.assert(property, { numRuns: 400 })
  expect(refused > 0).toBe(refuses)
})

test('an update keeps the stored form of a codec, and is refused behind a transform', async () => {
  const { world, kv } = setUp()
  const bump = (schema: StandardSchema<{ timeout: number; n: number }>) =>
    world.run(kv.typed(schema).update('k', (old) => ({ ...old!, n: old!.n + 1 })))
  await world.run(kv.put('k', '{"timeout":30,"n":0}'))
  await bump(z.object({ timeout: z.codec(z.number(), z.number(), SECONDS), n: z.number() }))
  await bump(mini.object({ timeout: mini.codec(mini.number(), mini.number(), SECONDS), n: mini.number() }))
  for (const schema of [
    z.object({ timeout: z.number().transform(SECONDS.decode), n: z.number() }),
    v.object({ timeout: v.pipe(v.number(), v.transform(SECONDS.decode)), n: v.number() }),
  ])
    await expect(bump(schema)).rejects.toMatchObject({ code: 'INVALID_VALUE', path: ['timeout'] })
  expect(await world.run(kv.get('k'))).toBe('{"timeout":30,"n":2}')
})

test('a Standard Schema gives its type, its dates and the paths of its errors', async () => {
  const { world, kv } = setUp()
  const jobs = kv.typed(v.object({ at: v.date(), note: v.string(), tries: v.array(v.number()) }))
  const job = { at: new Date(5), note: new Date(7).toISOString(), tries: [1] }
  await world.run(jobs.put('k', job))
  const read = await world.run(jobs.get('k'))
  expectTypeOf(read).toEqualTypeOf<typeof job | undefined>()
  expect(read).toEqual(job)
  await expect(jobs.put('k', { ...job, tries: [NaN] })).rejects.toMatchObject({ path: ['tries', 0] })
  const renaming = v.pipe(
    v.object({ s: v.optional(v.number()) }),
    v.transform(({ s }) => (s ? { ms: s * 1_000 } : {})),
  )
  await expect(kv.typed(renaming).put('k', { ms: 30_000 })).rejects.toMatchObject({ path: ['ms'] })
  await expect(kv.typed(v.objectAsync({})).put('k', {})).rejects.toThrow('the schema is asynchronous')
})

type Fields = Record<string, number>
const task = z.object({ timeout: z.codec(z.number(), z.number(), SECONDS), tries: z.number().default(3) })

test.each<[string, AnySchema, unknown]>([
  ['catch', z.object({ a: z.number().max(9).catch(1) }), 10],
  ['catch on an enum', z.strictObject({ a: z.enum(['on', 'off']).catch('off') }), 'auto'],
  ['catch on an optional field', z.object({ a: z.number().max(9).catch(1).optional() }), 10],
  ['catch with undefined', z.object({ a: z.number().max(9).optional().catch(undefined) }), 10],
  ['catch beside another default', z.object({ a: z.number().max(9).default(3).catch(1) }), 10],
  ['catch in a record', z.record(z.string(), z.number().max(9).catch(1)), 10],
  ['catch before a transform', z.object({ a: z.number().max(9).catch(1.5).transform(Math.round).optional() }), 10],
  ['catch after a coercion', z.object({ a: z.coerce.number().catch(1).nullish() }), 'ten'],
  ['catch in a lazy schema', z3.lazy(() => z3.object({ a: z3.number().catch(1) })), 'ten'],
  ['catch in zod/mini', mini.object({ a: mini.catch(mini.number(), 1) }), 'ten'],
  ['catch on the whole value', z.object({ a: z.number().optional() }).catch({}), 'ten'],
  ['a preprocessor', z.object({ a: z.preprocess((a) => Number(a) || 1, z.number()) }), 'ten'],
  [
    'catch on an object before a transform',
    z
      .object({ a: z.number() })
      .catch({ a: 1 })
      .transform(({ a }) => ({ a, big: a > 5 })),
    'ten',
  ],
  [
    'a fallback on a nullable object before a transform',
    v.pipe(
      v.fallback(v.nullable(v.object({ a: v.number() })), { a: 1 }),
      v.transform((each) => ({ ...each, isSet: each !== null })),
    ),
    'ten',
  ],
  [
    'catch on an input that a transform consumes',
    z.object({ a: z.number().catch(1) }).transform(({ a }) => ({ big: a > 5 })),
    'ten',
  ],
  ['a fallback in a record', v.record(v.string(), v.fallback(v.number(), 1)), 'ten'],
  ['catch in zod 3', z3.object({ a: z3.number().catch(1) }), NaN],
  ['a fallback of valibot', v.object({ a: v.fallback(v.number(), 1) }), 'ten'],
  ['a parse function', { parse: (all: Fields) => ({ ...all, a: Number(all['a']) || 1 }) }, 'ten'],
  [
    'a renaming transform',
    z.object({ s: z.number().max(60).default(5) }).transform(({ s }) => ({ a: s * 1_000 })),
    30_000,
  ],
])('content that %s would replace by a default is refused', async (_name, schema, a) => {
  const { world, kv } = setUp()
  await expect(world.run(kv.typed(schema).put('k', { a }))).rejects.toMatchObject({
    code: 'INVALID_VALUE',
    path: ['a'],
    message: expect.stringContaining('would not read back as it was given'),
  })
})

test.each<[string, object, unknown[]]>([
  ['an array', { list: ['ten'] }, ['list', 0]],
  ['a record', { all: { k: 'ten' } }, ['all', 'k']],
  ['a union', { either: 'ten' }, ['either']],
  ['the undeclared fields', { other: 'ten' }, ['other']],
])('the fallback of a field is also found where %s shares it', async (_name, value, path) => {
  const { world, kv } = setUp()
  const a = z.number().catch(1)
  const fields = { a, list: z.array(a), all: z.record(z.string(), a), either: z.union([z.null(), a]) }
  const typed = kv.typed<unknown>(z.object(fields).partial().catchall(a))
  await expect(world.run(typed.put('k', value))).rejects.toMatchObject({ code: 'INVALID_VALUE', path })
})

test('an update is refused if it would convert a stored field a second time, even to a stable value', async () => {
  const { world, kv } = setUp()
  const typed = kv.typed(z.object({ timeout: z.number().transform((ms) => Math.floor(ms / 1_000)) }))
  await world.run(kv.put('k', '{"timeout":30000}'))
  await expect(world.run(typed.update('k', (old) => old))).rejects.toMatchObject({ path: ['timeout'] })
})

test('put demands only the fields that have no default', async () => {
  const { world, kv } = setUp()
  const schema = z.object({ name: z.string(), jobs: z.array(task).default([]) })
  const queues = kv.typed(schema).prefix('queue/')
  await world.run(queues.put('a', { name: 'a' }))
  expect((await world.run(queues.put('a', { name: 'b' }, { ifAbsent: true }))).ok).toBe(false)
  await world.run(queues.putMany([{ key: 'b', value: { name: 'b', jobs: [{ timeout: 1_000 }] } }]))
  await world.run(kv.typed(v.object({ a: v.optional(v.number(), 1) })).put('c', {}))
  const steps = queues
    .txn()
    .get('e')
    .put('e', { name: 'e' })
    .else((other) => other.delete('f').put('e', { name: 'e' }))
  await world.run(steps.in(kv).put('text', '').in(queues).dynamic().put('f', { name: 'f' }).commit())
  await world.run((await world.run(queues.register('g', { name: '' }))).update({ name: 'g' }))
  expect(await world.run(queues.getMany([...'efg']))).toEqual([...'efg'].map((name) => ({ name, jobs: [] })))
  // @ts-expect-error: the name has no default.
  expect(() => kv.txn().in(queues).put('d', {})).toThrow('name')
  expectTypeOf(queues.txn()).toExtend<ReturnType<Kv<string, z.output<typeof schema>>['txn']>>()
  // @ts-expect-error: the name has no default.
  await expect(queues.put('d', {})).rejects.toMatchObject({ path: ['name'] })
  const annotated: Kv<string, z.output<typeof schema>> = queues
  expectTypeOf(annotated).toExtend<typeof queues>()
  expect(await world.run(annotated.getMany(['a', 'b']))).toEqual([
    { name: 'a', jobs: [] },
    { name: 'b', jobs: [{ timeout: 1_000, tries: 3 }] },
  ])
})

test('a comparison with the value that was read is refused if it could never hold', async () => {
  const { world, kv } = setUp()
  const status = z.enum(['open', 'closed', 'all']).default('open')
  const typed = kv.typed<unknown>(z.object({ status: status.transform((each) => (each === 'all' ? undefined : each)) }))
  await world.run(kv.json().put('k', { status: 'all' }))
  const [value, next] = [await world.run(typed.get('k')), { status: 'closed' }]
  const swaps = [
    () => typed.condPut('k', value, next),
    () => typed.update('k', (same) => same),
    async () => typed.txn().if('k', { value }).put('k', next).commit(),
  ]
  for (const swap of swaps)
    await expect(world.run<unknown>(swap())).rejects.toMatchObject({ code: 'INVALID_VALUE', path: ['status'] })
  expect(await world.run(typed.condPut('k', { status: 'open' }, next))).toMatchObject({ ok: false })
  expect(await world.run(kv.json().get('k'))).toEqual({ status: 'all' })
})

test('an invalid string that looks like a date is reported as a string', async () => {
  const put = setUp().kv.typed(z.iso.datetime()).put('k', '2020-01-01T00:00:00+01:00')
  await expect(put).rejects.toThrow('Invalid ISO datetime')
})

test.each<[string, Schema<{ a: number }>]>([
  ['zod 4', z.object({ a: z.number() })],
  ['zod 3', z3.object({ a: z3.number().refine(Number.isInteger) })],
])('a field that a schema of %s does not declare is not shown, and cannot be given', async (_name, schema) => {
  const { world, kv } = setUp()
  const [typed, wider] = [kv.typed(schema), { a: 1, b: 2 }]
  await expect(typed.put('k', wider)).rejects.toMatchObject({ code: 'INVALID_VALUE', path: ['b'] })
  await world.run(kv.json().put('k', wider))
  expect(await world.run(Promise.all([kv.json().get('k'), typed.get('k')]))).toEqual([wider, { a: 1 }])
})

test('every reader of many values can learn of an invalid one and continue', async () => {
  await using cluster = await startEmbedded({ replicas: 1 })
  const { kv } = await cluster.connect({ timeout: '60s' })
  const numbers = kv.typed(z.number())
  const { version: since, next: from } = await numbers.put('b', 0)
  const { version: at } = await kv.txn().put('a', '1').put('b', '"two"').put('c', '3').commit()
  const invalid: string[] = []
  const onInvalid = ({ key }: InvalidValueError) => void invalid.push(key)
  const valid = [{ key: 'a' }, { key: 'c' }]
  expect(await numbers.range({ onInvalid, limit: 2 }).toArray()).toMatchObject(valid)
  expect(await numbers.range({ onInvalid, at, pageSize: 1 }).toArray()).toMatchObject(valid)
  expect(await numbers.changed({ onInvalid, since }).toArray()).toMatchObject(valid)
  const versions = []
  for await (const version of numbers.history('b', { onInvalid })) versions.push(version)
  expect(versions).toMatchObject([{ value: 0 }])
  expect(await numbers.getMany(['b', 'c'], { onInvalid })).toEqual([undefined, 3])
  expect(await numbers.getEntries(['b'], { onInvalid })).toEqual([undefined])
  const tolerant = numbers.watch('', { from, onInvalid })
  expect([(await tolerant.next()).value, (await tolerant.next()).value]).toMatchObject(valid)
  expect(invalid.join('')).toBe('bbbbbbb')

  await expect(numbers.range().toArray()).rejects.toThrow(InvalidValueError)
  const strict = numbers.watch('', { from })
  expect([(await strict.next()).value, (await strict.next()).value]).toMatchObject(valid)
  await expect(strict.next()).rejects.toMatchObject({ code: 'INVALID_VALUE', key: 'b', next: at + 1 })
  expect((await strict.next()).done).toBe(true)
})
