// The inputs that commands get from timers, and from clients with an older version of the machine.
import { createRequire } from 'node:module'
import { command, defineMachine, query, type InputSchema } from '@coppice/machine'
import { MAX_OPERATION_BYTES } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import dayjs, { type Dayjs } from 'dayjs'
import * as v from 'valibot'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { callsTo } from '../../../../packages/machine/src/client/calls.ts'
import { requestFor } from '../../../../packages/machine/src/client/request.ts'
import { MARKED_INPUT } from '../../../../packages/machine/src/core/wire.ts'
import { localTimeZone } from '../../../../packages/machine/src/shell/time-zones.ts'
import { hosted } from '../../support/hosted.ts'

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

/** Returns what a command and a query get, if a client with the schema `own` calls a server with the schema `deployed`. */
function received(own: InputSchema, deployed: InputSchema, input: () => unknown, version = 1): unknown[] {
  const commands = { echo: command(deployed, (_: object, each) => each) }
  const queries = { look: query(deployed, (_: object, each) => each) }
  const replica = hosted(defineMachine({ name: 'echo', version, initial: () => ({}), commands, queries }))
  const sender = command(own, () => undefined)
  const [echo, look] = [
    requestFor('echo', sender, input(), localTimeZone),
    requestFor('look', sender, input(), localTimeZone),
  ]
  const replies = [replica.do(echo[0], echo[1]), replica.ask(look[0], look[1])]
  return replies.map((reply) => (reply.kind === 'done' ? reply.value : reply))
}

const keepDays = z
  .number()
  .nullable()
  .default(30)
  .transform((days) => days ?? undefined)
const upload = z.object({ keepDays })
const pickup = z
  .object({ pickup: z.boolean().default(false) })
  .transform((each) => (each.pickup ? {} : { shipping: 5 }))
class Form {
  keepDays = null
  onChange = () => undefined
}

test.each<[string, InputSchema, () => unknown]>([
  ['null that becomes a missing field', upload, () => ({ keepDays: null })],
  ['an omitted field', upload, () => ({})],
  ['null that becomes a missing input', keepDays, () => null],
  ['a choice that removes another field', pickup, () => ({ pickup: true })],
  ['a nested list', z.object({ all: z.array(pickup) }), () => ({ all: [{ pickup: true }, {}] })],
  ['a Map', z.map(z.string(), upload), () => new Map([['a', { keepDays: null }]])],
  ['a tuple', z.tuple([cents, keepDays]), () => [2, null]],
  ['a union', z.union([z.string(), upload.extend({ cents })]), () => ({ keepDays: null, cents: 2 })],
  ['an instance of a class', upload, () => new Form()],
  [
    'a schema of valibot',
    v.object({
      a: v.pipe(
        v.optional(v.nullable(v.number()), 30),
        v.transform((a) => a ?? undefined),
      ),
    }),
    () => ({ a: null }),
  ],
  ['a schema that changes its argument', z.any().transform((all: number[]) => all.reverse()), () => [1, 2]],
])('with the same module everywhere, %s is parsed once', (_, schema, input) => {
  const { value } = schema['~standard'].validate(input()) as { value: unknown }
  for (const version of [1, 2]) expect(received(schema, schema, input, version)).toEqual([value, value])
})

test('input that is sent unparsed keeps a default that the client has drawn', () => {
  const schema = upload.extend({ id: z.number().default(() => Math.random()) })
  const expected = { id: expect.any(Number) }
  expect(received(schema, schema, () => ({ keepDays: null }))).toEqual([expected, expected])
})

test('a short generated default reaches the command beside defaults that are converted', () => {
  const pin = z.number().default(() => 1_000 + Math.floor(Math.random() * 9_000))
  const tags = z
    .string()
    .default('uncategorized')
    .transform((text) => [text])
  const schema = z.array(z.object({ pin, tags, cents: cents.prefault(5) }))
  const expected = [{ pin: expect.any(Number), tags: ['uncategorized'], cents: 500 }]
  expect(received(schema, schema, () => [{}])).toEqual([expected, expected])
})

