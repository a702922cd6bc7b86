// The CPU time of typical commands on a large state, beside the same code on plain JavaScript data.
import type { ClerkLike } from '@coppice/clerk/core'
import type * as Machine from '@coppice/machine'
import type * as Protocol from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import type * as Runtime from '@coppice/runtime'
import { markdownTable, whole } from '../base/markdown.ts'
import { median } from '../base/stats.ts'
import { entryOf } from '../harness/builds.ts'

const { command, defineMachine, query } = (await import(entryOf('machine'))) as typeof Machine
const { Writer } = (await import(entryOf('protocol'))) as typeof Protocol
const { nodeBytes } = (await import(entryOf('runtime'))) as typeof Runtime

interface State {
  readonly map: Map<string, { n: number }>
  readonly object: Record<string, number>
  cursor: number
}

const stateOf = (size: number): State => {
  const state: State = { map: new Map(), object: {}, cursor: 0 }
  for (let i = 0; i < size; i++) {
    state.map.set(`k${i}`, { n: i })
    state.object[`k${i}`] = i
  }
  return state
}

const nextKey = (s: State): string => `k${(s.cursor = (s.cursor + 7_919) % s.map.size)}`
const change = (s: State): void => void s.map.get(nextKey(s))!.n++
const addProperty = (s: State): void => void (s.object[`new${s.cursor++}`] = 1)

function refresh(s: State): void {
  const key = nextKey(s)
  const value = s.map.get(key)!
  s.map.delete(key)
  s.map.set(key, value)
}

/** Each side gets its own copy of the loop, so that V8 optimizes the plain one for plain data only. */
const newSum = (side: string): ((s: State) => number) =>
  new Function('s', `let ${side} = 0; for (const { n } of s.map.values()) ${side} += n; return ${side}`) as never

/** Returns the median CPU time of one call in milliseconds, over five rounds after a warm-up round. */
function cpuMs(calls: number, run: () => unknown): number {
  const rounds = Array.from({ length: 6 }, () => {
    const before = process.cpuUsage()
    for (let i = 0; i < calls; i++) run()
    const { user, system } = process.cpuUsage(before)
    return (user + system) / 1_000 / calls
  })
  return median(rounds.slice(1))
}

/** Two significant digits, without an exponent. */
const rounded = (ms: number): string => String(Number(ms.toPrecision(2)))

/** A replica without a log or a network. `prepare` returns a function that repeats a call. */
function directReplica(size: number) {
  const definition = defineMachine({
    name: 'costs',
    version: 1,
    initial: () => stateOf(size),
    commands: {
      change: command(change),
      refresh: command(refresh),
      addProperty: command(addProperty),
      sum: command(newSum('command')),
    },
    queries: { read: query(newSum('query')) },
  })
  const machine: StateMachine = definition(nodeBytes)
  const out = new Writer()
  let index = 0
  let repeat = (): void => undefined
  const once = async (run: () => void): Promise<Uint8Array> => {
    ;(repeat = () => (out.reset(), run()))()
    return out.take()
  }
  const clerk = {
    random: () => 0.5,
    submit: (op: Uint8Array) => once(() => machine.apply(++index, 0, op, 0, op.length, out, { change() {} })),
    read: (op: Uint8Array) => once(() => machine.read(op, 0, op.length, out)),
  }
  const calls = definition.calls(clerk as unknown as ClerkLike)
  const prepare = async (name: Exclude<keyof typeof calls, 'watch'>): Promise<() => void> => (
    await calls[name](),
    repeat
  )
  return { machine, prepare }
}

async function costsAt(size: number): Promise<string[]> {
  const plain = stateOf(size)
  const plainSum = newSum('plain')
  const { machine, prepare } = directReplica(size)
  const sums = Math.ceil(1_000_000 / size)
  const beside = (ms: number, plainMs: number): string => `${rounded(ms)} (${rounded(plainMs)})`
  const duringSnapshot = (write: () => void): string => {
    const firstWrite = (): void => {
      const capture = machine.getState()
      write()
      capture.release()
    }
    return rounded(cpuMs(1, firstWrite))
  }
  const sumMs = cpuMs(sums, () => plainSum(plain))
  return [
    beside(
      cpuMs(5_000, await prepare('change')),
      cpuMs(5_000, () => change(plain)),
    ),
    beside(
      cpuMs(5_000, await prepare('refresh')),
      cpuMs(5_000, () => refresh(plain)),
    ),
    beside(cpuMs(sums, await prepare('read')), sumMs),
    beside(cpuMs(sums, await prepare('sum')), sumMs),
    duringSnapshot(await prepare('change')),
    duringSnapshot(await prepare('addProperty')),
  ]
}

const ROWS = [
  'change one Map entry',
  'delete and set one key (an LRU)',
  'sum over a Map, in a query',
  'sum over a Map, in a command',
  'first write to a Map during a snapshot',
  'first write to an object during a snapshot',
]

/** Returns a Markdown table of milliseconds, with plain JavaScript in parentheses. */
export async function costTable(sizes: readonly number[]): Promise<string> {
  const columns: string[][] = []
  for (const size of sizes) columns.push(await costsAt(size))
  const rows = ROWS.map((name, row) => [name, ...columns.map((column) => column[row]!)])
  return markdownTable(['CPU ms (plain JavaScript)', ...sizes.map((size) => `${whole(size)} entries`)], rows)
}
