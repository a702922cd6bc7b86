// Typed views: every given field reads back equal, or the write fails. The defaults of omitted fields are
// computed once, and stored.
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, expectTypeOf, test, vi } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { CoppiceError } from '@coppice/protocol'
import { InvalidValueError, textKv, type StandardSchema } from '@coppice/vkv/core'
import fc from '../../../kit/seeded-fast-check.ts'
import { World } from '../../support/memory-clerk.ts'

function setUp() {
  const world = new World(1, [])
  const warn = vi.fn()
  return { world, warn, kv: textKv(Object.assign(world.client(), { diagnostics: { warn } as never }), world.ports) }
}

// The libraries' schemas have no common type.
// oxlint-disable-next-line typescript/no-explicit-any
type Part = any
interface Library {
  readonly string: Part
  readonly number: Part
  readonly date: Part
  readonly unknown: Part
  object(fields: Record<string, Part>): Part
  array(of: Part): Part
  transform(of: Part, change: (value: Part) => unknown): Part
  withDefault(of: Part, make: () => unknown): Part
}

const zodLike = (zod: Part): Library => ({
  string: zod.string(),
  number: zod.number(),
  date: zod.date(),
  unknown: zod.unknown(),
  object: (fields) => zod.object(fields),
  array: (of) => zod.array(of),
  transform: (of, change) => of.transform(change),
  withDefault: (of, make) => of.default(make),
})
const LIBRARIES = Object.entries<Library>({
  'zod 3': zodLike(z3),
  'zod 4': zodLike(z),
  valibot: {
    ...zodLike(v),
    transform: (of, change) => v.pipe(of, v.transform(change)),
    withDefault: (of, make) => v.optional(of, make),
  },
  arktype: {
    string: type.string,
    number: type.number,
    date: type.Date,
    unknown: type.unknown,
    object: (fields) => type.raw(fields),
    array: (of) => of.array(),
    transform: (of, change) => of.pipe(change),
    withDefault: (of, make) => of.default(make),
  },
})

/** A schema and its values. If `isPlain`, the schema only validates and fills in defaults, so no write may fail. */
interface Drawn {
  readonly schema: Part
  readonly values: fc.Arbitrary<unknown>
  readonly isPlain: boolean
}
const plain = (schema: Part, values: fc.Arbitrary<unknown>): Drawn => ({ schema, values, isPlain: true })
const changing = (schema: Part, values: fc.Arbitrary<unknown>): Drawn => ({ schema, values, isPlain: false })
const OMITTED = Symbol('omitted')

/** `next` returns another number at each call. */
function schemasOf(library: Library, next: () => number, depth: number): fc.Arbitrary<Drawn> {
  const { string, number, date, unknown, object, array, transform, withDefault } = library
  const texts = fc.constantFrom('', 'a', ' padded ', '2030-01-01T00:00:00.000Z')
  const numbers = fc.constantFrom(0, 1, 2.5, 30)
  const dates = fc.date({ noInvalidDate: true })
  const leaves = fc.oneof(
    fc.constantFrom(plain(string, texts), plain(number, numbers), plain(date, dates)),
    fc.constantFrom(
      changing(
        transform(string, (text) => text.trim()),
        texts,
      ),
      changing(
        transform(string, (text) => text || undefined),
        texts,
      ),
      changing(
        transform(number, (seconds) => seconds * 1_000),
        numbers,
      ),
      changing(
        transform(number, (ms) => Math.floor(ms / 1_000)),
        numbers,
      ),
      changing(
        transform(unknown, (each) => (typeof each === 'number' ? each : 0)),
        fc.oneof(texts, numbers),
      ),
      changing(unknown, fc.constantFrom<unknown>(null, NaN, 1n, new Date(0), new Set([1]), [undefined], { a: 1 })),
    ),
  )
  if (depth === 0) return leaves
  const omitted = fc.constant(OMITTED)
  const defaults = fc.constantFrom(
    plain(
      withDefault(string, () => `id-${next()}`),
      fc.oneof(omitted, texts),
    ),
    plain(
      withDefault(date, () => new Date(next())),
      omitted,
    ),
    changing(withDefault(number, next), fc.constantFrom(undefined, 1)),
    changing(
      withDefault(
        transform(number, (each) => each * 2),
        next,
      ),
      omitted,
    ),
  )
  const inner = fc.oneof(leaves, schemasOf(library, next, depth - 1))
  const records = fc.tuple(inner, fc.oneof(inner, defaults), defaults).map(([a, b, c]) => ({
    schema: object({ a: a.schema, b: b.schema, c: c.schema }),
    values: fc
      .record({ a: a.values, b: b.values, c: c.values })
      .map((record) => Object.fromEntries(Object.entries(record).filter(([, part]) => part !== OMITTED))),
    isPlain: a.isPlain && b.isPlain && c.isPlain,
  }))
  const changes = fc.constantFrom<(record: Part) => unknown>(
    (record) => ({ ...record, computed: typeof record.a }),
    ({ a, ...rest }) => ({ ...rest, renamed: a }),
    ({ a, b }) => ({ a, b }),
  )
  return fc.oneof(
    { arbitrary: records, weight: 3 },
    records.map((each) =>
      changing(
        each.schema,
        each.values.map((record) => ({ ...record, undeclared: 1 })),
      ),
    ),
    fc.tuple(records, changes).map(([each, change]) => changing(transform(each.schema, change), each.values)),
    inner.map((each) => ({ ...each, schema: array(each.schema), values: fc.array(each.values, { maxLength: 3 }) })),
  )
}