test('input that is sent unparsed leaves out the fields that the schema ignores', () => {
  const socket: Record<string, unknown> = {}
  socket['self'] = socket
  const sender = command(z.object({ all: z.array(upload) }), () => undefined)
  const [, marked, unparsed] = requestFor('echo', sender, { all: [{ keepDays: null, password: 'secret' }], socket })
  expect(marked).toEqual([{ all: [{}] }, expect.anything(), [], { all: [{ keepDays: null }] }])
  expect(unparsed?.[1]).toEqual({ all: [{ keepDays: null }] })
})

test('an older module gets the new defaults, but not in place of a value that its caller has given', () => {
  const older = z.object({
    keepDays: z
      .number()
      .nullish()
      .transform((days) => days ?? undefined),
    cents,
  })
  const newer = z.object({ keepDays, cents, tip: z.number().default(0) })
  const got = (own: InputSchema, input: object) => received(own, newer, () => input)[0]
  expect(got(older, { cents: 2 })).toEqual({ keepDays: 30, cents: 200, tip: 0 })
  for (const own of [older, upload.extend({ cents })])
    expect(got(own, { keepDays: null, cents: 2 })).toEqual({ cents: 200, tip: 0 })
})

const note = z.string().transform((text) => text || undefined)
const at = z.coerce.date()
const AT = '2030-03-01T14:30'
const today = z.string().transform((text) => text || new Date().toISOString().slice(0, 10))

function useNewYork(): void {
  vi.stubEnv('TZ', 'America/New_York')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(new Date(AT).getUTCHours()).toBe(19)
}

test.each<[string, z.ZodType, unknown]>([
  ['an optional note that is erased', note.optional(), ''],
  ['a required note that is erased', note, ''],
  ['a value that would get its default', keepDays, null],
  ['a choice that removes a field', pickup, { pickup: true }],
  ['a text that becomes a list', z.string().transform((text) => text.split(',')), 'a,b'],
  [
    'a default that becomes a list',
    z
      .string()
      .default('a')
      .transform((text) => [text]),
    undefined,
  ],
  ['a local time that becomes a date', z.string().transform((text) => new Date(text)), AT],
  ['a local time that becomes a number', z.string().transform(Date.parse), AT],
  ['a renamed time', z.object({ at }).transform((each) => ({ start: each.at })), { at: AT }],
  ['a list of forms', z.array(z.object({ at, today, note })), [{ at: AT, today: '', note: '' }]],
])("with %s, the command gets the result of the client's clock and time zone", (_, other, value) => {
  useNewYork()
  const schema = z.object({ at, today, other, cents }).transform((each) => ({ ...each, hour: each.at.getHours() }))
  const input = () => ({ at: AT, today: '', cents: 2, ...(value !== undefined && { other: value }) })
  const expected = schema.parse(input())
  expect(received(schema, schema, input)).toEqual([expected, expected])
})

test('local times are kept, also if one may name no zone, or if a label repeats their text', () => {
  useNewYork()
  const toDate = v.transform((text: string) => new Date(text))
  const schema = v.object({
    at: v.pipe(v.string(), toDate),
    label: v.optional(v.string()),
    end: v.optional(v.pipe(v.string(), v.isoDateTime(), toDate)),
  })
  for (const input of [{ at: AT }, { at: AT, end: '2030-03-01T15:30' }, { at: AT, label: AT }])
    for (const each of received(schema, schema, () => input)) expect(each).toEqual(v.parse(schema, input))
})

const zoneless = z.string().length(AT.length)
const local = zoneless.transform((text) => new Date(text))

