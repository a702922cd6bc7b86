// A real group begins in an old log format, so the rule for aliases in its initial state must survive the switch.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, onTestFinished, test } from 'vitest'

async function boardWith(options: { aliases?: 'copy' }) {
  const machine = defineMachine({
    name: 'board',
    version: 1,
    ...options,
    initial: () => ({ rows: Array<number[]>(2).fill([]) }),
    commands: { mark: command((s) => s.rows[0]!.push(1)) },
    queries: { rows: query((s) => s.rows) },
  })
  const cluster = await startEmbedded({ machine })
  onTestFinished(() => cluster.close())
  return (await cluster.connect()).machine(machine)
}

test('a new group runs no command on an initial state that has one object in two places', async () => {
  const board = await boardWith({})
  const refusal = {
    code: 'INVALID_ARGUMENT',
    outcome: 'not-applied',
    message: expect.stringContaining('state.rows[1]'),
  }
  for (let i = 0; i < 2; i++) await expect(board.mark()).rejects.toMatchObject(refusal)
})

test('with aliases: "copy", the group begins with two copies', async () => {
  const board = await boardWith({ aliases: 'copy' })
  await board.mark()
  expect(await board.rows()).toEqual([[1], []])
})
