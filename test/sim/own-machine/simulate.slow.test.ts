// User-defined state machines under simulated faults: correct ones pass, and planted mistakes are reported.
import { command, defineMachine, query } from '@coppice/machine'
import { simulate, SimulationError } from '@coppice/simulate'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { seats } from '../../machine/support/seats.ts'

interface Sales {
  left: number
  sold: string[]
}
const sales = defineMachine({
  name: 'sales',
  version: 1,
  initial: (): Sales => ({ left: 2, sold: [] }),
  commands: {
    sell: command(z.object({ to: z.string() }), (s: Sales, { to }) => {
      s.left--
      s.sold.push(to)
    }),
    clocked: command((s: Sales) => {
      s.sold.push(String(performance.now()))
    }),
  },
  queries: { left: query((s: Sales) => s.left) },
})

async function finding(run: Promise<unknown>): Promise<SimulationError> {
  const error = await run.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  expect(error).toBeInstanceOf(SimulationError)
  return error as SimulationError
}

test('simulate passes a correct machine, and checks its replies against the log', async () => {
  const result = await simulate(seats, {
    seeds: 4,
    workload: async (calls, { client, pick }) => {
      const held = await calls.hold({ who: client })
      if (held.ok) expect(await calls.free()).toBeLessThan(3)
      if (pick([true, false])) await calls.release({ who: client })
    },
    check: ({ free, holds }: { free: number; holds: Map<string, unknown> }) => expect(free + holds.size).toBe(3),
  })
  expect(result).toMatchObject({ seeds: 4 })
  expect(result.calls).toBeGreaterThan(200)
})

test('a simulation finds a race between two calls, and prints a short transcript', async () => {
  const { message, transcript } = await finding(
    simulate(sales, {
      workload: async (calls, { client }) => {
        if ((await calls.left()) > 0) await calls.sell({ to: client })
      },
      check: ({ left }: Sales) => expect(left).toBeGreaterThanOrEqual(0),
    }),
  )
  expect(message).toContain('simulate.slow.test.ts')
  expect(transcript.join('\n')).toMatch(/app\d .*sell\({ to: 'app\d' }\)/)
  expect(transcript.length).toBeLessThan(40)
})

test('simulate names a command that reads a forbidden clock, with its line', async () => {
  const { message } = await finding(simulate(sales, { workload: (calls) => calls.clocked() }))
  expect(message).toMatch(/clocked uses performance\.now/)
  expect(message).toContain('simulate.slow.test.ts')
})

interface Shift {
  open: boolean
  hours: number
}
const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: (): Shift => ({ open: false, hours: 0 }),
  commands: {
    begin: command((s: Shift, _, context) => {
      if (s.open) return
      s.open = true
      context.after('10m', 'strike')
    }),
    strike: command((s: Shift, _, context) => {
      s.hours++
      context.after('1h', 'strike')
    }),
  },
})

test('timers that are due later fire in a simulation, and appear in its transcript', async () => {
  const reported: string[] = []
  const run = (duration: string) =>
    simulate(shop, {
      seeds: 1,
      faults: [],
      clients: 1,
      duration,
      workload: (calls) => calls.begin(),
      check: ({ hours }: Shift) => expect(hours).toBeLessThan(3),
      onProgress: (message) => reported.push(message),
    })
  await run('2h')
  expect(reported).toEqual([expect.stringMatching(/^1 of 1 seeds, \d+ calls: nothing found$/)])
  const { transcript } = await finding(run('3h'))
  expect(transcript.filter((line) => line.includes('timer '))).toHaveLength(3)
  await expect(run('soon')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('simulate with upgradeFrom changes the version while clients call', async () => {
  interface Log {
    done: { by: number }[]
  }
  const by = (version: number) => ({
    name: 'log',
    version,
    initial: (): Log => ({ done: [] }),
    commands: { add: command((s: Log) => s.done.push({ by: version })) },
  })
  const first = defineMachine(by(1))
  const counts = new Map<number, number>()
  await simulate(defineMachine(by(2), first), {
    seeds: 8,
    clients: 2,
    upgradeFrom: first,
    workload: async (calls) => void (await calls.add()),
    check: ({ done }: Log) => {
      const { by: version } = done.at(-1) ?? { by: 0 }
      counts.set(version, (counts.get(version) ?? 0) + 1)
    },
  })
  expect(counts.get(1)).toBeGreaterThan(20)
  expect(counts.get(2)).toBeGreaterThan(20)
})
