// A command has the same result on every host and after every snapshot, or it fails with an error that names the cause.
import { execFileSync } from 'node:child_process'
import os from 'node:os'
import { command, defineMachine, guardCapturedFunctions, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { hosted } from '../support/hosted.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

/** A replica whose command `run` and query `ask` both execute `code`. */
function running(code: (s: Any, context: Any) => unknown, initial: () => object = () => ({}), variant?: string) {
  const machine: Any = defineMachine({
    name: 'app',
    version: 1,
    initial,
    commands: { run: command((s: Any, _, context): Any => code(s, context)) },
    queries: { ask: query((s: Any, _, context): Any => code(s, context)) },
  })
  const replica = hosted(variant === undefined ? machine : machine[variant])
  return Object.assign(replica, { run: () => replica.do('run', undefined) })
}

const NOON = Date.UTC(2026, 0, 5, 12, 30)
const dateFacts = (): unknown[] => {
  const date = new Date(NOON)
  return [
    `${date}`,
    [date.toDateString(), date.toTimeString(), date.toLocaleString(), date.getHours(), date.getDay()],
    [date.getTimezoneOffset(), new Date(NOON).setHours(0), new Date(NOON).setMonth(6), +new Date(2026, 0, 5, 1)],
    ['2026-01-05', '2026-01-05T12:30', '2026-01-05 12:30', '2026-01-05T12:30+02:00', 'Jan 5, 2026', '1/5/2026 1:00 PM']
      .concat(date.toUTCString(), `${date}`, date.toISOString(), 'nonsense')
      .map((text) => [Date.parse(text), +new Date(text)]),
    +new (date.constructor as DateConstructor)('2026-01-05T12:30'),
    new Intl.DateTimeFormat(undefined, { timeStyle: 'full' }).format(date),
    date.toLocaleTimeString('de', { timeZone: 'Asia/Tokyo' }),
  ]
}

function inTimeZone<T>(zone: string, run: () => T): T {
  const before = process.env['TZ']
  process.env['TZ'] = zone
  try {
    return run()
  } finally {
    if (before === undefined) delete process.env['TZ']
    else process.env['TZ'] = before
  }
}

test.each(['Pacific/Kiritimati', 'America/St_Johns'])('commands on a host in %s see dates in UTC', (zone) => {
  const expected = inTimeZone('UTC', dateFacts)
  inTimeZone(zone, () => {
    expect(running(dateFacts).run().value).toEqual(expected)
    expect(dateFacts()).not.toEqual(expected)
  })
})

test.each<[string, (s: Any) => unknown, string]>([
  ['the monotonic clock', () => performance.now(), 'run uses performance.now'],
  ['process.exit', () => process.exit(1), 'run uses process.exit'],
  ['an async function', (s) => [1].forEach(async () => s.missing.field), 'run created a promise'],
  ['a rejected promise', () => void Promise.reject(new Error('lost')), 'run created a promise'],
  ['a getter', (s) => (s.cart = { get total() { return 1 } }), 'state.cart.total: a getter cannot be stored'], // prettier-ignore
  ['an oversized result', () => new Array(40).fill('x'.repeat(2 ** 20)), 'run: result exceeds the message size limit'],
  ['an oversized string', (s) => void (s.text = 'x'.repeat(2 ** 25)), 'state.text: a string or a byte array can have'],
  ['a huge array', () => new Array(1e9).fill(0), 'run would fill an array of 1000000000 elements'],
])('a command with %s fails by name and changes nothing', (_, code, message) => {
  const replica = running((s) => ((s.touched = true), code(s)))
  expect(replica.run()).toMatchObject({ kind: 'failed', message: expect.stringContaining(message) })
  expect(replica.state).toEqual({})
})

test("on a server, a Math.random that a library has captured uses the context's generator", () => {
  guardCapturedFunctions()
  const { random } = Math
  const seeded = (code: (s: Any, context: Any) => unknown) => running(code, undefined, 'inSimulation').run()
  expect(seeded(() => random())).toEqual(seeded((_, context) => context.random()))
  expect(random()).toBeLessThan(1)
})

const DRAWS: [string, (s: Any, context: Any) => unknown][] = [
  ['Math.random()', () => Math.random()],
  ['crypto.randomUUID()', () => crypto.randomUUID()],
  ['context.random()', (_, context) => context.random()],
  ['context.id()', (_, context) => context.id()],
]

test.each(DRAWS)('%s differs between two groups with the same log, except in a simulation', (_, draw) => {
  const drawn = (variant?: string) => new Set([1, 2].map(() => running(draw, undefined, variant).run().value))
  expect([drawn().size, drawn('inDevelopment').size, drawn('inSimulation').size]).toEqual([2, 2, 1])
})

test('the random numbers of a query differ between two groups with the same log', () => {
  const [one, two] = [1, 2].map(() => running(() => Math.random()).ask('ask', undefined).value)
  expect(one).not.toBe(two)
})

const { bigint: savedClock } = (guardCapturedFunctions(), process.hrtime)

test.each<[string, () => unknown]>([
  ['process.uptime', () => process.uptime()],
  ['process.cpuUsage', () => process.cpuUsage()],
  ['process.hrtime.bigint', () => savedClock()],
  ['os.uptime', () => os.uptime()],
  ['performance.timeOrigin', () => performance.timeOrigin],
  ['performance.mark', () => performance.mark('start').startTime],
  ['Event.timeStamp', () => new Event('tick').timeStamp],
  ['File.lastModified', () => new File([], 'name').lastModified],
])('the clock %s is forbidden in a command, and works outside it', (name, read) => {
  expect(running(read).run()).toMatchObject({ code: 'FORBIDDEN', message: expect.stringContaining(`run uses ${name}`) })
  expect(read()).toBeDefined()
})

test("Temporal.Now gives a command the context's time in UTC", () => {
  const program = `
    import { startEmbedded } from '@coppice/embedded'
    import { command, defineMachine } from '@coppice/machine'
    const read = (_, __, { now }) => [
      Temporal.Now.instant().epochMilliseconds - now,
      Temporal.Now.zonedDateTimeISO('Asia/Tokyo').epochMilliseconds - now,
      Temporal.Now.plainDateTimeISO().hour - new Date(now).getUTCHours(),
    ]
    const machine = defineMachine({ name: 'app', version: 1, initial: () => ({}), commands: { read: command(read) } })
    const cluster = await startEmbedded({ machine, replicas: 1 })
    const calls = (await cluster.connect()).machine(machine)
    await calls.read()
    await cluster.advance('1h')
    console.log(JSON.stringify(await calls.read()))
    await cluster.close()`
  const env = { ...process.env, TZ: 'America/St_Johns' }
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', program], { env })
  expect(JSON.parse(String(printed))).toEqual([0, 0, 0])
})

test("Intl formats the context's time by default", () => {
  expect(running(() => new Intl.DateTimeFormat().format()).run().value).toBe('1/1/1970')
})

test('a date is stored, and an instance of a subclass of Date is rejected', () => {
  expect(running((s) => (s.at = new Date())).run().value).toEqual(new Date(1))
  expect(running((s) => void (s.at = new (class Zoned extends Date {})())).run()).toMatchObject({ code: 'NOT_DATA' })
})

test('the errors that Coppice throws in a command have codes', () => {
  expect(running((s) => void (s.run = () => 1)).run()).toMatchObject({ code: 'NOT_DATA' })
  expect(running((s) => void Object.freeze(s)).run()).toMatchObject({ code: 'UNSUPPORTED_USE' })
})

test('a snapshot preserves Buffers, holes and null prototypes', () => {
  const initial = () => ({ digest: Buffer.from('c0ffee', 'hex'), slots: new Array(2), words: Object.create(null) })
  const replica = running((s) => [s.digest.toString('hex'), 0 in s.slots, 'constructor' in s.words], initial)
  replica.restart()
  expect(replica.run().value).toEqual(['c0ffee', false, false])
})

test.each<[string, (s: Any) => unknown]>([
  ['sort', (s) => s.list.sort()],
  ['a Map', (s) => s.map.set(1, 1)],
  ['a date', (s) => s.date.setTime(5)],
  ['a large array', (s) => s.large.pop()],
])('a query that writes through %s is rejected', (_, code) => {
  const replica = running(code, () => ({
    list: [2, 1],
    map: new Map(),
    date: new Date(0),
    large: new Array(600).fill(1),
  }))
  const before = replica.capture()
  expect(replica.ask('ask', undefined).message).toContain('may not change the state')
  expect(replica.capture()).toEqual(before)
})

test.each<[string, (s: Any) => unknown, string | undefined]>([
  ['a string', (s) => (s.currency = 'EUR'), undefined],
  ['an assigned object', (s) => (s.limits = { stock: 1 }), undefined],
  ['a part of the state', (s) => s.stock.set('pears', 1), undefined],
  ['a state that breaks the invariant', () => ({ stock: [] }), undefined],
  ['the state itself', (s) => Object.assign(s, { currency: 'EUR' }), 'EUR'],
  ['a new state', (s) => ({ ...s, currency: 'EUR' }), 'EUR'],
])('an upgrade whose step returns %s succeeds only if that is a valid state', (_, step, currency) => {
  const first = { name: 'shop', version: 1, initial: () => ({ stock: new Map([['apples', 1]]) }), commands: {} }
  const queries = { all: query((s: Any) => s) }
  const invariant = (s: Any) => s.stock instanceof Map
  const replica = hosted(
    defineMachine(
      { ...first, queries, version: 2, invariant, upgrade: { 2: step } },
      defineMachine({ ...first, queries }),
    ),
  )
  replica.use('shop/2')
  expect(replica.ask('all', undefined).value).toEqual({ stock: new Map([['apples', 1]]), currency })
  expect(replica.digest).toBe(currency === undefined ? 'shop/1' : 'shop/2')
})

test('a schema that throws rejects the call and does not end the replica', () => {
  const schema = z.string().refine(() => Date.now() > 0)
  const commands = { run: command(schema, () => 1) }
  const replica = hosted(defineMachine({ name: 'app', version: 1, initial: () => ({}), commands }))
  expect(() => replica.do('run', 'x')).toThrow(
    /its schema threw an error: it uses Date.now, .*from the schema into the command$/,
  )
})
