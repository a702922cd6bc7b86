// PROTOCOL 5 R7 and R8: only the primary runs a command, and the log holds what the command did.
import { command, defineMachine, query } from '@coppice/machine'
import { simulate } from '@coppice/simulate'
import { expect, test } from 'vitest'
import { DefinedMachine } from '../../../packages/machine/src/core/machine.ts'
import { OutcomeWriter } from '../../../packages/machine/src/core/outcomes.ts'
import { guard } from '../../../packages/machine/src/shell/guard.ts'
import { newPair } from '../support/pair.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const rows = () => Array.from({ length: 2_000 }, (_, id) => ({ id, tags: new Set([id]) }))
const keyed = () => rows().map((row) => [`k${row.id}`, row] as const)
const bits = () => Array.from({ length: 2_000 }, (_, i) => ((i * i) % 97) & 1)
const version = (number: number, parts: object): Any => ({
  name: 'app',
  version: number,
  commands: {},
  queries: { all: query((s) => s) },
  ...parts,
})

test.each<[string, () => unknown, (s: Any) => unknown]>([
  ['a push', rows, (s) => s.x.push({ id: -1 })],
  ['a shift', rows, (s) => s.x.shift()],
  ['an unshift', rows, (s) => s.x.unshift({ id: -1 })],
  ['a push to a frozen array', () => rows().slice(0, 500), (s) => s.x.push(1)],
  ['a filter', rows, (s) => (s.x = s.x.filter(({ id }: Any) => id !== 700))],
  ['a filter of equal numbers', bits, (s) => (s.x = s.x.filter((_: 0, i: number) => i % 500 !== 7))],
  ['a splice and a write behind it', rows, (s) => (s.x.splice(5, 100), s.x[900].tags.add('new'), s.x[901].id++)],
  ['a map that replaces one element', rows, (s) => (s.x = s.x.map((r: Any) => (r.id === 9 ? { ...r, id: 0 } : r)))],
  ['a push and a sort', rows, (s) => (s.x.push({ id: 9.5 }), s.x.sort((a: Any, b: Any) => a.id - b.id))],
  ['a move', rows, (s) => ((s.old = { x: s.x }), (s.x = []), s.old.x.push(1))],
  ['a spread of an object', () => Object.fromEntries(keyed()), (s) => (s.x = { ...s.x, k7: 1, 5: 1 })],
  ['a filtered Map', () => new Map(keyed()), (s) => (s.x = new Map([...s.x].filter(([key]) => key !== 'k7')))],
  ['an edit of a long string', () => '😀'.repeat(2_000), (s) => (s.x = `${s.x.slice(0, 100)}😁${s.x.slice(102)}`)],
  ['a write to a byte array', () => Buffer.alloc(10_000), (s) => (s.x[5_000] = 1)],
])('%s logs the change and not the collection', (_, make, change) => {
  const commands = { change: command((s) => void change(s)) }
  const { call, ask, log } = newPair([version(1, { initial: () => ({ x: make() }), commands })])
  const plain = { x: make() }
  change(plain)
  expect(call('change').kind).toBe('done')
  expect(log.lastBytes).toBeLessThan(200)
  expect(ask('all')).toEqual(structuredClone(plain))
})

test('a command whose changes exceed 64 MiB fails and changes nothing', () => {
  const commands = { fill: command((s: Any) => void (s.x = [1, 2, 3].map((n) => new Uint8Array(23e6).fill(n)))) }
  const { call, ask } = newPair([version(1, { initial: () => ({}), commands })])
  expect([call('fill').code, ask('all')]).toEqual(['TOO_LARGE', {}])
})

test('copies of a long string count once, unless they add more than 1 GiB', () => {
  const copies = (count: number) => command((s: Any) => void (s.x = Array(count).fill('a'.repeat(2 ** 20))))
  const { call, log } = newPair([
    version(1, { initial: () => ({}), commands: { few: copies(3), many: copies(1_100) } }),
  ])
  expect([call('many').code, call('few').kind]).toEqual(['TOO_LARGE', 'done'])
  expect(log.lastBytes).toBeLessThan(2 ** 20 + 200)
})

test('in log format 7, a command has no references', () => {
  const commands = { mark: command((s: Any) => (s.x[9] = 1)), ends: command((s: Any) => (s.x[0] = s.x[9_999] = 1)) }
  const versions = [version(1, { initial: () => ({ x: new Uint8Array(10_000) }), commands })]
  const { call, log } = newPair(versions, {}, versions, 7)
  const after = (name: string) => (call(name), log.lastBytes > 10_000)
  expect([after('mark'), after('ends')]).toEqual([false, true])
})

