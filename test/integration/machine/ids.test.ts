// Names that commands get from their context are never given twice.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'

test('timers that are due together generate distinct ids', async () => {
  const MANY = 20
  const names = defineMachine({
    name: 'names',
    version: 1,
    initial: () => ({ ids: [] }),
    commands: {
      begin: command((_, __, context) => {
        for (let i = 0; i < MANY; i++) context.after(1, 'name')
      }),
      name: command((s: { ids: string[] }, _, context) => {
        s.ids.push(context.id())
      }),
    },
    queries: { ids: query((s: { ids: string[] }) => s.ids) },
  })
  const cluster = await startEmbedded({ machine: names, replicas: 1 })
  const calls = (await cluster.connect()).machine(names)
  await calls.begin()
  let ids: readonly string[] = []
  while (ids.length < MANY) ids = await calls.ids()
  expect(new Set(ids).size).toBe(MANY)
  await cluster.close()
})