/** Returns the parts of `read` at the fields of `given`. An undefined field counts as an omitted one. */
function givenPartsOf(read: Part, given: Part): unknown {
  if (Array.isArray(given) && Array.isArray(read)) return read.map((each, i) => givenPartsOf(each, given[i]))
  if (given?.constructor !== Object || read?.constructor !== Object) return read
  return Object.fromEntries(
    Object.keys(given).map((name) => [
      name,
      given[name] === undefined ? undefined : givenPartsOf(read[name], given[name]),
    ]),
  )
}

test.each(LIBRARIES)(
  'with %s, given fields read back equal or the write fails, and defaults are stored',
  async (_, library) => {
    const { world, kv, warn } = setUp()
    const counts = { defaults: 0, written: 0, refused: 0 }
    const cases = schemasOf(library, () => ++counts.defaults, 2).chain((drawn) =>
      fc.tuple(fc.constant(drawn), drawn.values),
    )
    const property = fc.property(cases, async ([{ schema, isPlain }, value]) => {
      const view = kv.typed(schema as StandardSchema<unknown>)
      await world.run(kv.delete('k'))
      const result = await world.run(view.put('k', structuredClone(value)).catch((error: unknown) => error))
      if (result instanceof Error) {
        counts.refused++
        expect(result).toBeInstanceOf(InvalidValueError)
        expect((result as InvalidValueError).path).not.toEqual([])
        expect([isPlain, await world.run(kv.get('k'))]).toEqual([false, undefined])
        return
      }
      counts.written++
      const read = await world.run(view.get('k'))
      expect(givenPartsOf(read, value)).toStrictEqual(value)
      expect(await world.run(view.get('k'))).toStrictEqual(read)
      const stored = await world.run(kv.get('k'))
      await world.run(view.update('k', (same) => same))
      expect(await world.run(kv.get('k'))).toBe(stored)
      expect(await world.run(view.get('k'))).toStrictEqual(read)
    })
    await fc.assert(property, { numRuns: 200 })
    expect(Math.min(counts.written, counts.refused)).toBeGreaterThan(30)
    expect(warn).not.toHaveBeenCalled()
  },
)

test.each(LIBRARIES)(
  'with %s, a write of any size takes two parses, and computes each default once',
  async (_, library) => {
    const { world, kv } = setUp()
    const next = vi.fn(() => 7)
    const schema = library.array(library.object({ id: library.withDefault(library.number, next) }))
    const validate = vi.fn((value: unknown) => schema['~standard'].validate(value))
    next.mockClear()
    await world.run(kv.typed({ '~standard': { validate } }).put('k', Array(500).fill({})))
    expect([validate.mock.calls.length, next.mock.calls.length]).toEqual([2, 500])
    expect(await world.run(kv.json().get('k'))).toEqual(Array(500).fill({ id: 7 }))
  },
)

test('the error names the field and says to normalize first, which then succeeds', async () => {
  const { world, kv } = setUp()
  const schema = z.object({ tags: z.array(z.string().trim()), role: z.string().default('guest') })
  const view = kv.typed(schema)
  const form = { tags: ['a', ' b'] }
  await expect(world.run(view.put('k', form))).rejects.toThrow(
    /"k" is invalid at tags\[1\]: .*normalize the value first/,
  )
  await world.run(view.put('k', schema.parse(form)))
})

test('an undefined field gets its default, like an omitted one', async () => {
  const { world, kv } = setUp()
  const view = kv.typed(z.object({ users: z.array(z.object({ role: z.string().default('guest') })) }))
  const stored = { users: [{ role: 'guest' }] }
  expect((await world.run(view.put('k', { users: [{ role: undefined }] }))).value).toEqual(stored)
  expect(await world.run(kv.json().get('k'))).toEqual(stored)
})

