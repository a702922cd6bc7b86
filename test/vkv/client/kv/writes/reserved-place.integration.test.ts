// A transaction with an idempotency key, whose conditions only the client can evaluate, keeps its place among the writes.
import type { Options } from '@coppice/vkv'
import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { start } from '../../../../embedded/support/start.ts'

async function setUp() {
  const { db, other } = await start({}, { timeout: '50s' })
  const jobs = db.kv.typed(z.object({ n: z.number() }))
  /** Increments `n` if it has the given value. */
  const step = (key: string, n: number, options?: Options) =>
    jobs
      .txn()
      .if(key, { value: { n } })
      .put(key, { n: n + 1 })
      .else((t) => t.delete(key))
      .commit({ ...options, idempotencyKey: crypto.randomUUID() })
  return { db, other, jobs, step }
}

test('in a large burst, each transaction keeps the order of its key', async () => {
  const { jobs, step } = await setUp()
  const keys = Array.from({ length: 150 }, (_, i) => `job/${i}`)
  await Promise.all(
    keys.flatMap((key) => [jobs.put(key, { n: 0 }), step(key, 0), step(key, 1), jobs.put(key, { n: 7 }), step(key, 7)]),
  )
  expect(await jobs.getMany(keys)).toEqual(keys.map(() => ({ n: 8 })))
})

test('a chain of more than a hundred transactions on one key keeps its order', async () => {
  const { db, jobs, step } = await setUp()
  const first = jobs.put('k', { n: 0 })
  const steps = Array.from({ length: 120 }, (_, n) => step('k', n))
  const [last] = await Promise.all([jobs.txn().get('k').commit(), db.kv.deleteRange({ prefix: 'k' }), first, ...steps])
  expect([last.results[0]?.value, await jobs.get('k')]).toEqual([{ n: 120 }, undefined])
})

test('a transaction that loses a race is repeated before the later writes of its key', async () => {
  const { db, other, jobs, step } = await setUp()
  await jobs.put('k', { n: 0 })
  const read = db.clerk.readAnswer.bind(db.clerk)
  const reads = vi.spyOn(db.clerk, 'readAnswer')
  reads.mockImplementationOnce((...args) => read(...args).finally(() => other.kv.put('k', '{ "n": 0 }')))
  const [stepped] = await Promise.all([step('k', 0), jobs.put('k', { n: 2 })])
  expect([stepped.ok, reads.mock.calls.length]).toEqual([true, 2])
  expect(await jobs.get('k')).toEqual({ n: 2 })
})

test('calls that give up while they wait are not applied, and the others keep their order', async () => {
  const { jobs, step } = await setUp()
  const controller = new AbortController()
  const { signal } = controller
  const calls = Promise.allSettled([
    jobs.put('k', { n: 0 }),
    step('k', 0),
    step('k', 5, { signal }),
    jobs.put('k', { n: 9 }, { signal }),
    step('k', 1),
  ])
  controller.abort()
  const aborted = { reason: { code: 'ABORTED', outcome: 'not-applied' } }
  expect(await calls).toMatchObject([{}, { value: { ok: true } }, aborted, aborted, { value: { ok: true } }])
})
