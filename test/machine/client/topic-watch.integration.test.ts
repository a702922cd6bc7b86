// Watchers receive all published values in order, or learn that some are missing.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { CompactedError } from '@coppice/protocol'
import { simulate } from '@coppice/simulate'
import { expect, test } from 'vitest'
import { z } from 'zod'

interface Hall {
  free: number
}

const hall = defineMachine({
  name: 'hall',
  version: 1,
  initial: (): Hall => ({ free: 100 }),
  commands: {
    take: command(z.string(), (s: Hall, who, context) => {
      s.free--
      context.publish('seats', { free: s.free, who })
      context.publish(`seats/${who}`, new Date(context.now - context.now))
    }),
    refuse: command((_: Hall, __, context) => {
      context.publish('seats', 'never')
      throw new Error('no')
    }),
    tell: command(z.object({ topic: z.any(), bytes: z.number() }), (_: Hall, { topic, bytes }, context) => {
      context.publish(topic, new Uint8Array(bytes))
    }),
  },
})

test('a watch delivers every published value once and in order while primaries crash', async () => {
  const cluster = await startEmbedded({ machine: hall })
  const db = await cluster.connect({ timeout: '60s' })
  const calls = db.machine(hall)
  const watch = calls.watch('seats')
  await watch.ready
  const working = (async () => {
    for (let n = 0; n < 60; n++) {
      if (n % 25 === 20) {
        const [primary] = db.clerk.configuration!.members
        await cluster.crash(primary!)
        await cluster.restart(primary!)
      }
      await calls.take(`guest ${n}`)
      await calls.refuse().catch(() => undefined)
    }
  })()
  const reported: unknown[] = []
  let middle = 0
  for await (const { topic, value, next } of watch) {
    expect(topic).toBe('seats')
    reported.push(value)
    if (reported.length === 30) middle = next
    if (reported.length === 60) break
  }
  expect(reported).toEqual(Array.from({ length: 60 }, (_, n) => ({ free: 99 - n, who: `guest ${n}` })))
  await working

  const later = await cluster.connect({ timeout: '60s' })
  const rest = later.machine(hall).watch('seats/guest 3', { from: middle, prefix: true })
  expect((await rest.next()).value).toMatchObject({ topic: 'seats/guest 30', value: new Date(0) })
  await rest.return()
  await cluster.close()
})

test('a watch that needs dropped events ends with COMPACTED', async () => {
  const cluster = await startEmbedded({ machine: hall, replicas: 1 })
  const db = await cluster.connect({ timeout: '60s' })
  const calls = db.machine(hall)
  for (let i = 0; i < 4; i++) await calls.tell({ topic: 'large', bytes: 15 * 2 ** 20 })
  const watch = calls.watch('seats', { from: 1 })
  await expect(watch.next()).rejects.toBeInstanceOf(CompactedError)
  expect(await watch.next()).toEqual({ done: true, value: undefined })

  await expect(calls.tell({ topic: 'large', bytes: 2 ** 24 })).rejects.toMatchObject({ code: 'TOO_LARGE' })
  await expect(calls.tell({ topic: 'x'.repeat(1_025), bytes: 1 })).rejects.toThrow('above the limit of 1024')
  await expect(calls.tell({ topic: 7, bytes: 1 })).rejects.toThrow('a topic must be a string, not a number')
  await cluster.close()
})

test('a watch under faults misses and repeats nothing', async () => {
  const seen = new Map<string, number>()
  const { calls } = await simulate(hall, {
    seeds: 6,
    workload: async (calls, { client, sleep }) => {
      const watch = calls.watch<{ free: number }>('seats')
      await watch.ready
      await calls.take(client)
      await sleep(50)
      await calls.take(client)
      let last: number | undefined
      for (let own = 0; own < 2;) {
        const { value: news } = await watch.next()
        const { free, who } = news!.value as { free: number; who: string }
        // Each one takes one seat: what is missing or told twice shows.
        if (last !== undefined) expect(free).toBe(last - 1)
        last = free
        if (who === client) own++
      }
      await watch.return()
      seen.set(client, (seen.get(client) ?? 0) + 1)
    },
  })
  expect(calls).toBeGreaterThan(100)
  expect(Math.min(...seen.values())).toBeGreaterThan(1)
})

test('defineMachine refuses a command named watch', () => {
  const commands = { watch: command(() => 1) }
  expect(() => defineMachine({ name: 'm', version: 1, initial: () => ({}), commands })).toThrow(
    'a command or query cannot be named watch',
  )
})
