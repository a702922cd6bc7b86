// The group's time follows the primary's wall clock, never goes back, and is the same on every replica.
import { command, defineMachine, query } from '@coppice/machine'
import { INDEXES_OF_A_LIFE, Writer } from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { decodeReply, encodeCall, encodeQuery, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'
import { hosted } from '../support/hosted.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const START = Date.UTC(2027, 0, 1)
const DAY = 86_400_000
const app = defineMachine({
  name: 'app',
  version: 1,
  initial: () => ({}),
  commands: {
    now: command((_, __, { now }) => now),
    globals: command((_, __, { now }) => [Date.now() - now, +new Date() - now, Math.random(), crypto.randomUUID()]),
    random: command((_, __, context) => context.random()),
    mail: command((_, __, context) => context.emit('mail')),
    plan: command((_, __, context) => context.after('1h', 'now')),
  },
  queries: { time: query(() => Date.now()), uuid: query(() => crypto.randomUUID()) },
})

/** A primary and a backup whose wall clock is wrong. Every call checks that both have the same reply and state. */
function newGroup(logFormat = 7, make: Any = app) {
  const [primary, backup] = [make(nodeBytes), make(nodeBytes)] as [StateMachine, StateMachine]
  const log = { index: 0, elapsedMs: 0, originMs: START }
  primary.supervision!.attach!({ originMs: () => log.originMs, random: Math.random })
  backup.supervision!.attach!({ originMs: () => 5, random: Math.random })
  for (const each of [primary, backup]) each.supervision!.enable(true, undefined, logFormat)
  const reply = (run: (out: Writer) => unknown): Any => {
    const out = new Writer()
    run(out)
    const decoded = decodeReply(out.take(), nodeBytes) as Any
    return decoded.code ?? decoded.value
  }
  const apply = (op: Uint8Array): Any => {
    const on = (each: StateMachine) =>
      reply((out) => each.apply(log.index, log.elapsedMs, op, 0, op.length, out, { change() {} }))
    log.index++
    const result = on(primary)
    backup.supervision!.replay(primary.supervision!.takeAborts())
    backup.supervision!.outcomes!.replay(primary.supervision!.outcomes!.take())
    expect([on(backup), backup.hash()]).toEqual([result, primary.hash()])
    return result
  }
  const ask = (name: string): Any => {
    const op = encodeQuery(name, undefined, nodeBytes)
    return reply((out) => primary.read(op, 0, op.length, out, { nextIndex: log.index, elapsedMs: log.elapsedMs }))
  }
  apply(encodeSetClock(logFormat >= 6 ? START + 365 * DAY : START, 1))
  return { log, primary, ask, call: (name: string) => apply(encodeCall(name, undefined, 1, nodeBytes)) }
}

test.each([6, 7])(
  "in log format %d, the primary's clock overrides the first client's, and makes up for uncounted time",
  (format) => {
    const { log, call, ask, primary } = newGroup(format)
    expect(call('now')).toBe(START)
    call('plan')
    log.elapsedMs += 500
    expect([ask('time'), primary.dueAt]).toEqual([START + 500, 3_600_000])
    log.originMs += DAY
    expect(primary.dueAt).toBeLessThan(log.elapsedMs)
    expect([ask('time'), call('now')]).toEqual([START + DAY + 500, START + DAY + 500])
  },
)

test('a group that is ahead of the wall clock runs at half speed until it agrees', () => {
  const { log, call } = newGroup()
  log.originMs -= 10_000
  const times = Array.from({ length: 4 }, () => ((log.elapsedMs += 8_000), call('now') - START))
  expect(times).toEqual([4_000, 8_000, 14_000, 22_000])
})

test('Date, Math.random and randomUUID come from the context', () => {
  const seeded = () => newGroup(7, (app as Any).inSimulation)
  const [one, two] = [seeded(), seeded()]
  const uuid = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/
  const result = one.call('globals')
  expect(result).toEqual([0, 0, two.call('random'), expect.stringMatching(uuid)])
  expect(seeded().call('globals')[3]).not.toBe(result[3])
})

test('queries in the same millisecond get different random numbers', () => {
  const { ask } = newGroup()
  expect(ask('uuid')).not.toBe(ask('uuid'))
})

test('two restores of one backup keep the ids of pending effects, and give new effects different ones', () => {
  const { log, call, ask } = newGroup()
  call('mail')
  const [{ id }] = ask('$pending')
  log.index += INDEXES_OF_A_LIFE
  call('mail')
  const [kept, added] = ask('$pending')
  expect(kept.id).toBe(id)
  expect(added.id.split('-')[2]).not.toBe(id.split('-')[2])
})

test('a restore within the same range of indexes gives new effects different ids too', () => {
  const group = hosted(app, { logFormat: 8 })
  group.attach({ originMs: () => START, random: Math.random })
  group.do('mail', undefined)
  group.restored(group.index, false)
  group.do('mail', undefined)
  const identities = group.ask('$pending', undefined).value.map(({ id }: Any) => id.split('-')[2])
  expect(new Set(identities).size).toBe(2)
})

test.each([
  ['globals', 0, 'FORBIDDEN'],
  ['mail', 0, undefined],
  ['plan', 0, '3-0'],
  ['now', DAY, START],
])('in log format 5, %s has its old result', (name, lagMs, result) => {
  const { log, call } = newGroup(5)
  call('random')
  log.originMs += lagMs
  expect(call(name)).toBe(result)
})
