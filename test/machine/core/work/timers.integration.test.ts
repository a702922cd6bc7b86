// Nobody waits for the answer of a timer's command: when it fails, the primary says so.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { expect, test } from 'vitest'

test('the primary reports a failed timer once', async () => {
  const reported: Record<string, unknown>[] = []
  /** The index of each command's first run. A failed timer is retried, and each retry has its own report. */
  const firstRuns = new Map<unknown, unknown>()
  let onReported = (): void => undefined
  const all = new Promise<void>((resolve) => (onReported = resolve))
  const alarms = defineMachine({
    name: 'alarms',
    version: 1,
    initial: () => ({}),
    commands: {
      set: command((_, __, context) => {
        context.after(1, 'ring')
        context.after(2, 'crash')
      }),
      ring: command(() => {
        throw new Error('no bell')
      }),
      crash: command((state: { bell?: { ring(): void } }) => state.bell!.ring()),
    },
  })
  const cluster = await startEmbedded({
    machine: alarms,
    onLog: ({ text, fields, server }) => {
      if (text !== 'timerFailed') return
      const { command: name, index, reason } = fields
      if (!firstRuns.has(name)) firstRuns.set(name, index)
      if (index === firstRuns.get(name)) reported.push({ server, command: name, reason })
      if (reported.length === 2) onReported()
    },
  })
  const db = await cluster.connect({ timeout: '60s' })
  await db.machine(alarms).set()
  await all
  const { primary: server } = await cluster.status()
  expect(reported).toEqual([
    { server, command: 'ring', reason: 'Error: no bell' },
    {
      server,
      command: 'crash',
      reason: expect.stringContaining('TypeError: crash: Cannot read properties of undefined'),
    },
  ])
  await cluster.close()
})
