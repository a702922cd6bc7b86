// PROTOCOL 5 R7 under faults: the primary's aborts are arbitrary, and all replicas must follow them.
import { command, defineMachine, query } from '@coppice/machine'
import { SeededRandom, Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { simulate } from '@coppice/simulate'
import { expect, test } from 'vitest'
import { DefinedMachine } from '../../../packages/machine/src/core/machine.ts'
import type { Watchdog } from '../../../packages/machine/src/core/ports.ts'
import { encodeCall, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'
import { guard } from '../../../packages/machine/src/shell/guard.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: () => ({ count: 0, ticks: 0 }),
  commands: {
    add: command((s, _, context) => (context.after(50, 'tick'), ++s.count)),
    tick: command((s) => void s.ticks++),
  },
  queries: { count: query((s) => s.count) },
})

/** The counter, with a watchdog that aborts one batch in five. `mutate` can break each replica's machine. */
function withRandomAborts(mutate?: (machine: DefinedMachine) => void) {
  const random = new SeededRandom(1)
  const inSimulation = (bytes: Any) => {
    let isQuery = false
    const watchdog: Watchdog = {
      run: (task, { usesWholeHeap }) => (!usesWholeHeap && !isQuery && random.next() < 0.2 ? 'time' : void task()),
      now: () => 0,
      isHeapFull: () => false,
      legacyLimitMs: 1,
      overruns: new Map(),
    }
    const machine = new DefinedMachine(counter.versions, { bytes, guard, watchdog, report() {}, isDevelopment: false })
    const read = machine.read.bind(machine)
    machine.read = (...args) => {
      isQuery = true
      const version = read(...args)
      isQuery = false
      return version
    }
    // Without this capability, the group stays in log format 6.
    Object.assign(machine.supervision, { outcomes: undefined })
    mutate?.(machine)
    return machine
  }
  return Object.assign(inSimulation, { inSimulation, calls: counter.calls, inWords: counter.inWords })
}

const outcomes = new Set<unknown>()
const workload = async (calls: Any): Promise<void> => {
  outcomes.add(
    await calls.add().then(
      () => 'done',
      ({ code }: Any) => code,
    ),
  )
  await calls.count()
}

test('in log format 6, replicas under faults follow the aborts of the primary', async () => {
  await simulate(withRandomAborts(), { seeds: Number(process.env['SEEDS'] ?? 2), workload })
  expect([...outcomes]).toEqual(expect.arrayContaining(['done', 'TIME_LIMIT']))
})

test('the simulator finds replicas that ignore aborts', async () => {
  const mutant = withRandomAborts(({ supervision }) => {
    const { replay } = supervision
    supervision.replay = (aborts) => replay(aborts && [])
  })
  await expect(simulate(mutant, { seeds: 1, faults: [], clients: 1, workload })).rejects.toMatchObject({
    name: 'SimulationError',
  })
})

test.each([
  [3, 1, undefined],
  [Infinity, 0, 2],
])(
  'a replayed command that overflows the stack %d times is repeated or blocks, and is never dropped',
  (overflows, count, blockedAt) => {
    const recurse = (n: number): number => recurse(n + 1) + 1
    let runs = 0
    const { versions } = defineMachine({
      name: 'deep',
      version: 1,
      initial: () => ({ count: 0 }),
      commands: { add: command((s) => (s.count += runs++ < overflows ? recurse(0) : 1)) },
    })
    const watchdog = { now: () => 100 * runs, overruns: new Map() } as Watchdog
    const machine = new DefinedMachine(versions, {
      bytes: nodeBytes,
      guard,
      watchdog,
      report() {},
      isDevelopment: false,
    })
    machine.supervision.enable(true)
    machine.supervision.replay([])
    for (const [i, op] of [encodeSetClock(1, 1), encodeCall('add', undefined, 1, nodeBytes)].entries())
      machine.apply(i + 1, 0, op, 0, op.length, new Writer(), { change() {} })
    expect(machine.poisonedEntry?.index).toBe(blockedAt)
    machine.look((state) => expect(state).toEqual({ count }))
  },
)