test('the commands of one record share a limit, which leaves room for small ones', () => {
  const outcomes = new OutcomeWriter()
  const allowances = [0, 500, 12].map((mebibytes) => (outcomes.charge(mebibytes << 20), outcomes.allowanceAt(5)))
  expect([...allowances, outcomes.allowanceAt(6)]).toEqual([64 << 20, 12 << 20, 64 << 10, 64 << 20])
})

const initial = () => ({ x: rows().slice(0, 20) })

test.each([
  ['views', 1_000],
  ['a plain copy', 5],
])('an upgrade on %s takes effect whole or not at all', (_, maxDrafts) => {
  const double = (s: Any) => s.x.forEach((row: Any) => (row.id *= 2))
  const upgraded = (third: (s: Any) => unknown) => {
    const newest = version(3, { initial, aliases: 'reject', upgrade: { 2: double, 3: third } })
    const pair = newPair([version(1, { initial }), newest], { maxDrafts })
    pair.use('app/3')
    return [pair.primary.digest, pair.backup.digest, pair.ask('all').x[1].id, ...pair.reports]
  }
  const failed = (reason: string) => ['app/1', 'app/1', 1, expect.stringContaining(reason)]
  expect(upgraded(double)).toEqual(['app/3', 'app/3', 4])
  expect(upgraded((s) => s.rates.clear())).toEqual(failed('TypeError'))
  expect(upgraded((s) => void (s.x[3].id = double))).toEqual(failed('state.x[3].id: a function'))
  expect(upgraded((s) => void (s.first = s.x[0]))).toEqual(failed('also stored elsewhere'))
  expect(upgraded((s) => (s.y = { x: 1 }))).toEqual(failed('the value of an assignment'))
})

test('an upgrade runs no step of a stored version that was withdrawn', () => {
  const times = (number: number, factor: number) =>
    version(number, { initial: () => ({ cents: 25 }), upgrade: { 2: (s: Any) => void (s.cents *= factor) } })
  const deployed = times(3, 100)
  const { use, ask } = newPair([times(1, 1), times(2, 10), deployed], {}, [deployed])
  use('app/3')
  expect(ask('all')).toEqual({ cents: 2_500 })
})

test('an upgrade takes a missing step from a stored module, unless the deployed one defines that version', () => {
  const marking = (number: number) =>
    version(number, { initial: () => [], upgrade: { [number]: (s: Any) => void s.push(number) } })
  const stepsWith = (...previous: Any[]) => {
    const stored = [1, 2, 3].map(marking)
    const { use, ask } = newPair(stored, {}, [...previous, stored[2]])
    use('app/3')
    return ask('all')
  }
  expect([stepsWith(), stepsWith(version(2, {}))]).toEqual([[2, 3], [3]])
})

/** A machine in which no two runs of any function give the same result. Its outcomes continue in further records. */
function erratic(mutate?: (machine: DefinedMachine) => void) {
  let runs = 0
  const parts: Any = {
    name: 'erratic',
    initial: () => ({ seen: [0] }),
    commands: {
      roll: command((s: Any, _, context) => (context.after(50, 'forget'), s.seen.push(++runs), runs)),
      forget: command((s: Any) => void (s.seen = s.seen.slice(-1 - (++runs % 5)))),
    },
    queries: { last: query((s: Any) => s.seen.at(-1)) },
  }
  const first = defineMachine({ ...parts, version: 1 })
  const second = defineMachine({ ...parts, version: 2, upgrade: { 2: (s: Any) => void (s.mark = ++runs) } }, first)
  return [second, first].map(({ versions, calls, inWords }): Any => {
    const make = (bytes: Any, report: Any) => {
      const machine = new DefinedMachine(versions, { bytes, guard, watchdog: undefined, report, isDevelopment: false })
      Object.assign(machine.supervision.outcomes!, { pieceBytes: 120 })
      mutate?.(machine)
      return machine
    }
    return Object.assign(make, { calls, inWords, versions })
  })
}
const workload = (calls: Any): Promise<void> => calls.roll().then(() => calls.last())

test('replicas of a nondeterministic machine keep what was acknowledged, through faults and an upgrade', async () => {
  const [machine, upgradeFrom] = erratic()
  const { calls } = await simulate(machine, { seeds: Number(process.env['SEEDS'] ?? 3), upgradeFrom, workload })
  expect(calls).toBeGreaterThan(100)
})

test('the simulator finds backups that run the commands themselves', async () => {
  const [mutant] = erratic(({ supervision }) => (supervision.outcomes!.replay = () => undefined))
  await expect(simulate(mutant, { seeds: 1, faults: [], clients: 1, workload })).rejects.toMatchObject({
    name: 'SimulationError',
  })
})
