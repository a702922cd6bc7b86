// Typed values: what is written does not drift or turn into a default, and one invalid value does not stop a reader.
import * as v from 'valibot'
import { expect, expectTypeOf, test, vi } from 'vitest'
import * as z from 'zod'
import * as mini from 'zod/mini'
import * as z3 from 'zod/v3'
import { InvalidValueError, textKv, type Kv, type Schema, type StandardSchema } from '@coppice/vkv/core'
import { startEmbedded } from '@coppice/embedded'
import fc from '../../unit/seeded-fast-check.js'
import { World } from '../../unit/vkv/memory-clerk.js'

function setUp() {
  const world = new World(1)
  return { world, kv: textKv(world.client(), world.ports) }
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list = []
  for await (const item of items) list.push(item)
  return list
}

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
  ['without normalization, a value reads back as it was written, or is not written', [...REVERSIBLE, ...LOSSY], true],
  [
    'a value of any schema is not changed by an update, or is not written',
    [...REVERSIBLE, ...LOSSY, ...NORMALIZING],
    true,
  ],
])('%s', async (_title, leaves, refuses) => {
  const { world, kv } = setUp()
  let [keys, refused] = [0, 0]
  const property = fc.asyncProperty(samples(leaves), async ({ schema, value }) => {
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
    if (!leaves.some((leaf) => NORMALIZING.includes(leaf))) expect(read).toStrictEqual(value)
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

test.each<[string, Schema<unknown> | StandardSchema<unknown>, unknown, unknown]>([
  ['trim', z.object({ a: z.string().trim().toLowerCase() }), { a: ' Ada ' }, { a: 'ada' }],
  ['a transform', z.array(z.string().transform((each) => each.replace(/ +/g, ' '))), ['a  b'], ['a b']],
  ['zod 3', z3.string().toUpperCase(), 'straße', 'STRASSE'],
  ['valibot', v.pipe(v.string(), v.normalize()), 'e\u0301', '\u00e9'],
  ['a coerced number', z.coerce.number(), '5', 5],
  ['a coerced date', z.coerce.date(), '1970-01-01', new Date(0)],
  ['a default', z.object({ a: z.number().default(1) }), {}, { a: 1 }],
])('a value that %s only normalizes is written', async (_name, schema, given, read) => {
  const { world, kv } = setUp()
  const typed = kv.typed(schema)
  await world.run(typed.put('k', given))
  expect(await world.run(typed.get('k'))).toEqual(read)
  expect(await world.run(typed.condPut('k', given, read))).toMatchObject({ ok: true, value: read })
})

type AnySchema = Schema<unknown> | StandardSchema<unknown>
type Fields = Record<string, number>
const cents = z.number().transform((each) => Math.round(each * 100) / 100)
const order = z.object({ n: z.number(), discount: z.number().optional() })
const withTotal = (each: z.infer<typeof order>) => ({ ...each, total: each.n * 5 - (each.discount ?? 0) })
const task = z.object({ timeout: z.codec(z.number(), z.number(), SECONDS), tries: z.number().default(3) })

test.each<[string, AnySchema, unknown, unknown]>([
  ['a date among unknowns', z.record(z.string(), z.unknown()), { at: new Date(0) }, { at: new Date(0).toJSON() }],
  ['a stale computed field', order.transform(withTotal), { n: 2, total: 5 }, { n: 2, total: 10 }],
  [
    'a declared computed field',
    order.extend({ total: z.number().default(0) }).transform(withTotal),
    { n: 2, total: 5 },
    { n: 2, total: 10 },
  ],
  ['a field that a parse function computes', { parse: withTotal }, { n: 2, total: 5 }, { n: 2, total: 10 }],
  ['repeated tags', z.array(z.string()).transform((tags) => [...new Set(tags)].sort()), ['b', 'a', 'b'], ['a', 'b']],
  ['a list that a parse function sorts', { parse: (all: string[]) => [...all].sort() }, ['2', '1'], ['1', '2']],
  ['a coerced boolean', z.object({ a: z.coerce.boolean().optional() }), { a: 1 }, { a: true }],
  [
    'computed fields that JSON cannot hold',
    order.transform(({ n }) => ({ n, seen: new Set([n]), share: 1 / n })),
    { n: 2, seen: new Set([0, 1]), share: Infinity },
    { n: 2, seen: new Set([2]), share: 0.5 },
  ],
  [
    'a computed field behind a union',
    z.union([z.object({ r: z.number() }), order]).transform((each) => ({ ...each, size: 'r' in each ? 1 : 2 })),
    { r: 2, size: 0 },
    { r: 2, size: 1 },
  ],
  [
    'a computed field of zod 3',
    z3.object({ n: z3.number(), discount: z3.number().optional() }).transform(withTotal),
    { n: 2, total: 5 },
    { n: 2, total: 10 },
  ],
  [
    'a computed field of valibot',
    v.pipe(v.object({ n: v.number(), discount: v.optional(v.number()) }), v.transform(withTotal)),
    { n: 2, total: 5 },
    { n: 2, total: 10 },
  ],
  [
    'an extra field in a union of zod 3',
    z3.union([z3.object({ a: z3.number() }), z3.object({ b: z3.number() })]),
    { b: 1, id: 7 },
    { b: 1 },
  ],
  [
    'a computed field beside a fallback',
    order.extend({ on: z.boolean().catch(false) }).transform(withTotal),
    { n: 2, on: true, total: 5 },
    { n: 2, on: true, total: 10 },
  ],
  ['cents that round to their fallback', z.object({ a: cents.catch(0) }), { a: 0.001 }, { a: 0 }],
  [
    'a computed field behind a union of zod 3',
    z3
      .union([z3.object({ r: z3.number() }), z3.object({ n: z3.number() })])
      .transform((each) => ({ ...each, size: 1 })),
    { n: 2, size: 0 },
    { n: 2, size: 1 },
  ],
  [
    'cents that round to their default beside a renamed field',
    z.object({ a: cents.default(0), old: z.string().optional() }).transform(({ a, old }) => ({ a, name: old })),
    { a: 0.001 },
    { a: 0, name: undefined },
  ],
  [
    'an extra field in a union beside a preprocessor',
    z.union([order, z.object({ a: z.preprocess(Number, z.number().default(0)) })]),
    { a: '5', id: 7 },
    { a: 5 },
  ],
  [
    'a field that normalizes to the fallback of another',
    z.object({ a: z.string().transform((a) => a.slice(0, 2)), b: z.enum(['en', 'de']).catch('en') }),
    { a: 'en-US', b: 'de' },
    { a: 'en', b: 'de' },
  ],
  [
    'a computed field that equals the fallback of another',
    order.extend({ limit: z.number().max(3).catch(10) }).transform(withTotal),
    { n: 2, limit: 1, total: 5 },
    { n: 2, limit: 1, total: 10 },
  ],
  [
    'an alias that a preprocessor turns into the default',
    z.object({ a: z.preprocess((a) => (a === 'off' ? false : a), z.boolean().default(false)) }),
    { a: 'off' },
    { a: false },
  ],
  [
    'a number that a parse function rounds to its default',
    { parse: (all: Fields) => ({ a: Math.round(all['a'] ?? 0) }) },
    { a: 0.2 },
    { a: 0 },
  ],
  ['unrounded cents', cents, 0.1 + 0.2, 0.3],
  ['cents that round to their default', z.object({ a: cents.default(0) }), { a: 0.001 }, { a: 0 }],
  ['a text that is trimmed to its fallback', z.object({ a: z.string().trim().catch('') }), { a: ' ' }, { a: '' }],
  ['null in place of a default', z.object({ a: z.number().catch(1) }), { a: null }, { a: 1 }],
  ['an extra field beside a transform', order.extend({ n: cents }), { n: 1, id: 7 }, { n: 1 }],
  ['an extra field for a parse function', { parse: ({ n }: Fields) => ({ n }) }, { n: 1, id: 7 }, { n: 1 }],
  [
    'a codec and an omitted default',
    task.extend({ on: z.stringbool() }),
    { timeout: 5_000, on: true },
    { timeout: 5_000, on: true, tries: 3 },
  ],
  [
    'a codec and an omitted default in a union',
    z.union([z.null(), task]),
    { timeout: 5_000 },
    { timeout: 5_000, tries: 3 },
  ],
])('a value with %s is written, and an update keeps it', async (_name, schema, given, read) => {
  const { world, kv } = setUp()
  const typed = kv.typed(schema)
  await world.run(typed.put('k', given))
  expect(await world.run(typed.get('k'))).toEqual(read)
  await world.run(typed.update('k', () => given))
  await world.run(typed.update('k', (old) => old))
  expect(await world.run(typed.get('k'))).toEqual(read)
})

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
    message: expect.stringContaining("the schema's default"),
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

test('a stale computed field is accepted unless the stored value has an input that the schema drops', async () => {
  const { world, kv } = setUp()
  const typed = kv.typed(order.transform(({ n, discount }) => ({ n, total: n * (5 - (discount ?? 0)) })))
  const next = (old: { n: number; total: number } | undefined) => ({ ...old!, n: 2 })
  const writes: ((key: string) => Promise<unknown>)[] = [
    (key) => typed.update(key, next),
    async (key) => typed.put(key, next(await typed.get(key))),
    async (key) => typed.put(key, next((await typed.getMany([key]))[0])),
    (key) => typed.get(key).then((old) => typed.condPut(key, old, next(old))),
    (key) => typed.getEntry(key).then((old) => typed.put(key, next(old!.value), { ifVersion: old!.version })),
  ]
  for (const [i, write] of writes.entries()) {
    await world.run(kv.json().put(`plain${i}`, { n: 0 }))
    await world.run(write(`plain${i}`))
    expect(await world.run(typed.get(`plain${i}`))).toEqual({ n: 2, total: 10 })
    await world.run(kv.json().put(`reduced${i}`, { n: 0, discount: 1 }))
    await expect(world.run(write(`reduced${i}`))).rejects.toMatchObject({ code: 'INVALID_VALUE', path: ['total'] })
  }
  await expect(world.run(typed.put('plain0', { n: 2, total: 7 }))).rejects.toMatchObject({ path: ['total'] })
})

/** The schema itself, and two wrappers that conceal its parts. */
const formsOf = (schema: StandardSchema<unknown> & Schema<unknown>): AnySchema[] => [
  schema,
  { '~standard': { validate: (value) => schema['~standard'].validate(value) } },
  { parse: (value) => schema.parse(value) },
]
const ZODS = [z, z3 as unknown as typeof z]

test('undeclared and stale computed fields are written beside an input that the schema hides', async () => {
  const { world, kv } = setUp()
  const hide = (all: { n: number; secret?: unknown }) => {
    const { secret: _, ...rest } = all
    return { ...rest, total: rest.n * 5 }
  }
  const schemas = ZODS.flatMap((zod) =>
    formsOf(zod.object({ n: zod.number(), secret: zod.string().optional() }).transform(hide)),
  )
  for (const schema of schemas) {
    const typed = kv.typed(schema)
    await world.run(typed.put('k', { n: 2, total: 5, extra: 'x' }))
    expect(await world.run(typed.get('k'))).toEqual({ n: 2, total: 10 })
    await world.run(typed.put('k', { n: 1, secret: 's' }))
    await world.run(typed.update('k', (old) => ({ ...(old as object), n: 0 })))
    expect(await world.run(typed.get('k'))).toEqual({ n: 0, total: 0 })
  }
})

test.each<[string, (zod: typeof z) => z.ZodType, unknown]>([
  ['an optional number', (zod) => zod.number().max(9).catch(1).optional(), 10],
  ['a number with another default', (zod) => zod.number().catch(1).default(3), 'ten'],
  ['a flag', (zod) => zod.boolean().catch(true).nullish(), 'no'],
  ['an object', (zod) => zod.object({ b: zod.number().optional() }).catch({ b: 1 }).optional(), 'ten'],
  ['a part of a tuple', (zod) => zod.tuple([zod.string().trim(), zod.number().catch(1)]), [' a b ', 'ten']],
])('the fallback of %s is found in every form of schema', async (_name, fieldOf, a) => {
  const { world, kv } = setUp()
  for (const schema of ZODS.flatMap((zod) => formsOf(zod.object({ a: fieldOf(zod) }))))
    await expect(world.run(kv.typed(schema).put('k', { a }))).rejects.toThrow("the schema's default")
})

test('a fallback is found inside an input that a transform renames', async () => {
  const { world, kv } = setUp()
  const schema = z.object({ old: z.object({ a: z.number().catch(1) }), other: z.object({ a: z.string() }) })
  const typed = kv.typed<unknown>(schema.transform(({ old, other }) => ({ all: [old, other] })))
  await world.run(typed.put('k', { old: { a: 2 }, other: { a: 'ten' } }))
  await expect(world.run(typed.put('k', { old: { a: 'ten' }, other: { a: '' } }))).rejects.toMatchObject({
    path: ['old', 'a'],
  })
})

test('a fallback judges only the content that it validates', async () => {
  const { world, kv } = setUp()
  const put = (schema: unknown, value: unknown) => world.run(kv.typed<unknown>(schema as never).put('k', value))
  for (const zod of ZODS) {
    const tag = zod.string().catch('none')
    const hidden = zod.object({
      tags: zod.array(tag.transform((each) => (each === 'none' ? undefined : each))).optional(),
    })
    const hiding = hidden.transform(() => ({}))
    for (const tags of [[], ['a'], ['none']]) await put(hiding, { tags })
    await expect(put(hiding, { tags: [5] })).rejects.toThrow("the schema's default")
    const size = zod.number().transform(Math.abs)
    const twins = zod.object({ a: zod.object({ size }), b: zod.object({ size: zod.number().min(0).catch(1) }) })
    await put(twins, { a: { size: -1 }, b: { size: 2 } })
    await expect(put(twins, { a: { size: 2 }, b: { size: -1 } })).rejects.toMatchObject({ path: ['b', 'size'] })
    const record = zod.object({ tag })
    for (const schema of [record.brand('b'), zod.any().pipe(record), zod.object({}).catchall(tag)])
      await expect(put(schema, { tag: 5 })).rejects.toMatchObject({ path: ['tag'] })
  }
})

test('the fallback of an alternative does not judge content that an earlier alternative accepts', async () => {
  const { world, kv } = setUp()
  const put = (schema: unknown, a: unknown) => world.run(kv.typed<unknown>(schema as never).put('k', { a }))
  const hide = ({ a }: { a: number | boolean }) => ({ isSet: Boolean(a) })
  const schemas = ZODS.flatMap((zod) => {
    const [number, flag] = [zod.number(), zod.boolean().catch(true)]
    const records = zod.union([zod.object({ a: number }), zod.object({ a: flag })])
    return [zod.object({ a: zod.union([number, flag]) }).transform(hide), records.transform(hide)]
  })
  const ofValibot = v.pipe(v.object({ a: v.union([v.number(), v.fallback(v.boolean(), true)]) }), v.transform(hide))
  for (const schema of [...schemas, ofValibot]) {
    await put(schema, 1_500)
    expect(await world.run(kv.json().get('k'))).toEqual({ a: 1_500 })
    await expect(put(schema, 'ten')).rejects.toThrow("the schema's default")
  }
})

test('a fallback that would replace the entries of a record is found', async () => {
  const { world, kv } = setUp()
  const put = (schema: unknown, a: unknown) => world.run(kv.typed<unknown>(schema as never).put('k', { a }))
  const schemas = ZODS.map((zod) => zod.object({ a: zod.record(zod.string(), zod.number()).catch({}) }))
  for (const schema of [...schemas, v.object({ a: v.fallback(v.record(v.string(), v.number()), {}) })]) {
    await put(schema, { x: 1 })
    await put(schema, { x: null })
    await expect(put(schema, { x: 1, y: 'ten' })).rejects.toThrow("the schema's default")
  }
})

test('a plain put does not convert again what it passes on from the last read', async () => {
  const { world, kv } = setUp()
  const typed = kv.typed(z.object({ timeout: z.number().transform((ms) => Math.floor(ms / 1_000)), n: z.number() }))
  await world.run(kv.json().put('k', { timeout: 30_000, n: 0 }))
  const old = await world.run(typed.get('k'))
  await expect(world.run(typed.put('k', { ...old!, n: 1 }))).rejects.toMatchObject({ path: ['timeout'] })
})

test('a default is found behind elements that are only normalized', async () => {
  const { world, kv } = setUp()
  const put = kv.typed<unknown>(z.array(cents.catch(0))).put('k', [...Array(100).fill(1.234), 'ten'])
  await expect(world.run(put)).rejects.toMatchObject({ code: 'INVALID_VALUE', path: [100] })
})

const counts = z.record(z.string(), z.number()).default({})

test.each<[string, z.ZodType, unknown]>([
  ['a Map that a transform builds', counts.transform((all) => new Map(Object.entries(all))), new Map([['k', 1]])],
  ['a Set', z.unknown(), new Set([1])],
  ['an Error', z.unknown(), new Error('lost')],
  ['Infinity', z.number().nullable(), Infinity],
  ['NaN', z.coerce.number(), NaN],
  ['an invalid date', z.coerce.date(), new Date(NaN)],
])('%s is refused, because JSON would lose its content', async (_name, field, a) => {
  const { world, kv } = setUp()
  await expect(world.run(kv.typed(z.object({ a: field })).put('k', { a }))).rejects.toMatchObject({
    code: 'INVALID_VALUE',
    path: ['a'],
    message: expect.stringContaining('JSON cannot hold'),
  })
})

test.each<[string, AnySchema, unknown]>([
  ['is not a valid input', z.object({ a: z.string().min(1).default('') }), ''],
  ['is a bigint', z.object({ a: z.coerce.bigint().default(0n) }), 0n],
  ['is a Set', z3.object({ a: z3.set(z3.number()).default(new Set()) }), new Set()],
])('an extra field is accepted beside an omitted field whose default %s', async (_name, schema, a) => {
  const { world, kv } = setUp()
  await world.run(kv.typed(schema).put('k', { extra: 1 }))
  expect(await world.run(kv.typed(schema).get('k'))).toEqual({ a })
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

const renamed = z3.object({ s: z3.number().optional() }).transform(({ s }) => (s ? { ms: s * 1_000 } : {}))

test.each<[string, Schema<unknown>]>([
  ['zod 3', z3.object({ list: z3.array(renamed) })],
  ['a lazy schema', z3.lazy(() => z3.object({ list: z3.array(renamed) }))],
  ['a parse function', { parse: (value) => z3.object({ list: z3.array(renamed) }).parse(value) }],
])('an update loses no optional field that %s renames', async (_name, schema) => {
  const { world, kv } = setUp()
  await world.run(kv.put('k', '{"list":[{"s":30}]}'))
  await expect(world.run(kv.typed(schema).update('k', (old) => old))).rejects.toMatchObject({ path: ['list', 0, 'ms'] })
})

interface Person {
  name: string
  address?: { city: string } | undefined
  roles?: string[] | undefined
}
const STORED = { name: 'a', address: { city: 'Oslo' }, roles: ['admin'] }
const person = z.object({
  name: z.string(),
  address: z.object({ city: z.string() }).optional(),
  roles: z.array(z.string()).default([]),
})
const person3 = z3.object({
  name: z3.string(),
  address: z3.object({ city: z3.string() }).optional(),
  roles: z3.array(z3.string()).optional(),
})
const personV = v.object({
  name: v.string(),
  address: v.optional(v.object({ city: v.string() })),
  roles: v.optional(v.array(v.string()), []),
})
const FLATTENINGS: Record<string, (each: Person) => object> = {
  'an optional field': ({ name, address }) => ({ name, city: address?.city }),
  'a field with a fallback': ({ name, address }) => ({ name, city: address?.city ?? 'unknown' }),
  'a field that is left out': ({ name, address }) => ({ name, ...(address && { city: address.city }) }),
  'a flag': ({ name, roles }) => ({ name, isAdmin: roles?.includes('admin') ?? false }),
  'a count': ({ roles, ...rest }) => ({ ...rest, count: roles?.length ?? 0 }),
  'a Set': ({ name, roles }) => ({ name, rights: new Set(roles) }),
  'a nested field': ({ name, address }) => ({ name, home: { town: address?.city ?? null } }),
}

test.each(Object.entries(FLATTENINGS))(
  'no write loses %s that a schema derives from hidden input',
  async (_, flatten) => {
    const cases: [AnySchema, unknown][] = [
      [person.transform(flatten), STORED],
      [person3.transform(flatten), STORED],
      [
        v.pipe(
          personV,
          v.transform((each) => flatten(each)),
        ),
        STORED,
      ],
      [{ parse: (each) => flatten(each as Person) }, STORED],
      [z.object({ all: z.array(person.transform(flatten).nullable()) }), { all: [null, { name: 'b' }, STORED] }],
      [z.record(z.string(), z.union([z.string(), person.transform(flatten)])), { one: 'text', two: STORED }],
      [z.lazy(() => person.transform(flatten)), STORED],
      [z.unknown().transform((each) => flatten(each as Person)), STORED],
      [z.preprocess((each) => flatten(each as Person), z.looseObject({})), STORED],
      [person.transform(flatten).pipe(z.looseObject({})), STORED],
    ]
    for (const [i, [schema, stored]] of cases.entries()) {
      const { world, kv } = setUp()
      const typed = kv.typed(schema)
      await world.run(typed.put('k', stored))
      const { value, version } = (await world.run(typed.getEntry('k')))!
      const writes = [
        () => typed.put('k', value),
        () => typed.put('copy', value),
        () => typed.put('k', value, { ifVersion: version }),
        () => typed.putMany([{ key: 'k', value }]),
        () => typed.condPut('copy', undefined, value),
        () => typed.update('k', (old) => old),
        () => typed.update('copy', () => value),
        () => typed.register('copy', value),
        async () => typed.txn().check('k', version).put('k', value).commit(),
      ]
      for (const write of writes)
        await expect(world.run<unknown>(write()), `${i}: ${write}`).rejects.toMatchObject({ code: 'INVALID_VALUE' })
      expect(await world.run(kv.json().getMany(['k', 'copy']))).toEqual([stored, undefined])
    }
  },
)

test('a derived field is refused although the schema has never read one', async () => {
  const { world, kv } = setUp()
  const cases = Object.values(FLATTENINGS).flatMap((flatten) =>
    [person.transform(flatten), person3.transform(flatten), { parse: flatten }].map((schema): [AnySchema, object] => [
      schema,
      flatten(STORED),
    ]),
  )
  const tiers = z.object({ tier: z.enum(['gold', 'tin']).optional() })
  cases.push([tiers.transform(({ tier }) => ({ plan: tier === 'gold' ? 'pro' : 'free' })), { plan: 'pro' }])
  for (const schema of formsOf(renamed).slice(1)) cases.push([schema, { ms: 30_000 }])
  for (const [schema, value] of cases)
    await expect(world.run(kv.typed(schema).put('k', value)), JSON.stringify(value)).rejects.toThrow(
      "lacks the schema's input",
    )
})

const secretive = z.object({ n: z.number(), secret: z.string().optional() })
const withoutSecret = (compute: (rest: { n: number }) => object) =>
  secretive.transform((all) => {
    const { secret: _, ...rest } = all
    return compute(rest)
  })

test('a stale computed field that reads back as empty, zero or false is written to a key that was never read', async () => {
  const { world, kv } = setUp()
  const schema = withoutSecret(({ n }) => ({ n, total: n * 5, any: n > 0, bar: '#'.repeat(n) }))
  for (const form of formsOf(schema)) {
    await world.run(kv.typed(form).put('k', { n: 0, total: 5, any: true, bar: '#' }))
    expect(await world.run(kv.typed(form).get('k'))).toEqual({ n: 0, total: 0, any: false, bar: '' })
  }
})

test('a stale computed field that reads back as null is written beside a hidden object', async () => {
  const { world, kv } = setUp()
  const schema = z
    .object({ n: z.number(), owner: z.object({ id: z.uuid() }).optional() })
    .transform(({ n }) => ({ n, label: n > 0 ? `${n} left` : null }))
  for (const form of formsOf(schema)) {
    await world.run(kv.typed(form).put('k', { n: 0, label: '1 left' }))
    expect(await world.run(kv.typed(form).get('k'))).toEqual({ n: 0, label: null })
  }
})

test('a fallback of a renamed input and a text that depends on a number are found in every form of schema', async () => {
  const { world, kv } = setUp()
  const sized = z.object({ id: z.string(), a: z.number().catch(1) }).transform(({ id, a }) => ({ key: id, size: a }))
  const stock = z.object({ n: z.number().default(0) }).transform(({ n }) => ({ left: n > 0 ? 'some' : 'none' }))
  for (const form of formsOf(sized)) {
    await world.run(kv.typed(form).put('k', { id: 'x', a: 2 }))
    await expect(world.run(kv.typed(form).put('k', { id: 'x', a: 'ten' }))).rejects.toMatchObject({ path: ['a'] })
  }
  for (const form of formsOf(stock))
    await expect(world.run(kv.typed(form).put('new', { left: 'some' }))).rejects.toMatchObject({ path: ['left'] })
})

test('a flattened field is refused although a wrapper conceals a schema that has read nothing', async () => {
  const { world, kv } = setUp()
  const stock = z.object({ n: z.number().default(0) }).transform(({ n }) => ({ any: n > 0 }))
  for (const [schema, value] of [
    [person.transform(FLATTENINGS['an optional field']!), { name: 'a', city: 'Oslo' }],
    [stock, { any: true }],
  ] as const)
    await expect(world.run(kv.typed(formsOf(schema)[2]!).put('k', value))).rejects.toThrow("lacks the schema's input")
})

test('a transform gets no placeholder for a validated input that the value has', async () => {
  const { world, kv } = setUp()
  const seen = new Set<unknown>()
  const typed = kv.typed(withoutSecret(({ n }) => (seen.add(n), { n, total: n * 5 })))
  await world.run(typed.put('k', { n: 2, total: 5 }))
  expect(seen.size).toBe(1)
})

test('a write succeeds although the placeholder makes a getter of the output throw', async () => {
  const { world, kv } = setUp()
  const withHost = ({ url = 'http://a/' }: { url?: string | undefined }) => ({
    get host() {
      return new URL(url).host
    },
  })
  const schemas: AnySchema[] = [z.object({ url: z.string().optional() }).transform(withHost), { parse: withHost }]
  for (const schema of schemas) {
    const typed = kv.typed<unknown>(schema)
    await world.run(typed.put('k', { extra: 'x' }))
    expect(await world.run(typed.get('k'))).toEqual({ host: 'a' })
  }
})

test('a field that may also depend on a hidden input causes a warning, and an input that is passed on causes none', async () => {
  await using cluster = await startEmbedded({ replicas: 1 })
  const { kv } = await cluster.connect({ timeout: '60s' })
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const passing = person.omit({ roles: true }).transform(({ name, address }) => ({ name, ...(address && { address }) }))
  await kv.typed<unknown>(passing).put('a', { name: 'a', extra: 1 })
  const priced = secretive.transform(({ n, secret }) => ({ n, price: n * (secret === 'VIP' ? 4 : 5) }))
  await kv.typed(priced).put('b', { n: 1, price: 4 })
  expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringMatching(/"price".*"secret"/)])
})

test('a field that may be undeclared or derived causes one warning, and is refused once a read has shown its source', async () => {
  await using cluster = await startEmbedded({ replicas: 1 })
  const { kv } = await cluster.connect({ timeout: '60s' })
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const located = person.extend({ address: z.object({ city: z.string(), zip: z.number().optional() }).optional() })
  const typed = kv.typed(formsOf(located.transform(FLATTENINGS['a field that is left out']!))[2]!)
  for (const key of ['a', 'b']) await typed.put(key, { name: 'a', city: 'Oslo' })
  expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringMatching(/"city".*"address"/)])
  await typed.put('c', STORED)
  await expect(typed.put('copy', await typed.get('c'))).rejects.toMatchObject({ path: ['city'] })
})

test.each<[string, AnySchema, object]>([
  [
    'removes a field that has a default',
    z.object({
      a: z
        .enum(['open', 'all'])
        .default('open')
        .transform((a) => (a === 'all' ? undefined : a)),
    }),
    { a: 'all' },
  ],
  [
    'adds a field unless the input forbids it',
    z.object({ pickup: z.boolean().default(false) }).transform(({ pickup }) => (pickup ? {} : { shipping: 5 })),
    { pickup: true },
  ],
  [
    'moves a part of a field to another',
    z.object({ roles: z.array(z.string()) }).transform(({ roles }) => ({
      roles: roles.filter((role) => role !== 'admin'),
      isAdmin: roles.includes('admin'),
    })),
    { roles: ['admin'] },
  ],
])('an update and a put with ifVersion are refused if the schema %s', async (_name, schema, stored) => {
  const { world, kv } = setUp()
  const typed = kv.typed(schema)
  await world.run(kv.json().put('k', stored))
  const { value, version } = (await world.run(typed.getEntry('k')))!
  for (const write of [
    () => typed.update('k', (old) => old),
    () => typed.put('k', value, { ifVersion: version }),
    async () => typed.txn().check('k', version).put('k', value).commit(),
  ])
    await expect(world.run<unknown>(write())).rejects.toMatchObject({ code: 'INVALID_VALUE', outcome: 'not-applied' })
  expect(await world.run(kv.json().get('k'))).toEqual(stored)
})

test.each<[string, AnySchema, object, object]>([
  ['a flattened record', person.transform(FLATTENINGS['a flag']!), STORED, { ...STORED, name: 'b' }],
  ['a flattened record without its optional inputs', person.transform(FLATTENINGS['a flag']!), STORED, { name: 'b' }],
  [
    'a list that reads as a flag',
    z
      .array(z.number())
      .catch([1])
      .transform((all) => all.length > 0),
    [],
    [2],
  ],
  [
    'a choice',
    z.object({ pickup: z.boolean().default(false) }).transform(({ pickup }) => (pickup ? {} : { shipping: 5 })),
    { pickup: true },
    { pickup: false },
  ],
])('the input form of %s replaces the value that was read', async (_name, schema, stored, next) => {
  const { world, kv } = setUp()
  const typed = kv.typed(schema)
  await world.run(kv.json().put('k', stored))
  const { version } = (await world.run(typed.getEntry('k')))!
  await world.run(typed.put('k', next, { ifVersion: version }))
  await world.run(typed.update('k', () => next))
  expect(await world.run(kv.json().get('k'))).toEqual(next)
})

test('a comparison with the value that was read is refused if it could never hold', async () => {
  const { world, kv } = setUp()
  const status = z.enum(['open', 'closed', 'all']).default('open')
  const typed = kv.typed<unknown>(z.object({ status: status.transform((each) => (each === 'all' ? undefined : each)) }))
  await world.run(kv.json().put('k', { status: 'all' }))
  const [value, next] = [await world.run(typed.get('k')), { status: 'closed' }]
  const swaps = [() => typed.condPut('k', value, next), () => typed.txn().if('k', { value }).put('k', next).commit()]
  for (const swap of swaps)
    await expect(world.run<unknown>(swap())).rejects.toMatchObject({ code: 'INVALID_VALUE', path: ['status'] })
  expect(await world.run(typed.condPut('k', { status: 'open' }, next))).toMatchObject({ ok: false })
  expect(await world.run(kv.json().get('k'))).toEqual({ status: 'all' })
})

test('null that a schema reads as undefined does not turn into the default', async () => {
  const { world, kv } = setUp()
  const days = z
    .number()
    .nullable()
    .default(30)
    .transform((each) => each ?? undefined)
  const typed = kv.typed<unknown>(z.object({ days, tries: z.number().nullable().default(3) }))
  await world.run(typed.put('k', { days: null, tries: undefined }))
  await world.run(typed.update('k', (old) => old))
  await world.run(typed.put('copy', await world.run(typed.get('k'))))
  await world.run(typed.put('new', {}))
  expect(await world.run(typed.getMany(['k', 'copy', 'new']))).toEqual([
    { tries: 3 },
    { tries: 3 },
    { days: 30, tries: 3 },
  ])
})

test('a record with many normalized fields takes a few parses', async () => {
  const { world, kv } = setUp()
  const users = z.record(z.string(), z.object({ name: z.string().trim().optional() }))
  let parses = 0
  const typed = kv.typed({ parse: (each) => (parses++, users.parse(each)) })
  await world.run(typed.put('k', Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`u${i}`, { name: ' a ' }]))))
  expect(parses).toBeLessThan(10)
})

