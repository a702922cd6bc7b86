// A simulation runs each command twice, and refuses one whose runs differ.
import { command, defineMachine, query } from '@coppice/machine'
import { startEmbedded } from '@coppice/embedded'
import { simulate } from '@coppice/simulate'
import { expect, test } from 'vitest'
import { z } from 'zod'

interface Hall {
  seats: Map<string, { tries: number }>
  row: number[]
  names: Record<string, number>
}

// Variables that a careless author keeps beside the state.
let runs = 0
const other = (): number => ++runs

const hall = defineMachine({
  name: 'hall',
  version: 1,
  initial: (): Hall => ({ seats: new Map([['ada', { tries: 0 }]]), row: [1], names: {} }),
  commands: {
    inState: command((s: Hall) => void (s.seats.get('ada')!.tries = other())),
    inArray: command((s: Hall) => void s.row.push(other())),
    inResult: command(() => ({ of: [0, other()] })),
    inEffect: command((_: Hall, __, context) => context.emit('mail', { to: other() })),
    inPublished: command((_: Hall, __, context) => context.publish('news', other())),
    inError: command(() => {
      throw new Error(`try ${other()}`)
    }),
    inOrder: command((s: Hall) => {
      for (const name of other() % 2 === 0 ? ['a', 'b'] : ['b', 'a']) s.names[name] = 1
    }),
    sometimes: command((s: Hall) => {
      if (other() % 2 === 0) s.seats.delete('ada')
    }),
    changesItsInput: command(z.array(z.number()), (s: Hall, numbers) => {
      numbers.push(numbers.length)
      s.row = numbers
      return s.row
    }),
  },
  queries: { hall: query((s: Hall) => s) },
})

test("the simulator's variant of a machine refuses a nondeterministic command, and names the first difference", async () => {
  const logged: string[] = []
  const cluster = await startEmbedded({
    machine: Object.assign((hall as unknown as { inSimulation: typeof hall }).inSimulation, { calls: true }),
    replicas: 1,
    onLog: ({ text, fields }) => logged.push(`${text} ${JSON.stringify(fields)}`),
  })
  const db = await cluster.connect()
  const calls = db.machine(hall)
  const before = await calls.hall()
  const place = async (call: Promise<unknown>): Promise<string> => {
    const error = (await call.then(
      () => undefined,
      (reason: unknown) => reason,
    )) as { code?: string; message: string }
    expect(error.code).toBe('NOT_REPEATABLE')
    return /first at (.*): a command may/.exec(error.message)![1]!
  }
  expect(await place(calls.inState())).toBe('state.seats.ada.tries')
  expect(await place(calls.inArray())).toBe('state.row[1]')
  expect(await place(calls.inResult())).toBe('result.of[1]')
  expect(await place(calls.inEffect())).toMatch(/^effects\["[-\w.]+"\]\.payload\.to$/)
  expect(await place(calls.inPublished())).toBe('published[0].value')
  expect(await place(calls.inError())).toBe('the error that it throws')
  expect(await place(calls.inOrder())).toBe('state.names')
  expect(await place(calls.sometimes())).toBe('state.seats.ada')
  expect(await calls.hall()).toEqual(before)
  expect(logged.join('\n')).toMatch(/inState was run twice .*\(\d+, then \d+\)/)
  expect(await calls.changesItsInput([5])).toEqual([5, 1])
  await cluster.close()
})

test('simulate reports a command whose two runs differ', async () => {
  const run = simulate(hall, { workload: (calls) => calls.inState() })
  await expect(run).rejects.toThrow(/inState was run twice .* first at state\.seats\.ada\.tries/)
})
