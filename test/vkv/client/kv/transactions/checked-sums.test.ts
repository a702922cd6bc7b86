// An increment through a typed view stores only sums that the view can read.
import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { Db, type Kv } from '@coppice/vkv/core'
import { World } from '../../../support/memory-clerk.ts'

function setUp() {
  const world = new World(1, [])
  const connect = () => new Db(world.client(), world.ports)
  const stockOf = (db: Db) => db.kv.typed(z.int().min(0), { prefix: 'stock/' })
  return { world, connect, stockOf, stock: stockOf(connect()) }
}

const REFUSED = { code: 'INVALID_VALUE', outcome: 'not-applied' }

test.each<[string, (stock: Kv<string, number>) => Promise<unknown>]>([
  ['increment', (stock) => stock.increment('tea', -1)],
  ['txn', (stock) => stock.txn().if('tea', { exists: true }).increment('tea', -2).increment('tea', 1).commit()],
  ['transact', (stock) => stock.transact((t) => t.increment('tea', -1))],
])('with %s, eight clients take three of three items', async (_name, take) => {
  const { world, connect, stockOf, stock } = setUp()
  await world.run(stock.put('tea', 3))
  const results = await world.run(Promise.allSettled(Array.from({ length: 8 }, () => take(stockOf(connect())))))
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as unknown] : []))
  expect(errors).toMatchObject(Array.from({ length: 5 }, () => ({ ...REFUSED, key: 'stock/tea' })))
  expect(await world.run(stock.get('tea'))).toBe(0)
})

test('a repetition gets the first result, although the sum would now be rejected', async () => {
  const { world, stock } = setUp()
  await world.run(stock.increment('tea', 1, { ttl: '1h' }))
  const first = await world.run(stock.increment('tea', -1, { idempotencyKey: 'order' }))
  expect(first).toMatchObject({ value: 0, ttlMs: expect.any(Number) })
  expect(await world.run(stock.increment('tea', -1, { idempotencyKey: 'order' }))).toEqual(first)
  await expect(world.run(stock.increment('tea', -1, { idempotencyKey: 'another' }))).rejects.toMatchObject(REFUSED)
})

test('a rejected sum does not count if a condition fails, and is refused in else', async () => {
  const { world, stock } = setUp()
  const txn = stock.txn().if('tea', { exists: true }).increment('tea', -1)
  expect(await world.run(txn.commit())).toMatchObject({ ok: false, failed: 'stock/tea' })
  expect(() => stock.txn().else((branch) => branch.increment('tea', -1))).toThrow('cannot check the sum')
})

test.each<[string, z.ZodType, number, 'unread' | 'read' | 'refused']>([
  ['a number', z.number(), -1, 'unread'],
  ['a lower bound', z.number().int().nonnegative().default(0), 1, 'unread'],
  ['an upper bound', z.number().max(5), 1, 'read'],
  ['32 bits', z.int32(), 1, 'read'],
  ['a refinement', z.number().refine((n) => n % 2 === 1), 1, 'read'],
  ['a bound above the amount', z.number().min(5), 1, 'refused'],
  ['a fallback', z.number().min(0).catch(0), -1, 'refused'],
  ['an object', z.object({}), 1, 'refused'],
])('with %s, an increment reads the key only if it must', async (_name, schema, by, expected) => {
  const { world, connect } = setUp()
  const db = connect()
  const read = vi.spyOn(db.clerk, 'readAnswer')
  const result = await world.run(
    db.kv
      .typed(schema)
      .increment('n', by)
      .catch((error: unknown) => error),
  )
  expect(result).toMatchObject(expected === 'refused' ? REFUSED : { value: by })
  expect(read.mock.calls.length > 0).toBe(expected !== 'unread')
})