test('a schema gets no content that the caller has not written', async () => {
  const { world, kv } = setUp()
  const seen = new Set<unknown>()
  const parse = (all: Fields) => ({ ...all, a: (seen.add(all['a']).add(all['b']), Math.round(all['a']!)) })
  await world.run(kv.typed({ parse }).put('k', { a: 1.25 }))
  expect([...seen].filter((each) => each !== undefined).sort()).toEqual([1, 1.25])
})

test('an invalid string that looks like a date is reported as a string', async () => {
  const put = setUp().kv.typed(z.iso.datetime()).put('k', '2020-01-01T00:00:00+01:00')
  await expect(put).rejects.toThrow('Invalid ISO datetime')
})

test.each<[string, Schema<{ a: number }>]>([
  ['zod 4', z.object({ a: z.number() })],
  ['zod 3', z3.object({ a: z3.number().refine(Number.isInteger) })],
])('a field that a schema of %s does not declare is stored and not shown', async (_name, schema) => {
  const { world, kv } = setUp()
  const [typed, wider] = [kv.typed(schema), { a: 1, b: 2 }]
  await world.run(typed.put('k', wider))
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
  expect(await all(numbers.range({ onInvalid, limit: 2 }))).toMatchObject(valid)
  expect(await all(numbers.range({ onInvalid, at, pageSize: 1 }))).toMatchObject(valid)
  expect(await all(numbers.changed({ onInvalid, since }))).toMatchObject(valid)
  expect(await all(numbers.history('b', { onInvalid }))).toMatchObject([{ value: 0 }])
  expect(await numbers.getMany(['b', 'c'], { onInvalid })).toEqual([undefined, 3])
  expect(await numbers.getEntries(['b'], { onInvalid })).toEqual([undefined])
  const tolerant = numbers.watch('', { from, onInvalid })
  expect([(await tolerant.next()).value, (await tolerant.next()).value]).toMatchObject(valid)
  expect(invalid.join('')).toBe('bbbbbbb')

  await expect(all(numbers.range())).rejects.toThrow(InvalidValueError)
  const strict = numbers.watch('', { from })
  expect([(await strict.next()).value, (await strict.next()).value]).toMatchObject(valid)
  await expect(strict.next()).rejects.toMatchObject({ code: 'INVALID_VALUE', key: 'b', next: at + 1 })
  expect((await strict.next()).done).toBe(true)
})
