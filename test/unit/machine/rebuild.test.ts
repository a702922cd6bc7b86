// A replica whose state differs from that of the majority stops answering, and is rebuilt from a snapshot.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'

type Any = any // oxlint-disable-line typescript/no-explicit-any

test.each(['primary', 'backup'])('a%s_thatDiverges_isRebuiltFromTheOthers', async (role) => {
  // The first machine to run an entry is the primary's, because the primary applies before it replicates.
  const oddRun = role === 'primary' ? 1 : 3
  let runs = 0
  const dice = defineMachine({
    name: 'dice',
    version: 1,
    initial: () => ({ face: '' }),
    commands: { roll: command((s) => void (s.face = ++runs === oddRun ? 'odd' : 'usual')) },
    queries: { face: query((s) => s.face) },
  })
  const events: Any[] = []
  const cluster = await startEmbedded({
    // A plain function has no development variant, which would reject the command.
    machine: Object.assign((...args: Parameters<typeof dice>) => dice(...args), { calls: true }),
    onLog: ({ text, fields, server }) => events.push({ text, server, ...fields }),
  })
  const calls = (await cluster.connect({ timeout: '60s' })).machine(dice)
  await calls.roll()
  await expect
    .poll(() => events.find(({ text }) => text === 'statesDiffer'))
    .toMatchObject({ command: 'roll', rebuild: true })
  const { id, server } = events.find(({ text }) => text === 'statesDiffer')
  expect(id === server).toBe(role === 'primary')
  await expect
    .poll(() => events)
    .toContainEqual(expect.objectContaining({ text: 'transferDone', server: id, how: 'full' }))
  await expect.poll(async () => (await cluster.status()).members).toContain(id)
  await cluster.handover(id)
  expect(new Set(await Promise.all(Array.from({ length: 30 }, () => calls.face())))).toEqual(new Set(['usual']))
  await cluster.close()
})
