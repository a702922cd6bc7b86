// Workers handle each effect under one key, whichever process dies meanwhile.
import { setTimeout as sleep } from 'node:timers/promises'
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'

const orders = defineMachine({
  name: 'orders',
  version: 1,
  initial: () => ({ count: 0 }),
  commands: {
    order: command((s: { count: number }, _, context) => {
      s.count++
      context.emit('mail', { order: s.count })
      context.emit('bill', { order: s.count })
    }),
    regret: command((_: object, __, context) => {
      context.emit('mail', { order: 0 })
      throw new Error('no order after all')
    }),
  },
  queries: { count: query((s: { count: number }) => s.count) },
})

test('workers share the effects, each effect has one key, and failed effects are retried', async () => {
  const cluster = await startEmbedded({ machine: orders })
  const [first, second] = await Promise.all([cluster.connect(), cluster.connect({ name: 'second' })])
  const keysOf = new Map<number, Set<string>>()
  let busy = 3
  const mail = ({ order }: { order: number }, { key }: { key: string }) => {
    keysOf.set(order, (keysOf.get(order) ?? new Set()).add(key))
    if (order === 7 && busy-- > 0) throw new Error('busy')
  }
  const bill = ({ order }: { order: number }) => {
    if (order === 5) throw new Error('no such customer')
  }
  const quick = { backoff: 5, tries: 5 }
  const workers = [orders.handleEffects(first, { mail, bill }, quick), orders.handleEffects(second, { mail }, quick)]
  const calls = first.machine(orders)
  for (let i = 1; i <= 20; i++) {
    await calls.order()
    await expect(calls.regret()).rejects.toThrow('no order after all')
    if (i === 10) await cluster.crash((await cluster.status()).primary!)
  }
  while ((await orders.deadEffects(second)).length === 0 || keysOf.size < 20 || busy >= 0) await calls.count()
  expect(await orders.deadEffects(first)).toMatchObject([
    { name: 'bill', payload: { order: 5 }, tries: 5, error: 'no such customer' },
  ])
  expect([...keysOf.keys()].sort((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, i) => i + 1))
  expect([...keysOf.values()].every((keys) => keys.size === 1)).toBe(true)
  await expect(orders.retryDeadEffects(first, undefined)).rejects.toThrow('ids is undefined')
  expect(await orders.retryDeadEffects(first)).toBe(1)
  await Promise.all(workers.map((worker) => worker.close()))
  await cluster.close()
})

test('a worker handles effects after its watch has missed events', async () => {
  const news = defineMachine({
    name: 'news',
    version: 1,
    initial: () => ({}),
    commands: {
      order: command((_: object, __, context) => context.emit('mail')),
      print: command((_: object, __, context) => context.publish('paper', new Uint8Array(9_000_000))),
    },
  })
  const cluster = await startEmbedded({ machine: news })
  const db = await cluster.connect()
  const calls = db.machine(news)
  let mails = 0
  const errors: unknown[] = []
  const options = { onError: (error: unknown) => void errors.push(error) }
  const worker = news.handleEffects(await cluster.connect({ name: 'worker' }), { mail: () => void mails++ }, options)
  await calls.order()
  await expect.poll(() => mails).toBe(1)
  await cluster.partition(['worker'], ['client', 'r1', 'r2', 'r3', 'c1'])
  // A short partition only delays frames, and the watch misses nothing. Links close after six silent beats of 500 ms.
  for (let beat = 0; beat < 9; beat++) await sleep(500)
  // More than the change log holds.
  for (let i = 0; i < 7; i++) await calls.print()
  await cluster.heal()
  await expect.poll(() => errors).toContainEqual(expect.objectContaining({ code: 'COMPACTED' }))
  await calls.order()
  await expect.poll(() => mails).toBe(2)
  await worker.close()
  await cluster.close()
})

test('a handler that hangs is aborted at its timeout, and a closed worker has reported all that it took', async () => {
  const cluster = await startEmbedded({ machine: orders, replicas: 1 })
  const db = await cluster.connect()
  await db.machine(orders).order()
  const signals: AbortSignal[] = []
  expect(() => orders.handleEffects(db, {}, { timeout: 'soon' })).toThrow('timeout must be a duration')
  // The first poll is still in flight when the worker is closed.
  await orders
    .handleEffects(
      db,
      { mail: (_, { signal }) => new Promise(() => signals.push(signal)), bill() {} },
      { timeout: 20, tries: 1 },
    )
    .close()
  expect(signals.map(({ reason }) => reason.code)).toEqual(['TIMEOUT'])
  expect(await orders.pendingWork(db)).toMatchObject([
    { name: 'mail', state: 'dead', error: expect.stringContaining('timeout of 20 ms') },
  ])
  await cluster.close()
})