test.each<[string, z.ZodType, unknown]>([
  ['a lone time', local, AT],
  ['a time with a fixed offset', z.object({ at: zoneless.transform((text) => new Date(`${text}-05:00`)) }), { at: AT }],
  ['a time from parts', z.object({ day: z.number() }).transform(({ day }) => new Date(2030, 6, day, 9)), { day: 4 }],
  [
    'a derived end',
    z.object({ at: local, cents }).transform((o) => ({ ...o, end: +o.at + 60_000 })),
    { at: AT, cents: 2 },
  ],
  ['a check of opening hours', z.object({ at: local.refine((date) => date.getHours() === 14) }), { at: AT }],
  ['the start of a day', z.array(local.transform((date) => date.setHours(0, 0))), [AT, '2030-11-03T01:30']],
  [
    'a time that Intl formats',
    local.transform((date) => new Intl.DateTimeFormat('en', { timeStyle: 'short' }).format(date)),
    AT,
  ],
  ['a formatted time', z.number().transform((ms) => new Date(ms).toLocaleString('en-US')), 0],
])("a replica parses %s in the caller's time zone, and runs the command in UTC", (_, schema, input) => {
  useNewYork()
  const echo = command(schema, (_: object, each) => [each, new Date(AT).getUTCHours()])
  const [expected, [name, sent]] = [schema.parse(input), requestFor('echo', echo, input, localTimeZone)]
  vi.stubEnv('TZ', 'Asia/Tokyo')
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { echo } }))
  expect(replica.do(name, sent).value).toEqual([expected, 14])
  expect(new Date(AT).getUTCHours()).toBe(5)
})

const { DateTime } = createRequire(import.meta.url)('luxon')

class Slot {
  readonly #start: Dayjs
  readonly minutes = 30
  constructor(ms: number) {
    this.#start = dayjs(ms)
  }
  month() {
    return +this.#start.startOf('month')
  }
}

test.each([
  ['a private field', (ms: number) => new (class extends Slot {})(ms), (slot: unknown) => (slot as Slot).month()],
  ['dayjs', (ms: number) => dayjs(ms), (date: unknown) => +(date as Dayjs).startOf('month')],
  ['luxon', (ms: number) => DateTime.fromMillis(ms), (date: unknown) => +(date as typeof DateTime).plus({ days: 0 })],
])('a date of %s keeps its instant in the calculations of a command', (_, create, calculate) => {
  useNewYork()
  const schema = z.object({ at: z.number().transform((ms) => new Map([[1, create(ms)]])) })
  const run = command(schema, (_: object, { at }) => calculate(at.get(1)))
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { run } }))
  const [name, sent] = requestFor('run', run, { at: 0 }, localTimeZone)
  expect(replica.do(name, sent).value).toBe(0)
})

test('an optional instance of a class does not change the time zone of other fields', () => {
  useNewYork()
  const booking = z.object({
    at: local.refine((date) => date.getUTCHours() === 19),
    link: z
      .url()
      .transform((text) => new URL(text))
      .optional(),
  })
  const book = command(z.array(booking), (_: object, all) => all.map(({ at, link }) => [at, link?.protocol]))
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { book } }))
  const [name, sent] = requestFor('book', book, [{ at: AT }, { at: AT, link: 'https://example.com' }], localTimeZone)
  expect(replica.do(name, sent).value).toEqual([
    [new Date(AT), undefined],
    [new Date(AT), 'https:'],
  ])
})

class Money {
  readonly #cents: number
  constructor(amount: number) {
    this.#cents = amount
  }
  get cents() {
    return this.#cents
  }
}

