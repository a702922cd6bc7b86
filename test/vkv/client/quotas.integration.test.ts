// A caller that repeats a write at a full quota must learn that the write has been applied.
import { startEmbedded } from '@coppice/embedded'
import { expect, test } from 'vitest'
import { z } from 'zod'

test('a prefix with a * is refused, unless it is meant literally', async () => {
  await using cluster = await startEmbedded({ replicas: 1 })
  const { quotas } = await cluster.connect()
  await expect(quotas.set('logs/*', '1MiB')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  await quotas.set('dns/*.', '1MiB', { literal: true })
  expect(await quotas.list()).toMatchObject([{ prefix: 'dns/*.' }])
})

test('a condPut whose value the client has compared is still recognized at a full quota', async () => {
  await using cluster = await startEmbedded({ replicas: 1 })
  const db = await cluster.connect()
  const orders = db.kv.typed(z.object({ paid: z.boolean() }), { exact: true })
  const pay = (idempotencyKey: string) => orders.condPut('order', { paid: false }, { paid: true }, { idempotencyKey })
  await db.kv.put('order', '{ "paid": false }')
  const first = await pay('first')
  expect(first.ok).toBe(true)
  await db.quotas.set('', 1)

  expect(await pay('first')).toEqual(first)
  const another = db.kv.put('order', '', { idempotencyKey: 'first' })
  await expect(another).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
  await expect(pay('second')).rejects.toMatchObject({ code: 'NO_SPACE' })
})
