// Typed values: content that a schema would replace with a fallback or a default is not written.
import * as v from 'valibot'
import { expect, test } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { cents, formsOf, setUp, ZODS, type AnySchema } from './typed-support.js'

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

test('a long list under a union with a fallback is not parsed again for each element', async () => {
  const { world, kv } = setUp()
  let checks = 0
  const element = z.object({ n: z.number().refine(() => ++checks > 0), flag: z.boolean().catch(true) })
  const schema = z.union([
    z.object({ list: z.array(element.transform(({ n, flag }) => ({ n, isSet: flag }))) }),
    z.null(),
  ])
  const list = Array.from({ length: 200 }, (_, n) => ({ n, flag: false }))
  await world.run(kv.typed<unknown>(schema as never).put('k', { list }))
  expect(checks / list.length).toBeLessThan(20)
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

test('a record that reads as its fallback can be repaired on the condition that it has its stored form', async () => {
  const { world, kv } = setUp()
  const broken = { a: 'yes' }
  const schemas = [z.record(z.string(), z.boolean()).catch({}), v.fallback(v.record(v.string(), v.boolean()), {})]
  for (const schema of schemas) {
    const typed = kv.typed<unknown>(schema as never)
    const repairs = [
      () => typed.condPut('k', broken, { a: true }),
      () => typed.txn().if('k', { value: broken }).put('k', { a: true }).commit(),
    ]
    for (const repair of repairs) {
      await world.run(kv.json().put('k', broken))
      await world.run<unknown>(repair())
      expect(await world.run(typed.get('k'))).toEqual({ a: true })
    }
    await expect(world.run(typed.condPut('k', { a: true }, broken))).rejects.toThrow("the schema's default")
  }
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