test.each<[string, z.ZodRawShape, object]>([
  ['a local time', { at: z.string().transform((text) => new Date(text)) }, { at: AT }],
  ['a local time that becomes a number', { at: z.string().transform(Date.parse) }, { at: AT }],
  ['a local time that may name no zone', { at: local }, { at: AT }],
  ['the start of a local day', { at: z.iso.date().transform((day) => new Date(`${day}T00:00`)) }, { at: '2030-03-01' }],
  [
    'a local time that is given in two fields',
    { at: z.object({ day: z.string(), time: z.string() }).transform(({ day, time }) => new Date(`${day}T${time}`)) },
    { at: { day: '2030-03-01', time: '23:30' } },
  ],
  ['a generated default', { id: z.string().default(() => crypto.randomUUID()) }, {}],
  ['a default from the clock', { made: z.date().default(() => new Date()) }, {}],
  ['a generated value for an empty field', { id: z.string().transform((id) => id || crypto.randomUUID()) }, { id: '' }],
  [
    'a generated default beside a converted one and a local time',
    { id: z.number().default(Math.random), cents: cents.prefault(5), at: local },
    { at: AT },
  ],
])('an optional instance with private fields does not change %s', (_, shape, fields) => {
  useNewYork()
  let drawn: object | undefined
  const price = z.number().transform((amount) => new Money(amount))
  const schema = z.object({ ...shape, price: price.optional() }).transform((each) => ((drawn ??= each), each))
  const book = command(schema, (_: object, each) => ({ ...each, price: each.price?.cents }))
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { book } }))
  for (const amount of [undefined, 500]) {
    drawn = undefined
    const [name, sent] = requestFor('book', book, { ...fields, price: amount }, localTimeZone)
    const expected = { ...drawn!, price: amount }
    expect(replica.do(name, sent).value).toEqual(expected)
  }
})

test("a day beside an instant of that day does not move a library's date in a private field", () => {
  useNewYork()
  const schema = z.object({ day: z.string(), at: z.coerce.date(), slot: z.number().transform((ms) => new Slot(ms)) })
  const run = command(schema, (_: object, { slot }) => slot.month())
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { run } }))
  const [name, sent] = requestFor('run', run, { day: '2030-03-01', at: '2030-03-01T14:30Z', slot: 0 }, localTimeZone)
  expect(replica.do(name, sent).value).toBe(0)
})

test("a local time keeps its instant beside a library's date", () => {
  useNewYork()
  const schema = z.object({
    at: z.string().transform((text) => new Date(text)),
    day: z.number().transform((ms) => dayjs(ms)),
  })
  const run = command(schema, (_: object, each) => [each.at, +each.day.startOf('month')])
  const replica = hosted(defineMachine({ name: 'echo', version: 1, initial: () => ({}), commands: { run } }))
  const [name, sent] = requestFor('run', run, { at: AT, day: 0 }, localTimeZone)
  expect(replica.do(name, sent).value).toEqual([new Date(AT), 0])
})

test('a client names a time zone that Intl does not know', () => {
  useNewYork()
  vi.stubEnv('TZ', 'JST-9')
  expect(received(local, local, () => AT)[0]).toEqual(new Date(`${AT}+09:00`))
})

test('an erased field does not decide whether the transformations of a newer module apply', () => {
  const [older, newer] = [z.object({ sku: z.string(), note }), z.object({ sku: z.string().toLowerCase(), note })]
  for (const text of ['', 'a'])
    expect(received(older, newer, () => ({ sku: 'TEA', note: text }))[0]).toMatchObject({ sku: 'TEA' })
})

test('a replica validates marked input and its marks', () => {
  const replica = hosted(first)
  const take = (sent: unknown) => () => replica.do(`${MARKED_INPUT}take`, sent)
  expect(take([{ sku: 1, cents: 2 }, [['sku']], []])).toThrow(/take: sku:/)
  for (const sent of [
    undefined,
    [{}],
    [{}, [1], []],
    [{}, [], [], undefined, '/zone'],
    [{}, [], [], undefined, 'A/../b'],
  ])
    expect(take(sent)).toThrow(/malformed/)
  take([{ sku: 'tea', cents: 2 }, [['sku'], ['a', 'b']], [['cents'], ['a', 1]]])()
  expect(replica.state.taken).toEqual([{ sku: 'tea', cents: 200 }])
})

