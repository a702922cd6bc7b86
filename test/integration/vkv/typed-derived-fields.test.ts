// Typed values: a write does not lose an input from which the schema derives a field.
import * as v from 'valibot'
import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { type Schema } from '@coppice/vkv/core'
import { startEmbedded } from '@coppice/embedded'
import { formsOf, order, setUp, ZODS, type AnySchema } from './typed-support.js'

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
