// The typed views of 0.10.0 stored values that their schemas normalize, and marked generated defaults with spaces.
import { DELETE } from '@coppice/vkv/core'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as v from 'valibot'
import { afterAll, expect, test } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import type { textKv } from '@coppice/vkv/core'
import { unpackPackages } from '../../../released/archive.mjs'
import { setUp, type AnySchema } from './typed-support.ts'

const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-values-'))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))
const released: { textKv: typeof textKv } = await import(
  pathToFileURL(join(unpackPackages(scratch, '0.10.0'), '@coppice/vkv/dist/core.js')).href
)

function bothReleases() {
  const { world, kv } = setUp()
  return { world, kv, old: released.textKv(world.client(), world.ports) }
}

const SECONDS = { decode: (seconds: number) => seconds * 1_000, encode: (ms: number) => ms / 1_000 }
const cents = z.number().transform((each) => Math.round(each * 100) / 100)
const order = z.object({ n: z.number(), discount: z.number().optional() })
type Fields = Record<string, number>
const withTotal = (each: z.infer<typeof order>) => ({ ...each, total: each.n * 5 - (each.discount ?? 0) })
const task = z.object({ timeout: z.codec(z.number(), z.number(), SECONDS), tries: z.number().default(3) })

test.each<[string, AnySchema, unknown, unknown]>([
  ['trim', z.object({ a: z.string().trim().toLowerCase() }), { a: ' Ada ' }, { a: 'ada' }],
  ['a transform', z.array(z.string().transform((each) => each.replace(/ +/g, ' '))), ['a  b'], ['a b']],
  ['zod 3', z3.string().toUpperCase(), 'straße', 'STRASSE'],
  ['valibot', v.pipe(v.string(), v.normalize()), 'e\u0301', '\u00e9'],
  ['a coerced number', z.coerce.number(), '5', 5],
  ['a coerced date', z.coerce.date(), '1970-01-01', new Date(0)],
  ['a default', z.object({ a: z.number().default(1) }), {}, { a: 1 }],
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
])('a value that 0.10.0 has stored with %s reads as it did there', async (_name, schema, given, read) => {
  const { world, kv, old } = bothReleases()
  await world.run(old.typed(schema).put('k', given))
  expect(await world.run(old.typed(schema).get('k'))).toEqual(read)
  expect(await world.run(kv.typed(schema).get('k'))).toEqual(read)
})

test('a value with marked defaults can be read, compared and updated by both releases', async () => {
  const { world, kv, old } = bothReleases()
  const schema = z.object({
    id: z.string().default(() => crypto.randomUUID()),
    steps: z.array(z.object({ at: z.date().default(() => new Date()), note: z.string() })),
  })
  const [jobs, oldJobs] = [kv.typed(schema), old.typed(schema)]
  await world.run(oldJobs.putMany(['a', 'b', 'c'].map((key) => ({ key, value: { steps: [{ note: 'a b' }] } }))))
  expect(await world.run(kv.get('a'))).toMatch(/"id": "[^"]+" .* $/)
  const [a, b, c] = await world.run(oldJobs.getMany(['a', 'b', 'c']))
  expect(await world.run(jobs.getMany(['a', 'b', 'c']))).toEqual([a, b, c])
  expect(await world.run(jobs.condPut('a', a, DELETE))).toMatchObject({ ok: true })
  expect(await world.run(kv.json().condPut('b', JSON.parse(JSON.stringify(b)), DELETE))).toMatchObject({ ok: true })
  const steps = [...c!.steps, { at: new Date(5), note: 'new' }]
  await world.run(jobs.update('c', (job) => ({ ...job!, steps })))
  expect(await world.run(Promise.all([jobs.get('c'), oldJobs.get('c')]))).toEqual([0, 1].map(() => ({ ...c, steps })))
})