test('a caller may erase a field whose default a replica may not draw', async () => {
  const id = z
    .number()
    .nullable()
    .default(() => Math.random())
    .transform((each) => each ?? undefined)
  const commands = { echo: command(z.object({ id }), (_: object, each) => each) }
  const definition = { name: 'echo', version: 1, initial: () => ({}), commands }
  const replica = hosted(defineMachine(definition))
  const clerk = { random: () => 0, submit: async (operation: Uint8Array) => replica.submit(operation) }
  const calls = callsTo<typeof commands, object>(definition as never, { clerk, bytes: nodeBytes } as never)
  expect(await calls.echo({ id: null })).toEqual({})
})

test('no mark removes a default that the schema always supplies', () => {
  const replica = hosted(defineMachine(shop(1, row.prefault({ id: 1 }) as never)))
  for (const sent of [
    [{ id: 1 }, [['tip']], []],
    [{ id: 1 }, [['tip']], [], { id: 1 }],
    [{ id: 1 }, [['tip']], [], 'invalid'],
    [undefined, [], []],
  ])
    expect(() => replica.do(`${MARKED_INPUT}take`, sent)).toThrow(/requires a value/)
  expect(replica.state.taken).toEqual([])
})

test.each([{}, { logFormat: 6 }])('a newer schema judges a value that an older one erases (%o)', async (options) => {
  const definitionOf = (schema: z.ZodType) => {
    const commands = { echo: command(schema, (_: object, each) => each) }
    return { name: 'echo', version: 1, initial: () => ({}), commands }
  }
  const older = definitionOf(z.object({ n: z.unknown().transform((n) => n || undefined) }))
  const replica = hosted(defineMachine(definitionOf(z.object({ n: z.number().default(1) }))), options)
  const clerk = { random: () => 0, submit: async (operation: Uint8Array) => replica.submit(operation) }
  const calls = callsTo<typeof older.commands, object>(older as never, { clerk, bytes: nodeBytes } as never)
  expect(await calls.echo({ n: 0 })).toEqual({ n: 0 })
  await expect(calls.echo({ n: null })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('an erased field does not lower the limit on the size of an input', async () => {
  const commands = { take: command(upload.extend({ text: z.string() }), (_: object, each) => each.keepDays ?? 'kept') }
  const definition = { name: 'echo', version: 1, initial: () => ({}), commands }
  const replica = hosted(defineMachine(definition))
  const clerk = { random: () => 0, submit: async (operation: Uint8Array) => replica.submit(operation) }
  const calls = callsTo<typeof commands, object>(definition as never, { clerk, bytes: nodeBytes } as never)
  expect(await calls.take({ keepDays: null, text: 'x'.repeat(MAX_OPERATION_BYTES - 1_000) })).toBe('kept')
})

const list = z
  .string()
  .default('a')
  .transform((text) => [text])
const exactly = z.string().length(AT.length).transform(Date.parse)
const erasing = z.object({ list, keepDays })
const stubborn = erasing.extend({ cents, exactly, id: z.string().toUpperCase(), n: cents.prefault(5) })

test.each<[string, z.ZodObject]>([
  ['an erased field', erasing.extend({ today })],
  ['fields that take back none of their results', stubborn],
])('an input with a converted field and %s is parsed at most eight times', (_, older) => {
  let parses = 0
  const counted = (schema: z.ZodType) => z.preprocess((each) => (parses++, each), schema)
  const input = { keepDays: null, cents: 2, today: '', exactly: AT, id: 'a' }
  const newer = older.extend({ tip: z.number().default(0) })
  const results = received(counted(older), counted(newer), () => input)
  expect(results).toMatchObject(results.map(() => ({ list: ['a'], tip: 0 })))
  expect(parses / results.length).toBeLessThanOrEqual(8)
})
