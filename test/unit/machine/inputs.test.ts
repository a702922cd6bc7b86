// The inputs that commands get from timers, and from clients with an older version of the machine.
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { hosted } from './hosted.js'

const shop = (version: number, order: z.ZodType<object, object>) => ({
  name: 'shop',
  version,
  initial: () => ({ taken: [] as object[] }),
  commands: {
    take: command(order, (s: { taken: object[] }, input) => void s.taken.push(input)),
    arm: command((_, __, context) => context.after(0, 'take', { sku: 'TEA', cents: 2 })),
    swallow: command(() => {
      try {
        return performance.now()
      } catch {
        return 0
      }
    }),
  },
  queries: { echo: query(order, (_, input) => input) },
})
const cents = z.number().transform((euros) => euros * 100)
const first = defineMachine(shop(1, z.object({ sku: z.string(), cents })))
const second = defineMachine(
  shop(2, z.object({ sku: z.string().toLowerCase(), cents, n: z.number().default(1) })),
  first,
)

test('the input of an older client gets new defaults, but is not transformed twice', () => {
  const replica = hosted(second)
  replica.use('shop/2')
  replica.do('take', { sku: 'tea', cents: 200 })
  expect(replica.state.taken).toEqual([{ sku: 'tea', cents: 200, n: 1 }])
  expect(replica.ask('echo', { sku: 'tea', cents: 200 }).value).toEqual({ sku: 'tea', cents: 200, n: 1 })
})

test('a timer from before an upgrade is parsed by the new schema', () => {
  const replica = hosted(second)
  replica.do('arm', undefined)
  replica.use('shop/2')
  replica.restart()
  replica.tick(1)
  expect(replica.state.taken).toEqual([{ sku: 'tea', cents: 200, n: 1 }])
})

test('a forbidden call fails its command even if the error is caught', () => {
  expect(hosted(first).do('swallow', undefined)).toMatchObject({ code: 'FORBIDDEN' })
})

const row = z.object({ id: z.number(), tip: z.number().default(0) })
const notes = z.array(z.object({ note: z.string().optional() }))
const prefixed = (names: object) => Object.fromEntries(Object.entries(names).map(([name, n]) => [`x-${name}`, n]))

test.each<[string, z.ZodType, unknown, unknown]>([
  ['an object gets its defaults', row, { id: 1 }, { id: 1, tip: 0 }],
  ['a missing input gets its default', row.prefault({ id: 1 }), undefined, { id: 1, tip: 0 }],
  ['the elements of an array get their defaults', z.array(row), [{ id: 1 }], [{ id: 1, tip: 0 }]],
  [
    'the values of a Map get their defaults',
    z.map(z.number(), row),
    new Map([[1, { id: 1 }]]),
    new Map([[1, { id: 1, tip: 0 }]]),
  ],
  ['a tuple gets its defaults', z.tuple([cents, z.number().default(7)]), [200], [200, 7]],
  [
    'a reversed list stays as it was sent',
    notes.transform((all) => all.reverse()),
    [{ note: 'a' }, {}],
    [{ note: 'a' }, {}],
  ],
  ['an extended list stays as it was sent', notes.transform((all) => [...all, {}]), [{}], [{}]],
  ['renamed keys stay as they were sent', z.looseObject({}).transform(prefixed), { 'x-a': 1 }, { 'x-a': 1 }],
])('in version 1, %s', (_, schema, sent, expected) => {
  const commands = { echo: command(schema, (_: object, input) => input) }
  const queries = { look: query(schema, (_: object, input) => input) }
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands, queries }))
  expect([replica.do('echo', sent).value, replica.ask('look', sent).value]).toEqual([expected, expected])
})

test('an entry in log format 6 replays without the defaults of version 1', () => {
  const replica = hosted(defineMachine(shop(1, row)), { logFormat: 6 })
  replica.do('take', { id: 1 })
  expect(replica.state.taken).toEqual([{ id: 1 }])
})
