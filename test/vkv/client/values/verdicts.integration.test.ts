// The verdict of a condition depends only on the stored and the compared value. The oracle compares plain data.
import { isDeepStrictEqual } from 'node:util'
import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { DELETE, Db, type Kv } from '@coppice/vkv/core'
import fc from '../../../kit/seeded-fast-check.ts'
import { World } from '../../support/memory-clerk.ts'

type Job = Record<string, unknown>

const schemaOf = () =>
  z.object({
    id: z.string().default(() => crypto.randomUUID()),
    name: z.string(),
    place: z.object({ x: z.number(), y: z.number() }),
  })

const VIEWS = {
  json: (kv: Kv) => kv.json<Job>(),
  typed: (kv: Kv) => kv.typed<Job>(schemaOf()),
}

const STYLES = {
  compact: (job: Job) => JSON.stringify(job),
  indented: (job: Job) => `${JSON.stringify(job, undefined, 2)}\n`,
  spaced: (job: Job) => JSON.stringify(job).replace(/":|,(?=")/g, '$& '),
  escaped: (job: Job) =>
    JSON.stringify(job)
      .replace('"name"', '"\\u006eame"')
      .replace(/"x":\d/, '$&.0'),
}

/** The earlier reads of the comparing client. */
const READS = {
  nothing: async () => undefined,
  theKey: (kv: Kv) => kv.json().get('job'),
  aLargeValue: async (kv: Kv) => {
    await VIEWS.typed(kv).put('large', { name: 'x'.repeat(2_200_000), place: { x: 0, y: 0 } })
    await kv.json().getMany(['job', 'large', 'large'])
  },
}

type Options = { idempotencyKey?: string }
type Condition = (view: Kv<string, Job>, value: Job, options: Options) => Promise<{ ok: boolean }>

const txn = (view: Kv<string, Job>, condition: object) => view.txn().if('job', condition).delete('then')
const withElse = (view: Kv<string, Job>, condition: object) => txn(view, condition).else((t) => t.delete('else'))

const CONDITIONS: Record<string, Condition> = {
  value: (view, value, options) => txn(view, { value }).commit(options),
  valueWithElse: (view, value, options) => withElse(view, { value }).commit(options),
  valueNot: (view, valueNot, options) => txn(view, { valueNot }).commit(options),
  valueNotWithElse: (view, valueNot, options) => withElse(view, { valueNot }).commit(options),
  condPut: (view, value, options) => view.condPut('job', value, DELETE, options),
}

const nameIn = <T extends object>(table: T) => fc.constantFrom(...(Object.keys(table) as (keyof T & string)[]))
const orders = fc.shuffledSubarray(['id', 'name', 'place', 'x', 'y'], { minLength: 5 })
const inOrder = (job: Job, order: string[]): Job => JSON.parse(JSON.stringify(job, order))

const cases = fc.record({
  name: fc.constantFrom('mail', 'a b', ' "é" ', ''),
  writer: fc.oneof(nameIn(VIEWS), nameIn(STYLES)),
  writerOmitsId: fc.boolean(),
  writtenOrder: orders,
  reader: nameIn(VIEWS),
  comparedOrder: fc.option(orders, { freq: 3 }),
  change: fc.constantFrom<Job>(
    {},
    {},
    {},
    { id: undefined },
    { id: 'other' },
    { name: 'ab' },
    { place: { x: 2, y: 1 } },
  ),
  reads: fc.oneof({ arbitrary: nameIn(READS), weight: 1 }, { arbitrary: fc.constant('theKey' as const), weight: 4 }),
})

test.each([13, 12])(
  'at vkv/%i, a verdict is the same with and without an idempotency key, after any reads, and in a client that has read nothing',
  async (version) => {
    // This copy of the client's modules shares no state with the other one, and is used only for conditions.
    vi.resetModules()
    const fresh = await import('@coppice/vkv/core')

    const check = fc.property(cases, async (drawn) => {
      const world = new World(1)
      world.driven.machine.use(`vkv/${version}`)
      const [kv, freshKv] = [Db, fresh.Db].map((Client) => new Client(world.client(), world.ports).kv) as [Kv, Kv]

      const { writer, reader } = drawn
      const omitsId = drawn.writerOmitsId && writer === 'typed'
      const job = inOrder(
        { id: omitsId ? undefined : '7', name: drawn.name, place: { x: 1, y: 2 } },
        drawn.writtenOrder,
      )
      if (writer in VIEWS) await world.run(VIEWS[writer as keyof typeof VIEWS](kv).put('job', job))
      else await world.run(kv.put('job', STYLES[writer as keyof typeof STYLES](job)))
      const text = (await world.run(kv.get('job')))!
      const stored: Job = JSON.parse(text)
      const changed: Job = JSON.parse(JSON.stringify({ ...stored, ...drawn.change }))
      const compared = drawn.comparedOrder === null ? changed : inOrder(changed, drawn.comparedOrder)
      const isEqual = isDeepStrictEqual(compared, stored)
      await world.run<unknown>(READS[drawn.reads](kv))

      for (const [name, condition] of Object.entries(CONDITIONS)) {
        const run = (client: Kv, options: Options) => world.run(condition(VIEWS[reader](client), compared, options))
        for (const [i, client] of [kv, freshKv].entries()) {
          for (const options of [{}, { idempotencyKey: `${name} ${i}` }]) {
            await world.run(kv.put('job', text))
            const result = await run(client, options)
            expect(result.ok, `${name} ${i} ${JSON.stringify(options)}`).toBe(isEqual !== name.startsWith('valueNot'))
            const hasWritten = result.ok || name.endsWith('Else')
            if (!('idempotencyKey' in options && hasWritten)) continue
            await world.run(kv.delete('job'))
            expect(await run(freshKv, options), `the repeated ${name}`).toEqual(result)
          }
        }
      }
    })
    await fc.assert(check, { numRuns: 80 })
  },
)
