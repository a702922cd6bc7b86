// The types of a definition. The compiler checks this file (`npm run typecheck`), including every @ts-expect-error.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query, type Context } from '@coppice/machine'
import type { simulate } from '@coppice/simulate'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'

const order = z.object({ item: z.string(), count: z.number().default(1) })
const remind = (context: Context): string => context.after('1s', 'anything')

const countOf = (state: { sold: number; notes: string[] }): number => state.notes.length

const first = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ stock: new Map<string, number>(), sold: 0, notes: [], last: null }),
  commands: {
    sell: command(order, (s, input, context) => {
      expectTypeOf(s.stock).toEqualTypeOf<Map<string, number>>()
      expectTypeOf(input).toEqualTypeOf<{ item: string; count: number }>()
      s.notes.push((s.last = input.item))
      if (s.sold < 0) {
        context.after('1s', 'close')
        context.after('1s', input.item)
        remind(context)
      }
      return (s.sold += input.count)
    }),
    length: command(
      z.string().transform((text) => text.length),
      (_, length) => length,
    ),
    cents: command(
      z.number().transform((euros) => euros * 100),
      (_, cents) => cents,
    ),
    close: command((s: { sold: number }) => void (s.sold = 0)),
    wait: command((async () => undefined) as () => unknown),
    fail: command(() => {
      throw Object.assign(new RangeError('sold out'), { available: 0 })
    }),
  },
  queries: {
    sold: query((s) => s.sold),
    year: query(
      z.string().transform((text) => new Date(text)),
      (_, date) => date.getFullYear(),
    ),
  },
})

defineMachine(
  {
    name: 'shop',
    version: 2,
    initial: () => ({ stock: new Map<string, number>(), sold: '', total: 0, tags: new Set() }),
    commands: { shout: command((s) => [...s.tags].map((tag) => tag.toUpperCase())) },
    upgrade: {
      2: (s) => {
        expectTypeOf(s.stock).toEqualTypeOf<Map<string, number>>()
        // Release 0.2.0 compiled all of these.
        s.total = s.sold * 2
        s.sold = s.sold.toFixed(2)
        s['temporary'] = countOf(s)
        delete s.notes
      },
    },
  },
  first,
)

defineMachine(
  {
    name: 'shop',
    version: 3,
    initial: () => ({ stock: new Map<string, number>() }),
    commands: {},
    upgrade: {
      2: (s) => void (s.stock = new Map(s.stock.split(',').entries())),
      3: (s: { stock: Map<string, number>; other: string }) => ({ stock: s.stock }),
    },
  },
  first,
)

defineMachine({
  name: 'tags',
  version: 2,
  initial: () => ({ tags: ['new'] }),
  commands: {},
  upgrade: { 2: (s) => void (s.tags = s.tags.split(',')) },
})

// @ts-expect-error A command cannot be async.
command(async () => undefined)

defineMachine({
  name: 'alarm',
  version: 1,
  initial: () => ({ rings: 0 }),
  commands: {
    ring: command((s, _, context) => {
      // @ts-expect-error There is no such command.
      context.after('1s', 'rnig')
      // @ts-expect-error There is no such property.
      s.rnigs++
    }),
  },
})

export const checked = (run: typeof simulate) =>
  run(first, { workload: async () => undefined, check: (s) => expectTypeOf(s.sold).toEqualTypeOf<number>() })

test('callers pass the input type of a schema, and commands get its output type', async () => {
  const cluster = await startEmbedded({ machine: first, replicas: 1 })
  const calls = (await cluster.connect({ timeout: '60s' })).machine(first)
  expectTypeOf(calls.sold).returns.toEqualTypeOf<Promise<number>>()
  expect(await calls.sell({ item: 'tea' })).toBe(1)
  expect(await calls.length('four')).toBe(4)
  expect(await calls.cents(2)).toBe(200)
  expect(await calls.year('2026-03-01')).toBe(2026)
  await expect(calls.wait()).rejects.toThrow('wait is an async function')
  await expect(calls.fail()).rejects.toMatchObject({ name: 'RangeError', message: 'sold out', available: 0 })
  await cluster.close()
})