test('codecs convert given fields and defaults', async () => {
  const { world, kv } = setUp()
  const ms = z.codec(z.number(), z.number(), { decode: (seconds) => seconds * 1_000, encode: (each) => each / 1_000 })
  const big = z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String })
  const view = kv.typed(z.object({ ttl: ms, size: big, wait: ms.default(5_000) }))
  await world.run(view.put('k', { ttl: 2_000, size: 3n }))
  expect(await world.run(kv.json().get('k'))).toEqual({ ttl: 2, size: '3', wait: 5 })
  expect(await world.run(view.get('k'))).toEqual({ ttl: 2_000, size: 3n, wait: 5_000 })
})

test('a repeated transaction with an idempotency key may omit its generated fields', async () => {
  const { world, kv } = setUp()
  const view = kv.typed(z.object({ id: z.number().default(Math.random), tries: z.number().default(0) }))
  const write = (key: string, value: { id?: number }) =>
    world.run(view.putMany([{ key, value }], { idempotencyKey: key }))
  expect(await write('given', { id: 1 })).toEqual(await write('given', { id: 1 }))
  expect(await write('omitted', {})).toEqual(await write('omitted', {}))
  await expect(write('omitted', { id: 2 })).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
})

const order = z.object({ id: z.string().default(() => crypto.randomUUID()), item: z.string() })

test('put, condPut and update take a value without its defaults, and return the stored record', async () => {
  const { world, kv } = setUp()
  const orders = kv.typed(order).prefix('order/')
  const created = await world.run(orders.put('k', { item: 'tea' }))
  expectTypeOf(created.value).toEqualTypeOf<z.output<typeof order>>()
  expect(created.value).toEqual(await world.run(orders.get('k')))
  const replaced = await world.run(orders.put('k', { item: 'jam' }, { ifVersion: created.version }))
  expect(replaced.ok && replaced.value?.id).toBe((await world.run(orders.get('k')))!.id)
  const updated = await world.run(orders.update('k', () => ({ item: 'oil' })))
  expectTypeOf(updated!.value).toEqualTypeOf<z.output<typeof order>>()
  expect(updated!.value).toEqual(await world.run(orders.get('k')))
  const swapped = await world.run(orders.condPut('k', updated!.value, { item: 'rye' }))
  expect(swapped.ok && swapped.value).toEqual(await world.run(orders.get('k')))
})

test('a repeated put returns the record of its first attempt, or fails as applied if it cannot read it', async () => {
  const { world, warn, kv } = setUp()
  const orders = kv.typed(order)
  const create = async () => (await world.run(orders.put('k', { item: 'tea' }, { idempotencyKey: 'once' }))).value
  const first = await create()
  expect([await world.run(orders.get('k')), await create()]).toEqual([first, first])
  await world.run(orders.delete('k'))
  expect(await create()).toEqual(first)
  expect(warn).not.toHaveBeenCalled()
  const denied = new CoppiceError('the token may not read', { code: 'UNAUTHORIZED', outcome: 'not-applied' })
  vi.spyOn(kv.part.clerk, 'read').mockRejectedValue(denied)
  await expect(create()).rejects.toMatchObject({ code: 'UNAUTHORIZED', outcome: 'applied', cause: denied })
})

test('the option exact can only be true', () => {
  const { kv } = setUp()
  expect(() => kv.typed(z.string(), { exact: true })).not.toThrow()
  expect(() => kv.typed(z.string(), { exact: false as never })).toThrow('exact cannot be false; remove the option')
})

test('dates in a schema of zod take one parse, and a codec always gives the stored form', async () => {
  const { world, kv } = setUp()
  const schema = z.object({ visits: z.array(z.object({ at: z.date().optional(), note: z.string() })) })
  const value = { visits: [{ at: new Date(5), note: new Date(7).toISOString() }, { note: '' }] }
  await world.run(kv.json().put('k', value))
  const safeParse = vi.fn(schema.safeParse)
  expect(await world.run(kv.typed({ _zod: schema._zod, parse: schema.parse, safeParse } as never).get('k'))).toEqual(
    value,
  )
  expect(safeParse).toHaveBeenCalledTimes(1)

  // This codec also decodes its own output, so only the stored text shows whether it was used.
  const escaped = z.codec(z.string(), z.string(), { decode: decodeURIComponent, encode: encodeURIComponent })
  const wrappers = [
    z.object({ a: escaped.optional() }),
    z.object({}).catchall(escaped),
    z.record(z.string(), z.union([z.null(), escaped])),
    z.lazy(() => z.object({ a: escaped })),
  ]
  for (const wrapper of wrappers) {
    await world.run(kv.typed<unknown>(wrapper).put('k', { a: 'a b' }))
    expect(await world.run(kv.get('k'))).toBe('{"a":"a%20b"}')
  }
})
