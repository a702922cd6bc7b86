// Names that commands get from their context are never given twice, and an idempotency key names one call.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { z } from 'zod'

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

test('an idempotency key repeats the reply for the same input, and refuses any other input', async () => {
  const payment = z.object({ to: z.string(), id: z.string().default(() => crypto.randomUUID()) })
  const till = defineMachine({
    name: 'till',
    version: 1,
    initial: () => ({ calls: 0 }),
    commands: {
      pay: command(payment, (s) => ++s.calls),
      note: command(z.object({ text: z.string() }), (s) => ++s.calls),
      any: command(z.unknown(), (s) => ++s.calls),
    },
  })
  const cluster = await startEmbedded({ machine: till })
  const calls = (await cluster.connect()).machine(till)
  const conflict = { code: 'IDEMPOTENCY_CONFLICT', outcome: 'not-applied' }

  // The schema draws another default for the repetition.
  for (const _ of [1, 2]) expect(await calls.pay({ to: 'ada' }, { idempotencyKey: 'a' })).toBe(1)
  await expect(calls.pay({ to: 'ben' }, { idempotencyKey: 'a' })).rejects.toMatchObject(conflict)
  // The schema ignores the field in which the calls differ.
  for (const attempt of [1, 2])
    expect(await calls.note({ text: 'hi', attempt } as never, { idempotencyKey: 'b' })).toBe(2)

  const same = [
    [
      { a: 1, b: 2 },
      { b: 2, a: 1, c: undefined },
    ],
    [Buffer.of(1), Uint8Array.of(1)],
  ]
  for (const [i, [first, second]] of same.entries()) {
    const options = { idempotencyKey: `same/${i}` }
    expect(await calls.any(first, options)).toBe(await calls.any(second, options))
  }
  const different = [
    [new Map([[1, 2]]), new Map([[1, 3]])],
    [new Set([1]), new Set([2])],
    [1n, 2n],
    [NaN, null],
    [1, '1'],
    [undefined, null],
    [new Date(1), new Date(2)],
    [Uint8Array.of(1), Uint8Array.of(2)],
  ]
  for (const [i, [first, second]] of different.entries()) {
    const options = { idempotencyKey: `different/${i}` }
    await calls.any(first, options)
    await expect(calls.any(second, options)).rejects.toMatchObject(conflict)
  }
  await cluster.close()
})
