// Storing generated defaults changes neither the order of typed writes nor the number of their requests.
import { startEmbedded } from '@coppice/embedded'
import type { Kv } from '@coppice/vkv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { ParsedOperation } from '../../../packages/vkv/src/core/wire/operations.js'
import { OP_TXN } from '../../../packages/vkv/src/core/wire/txn-operations.js'

async function setUp() {
  const cluster = await startEmbedded({ replicas: 1 })
  onTestFinished(() => cluster.close())
  const db = await cluster.connect({ timeout: '50s' })
  const jobs = db.kv.typed<object>(z.object({ id: z.string().default(() => crypto.randomUUID()), n: z.number() }))
  return { db, jobs }
}

const KEYS = Array.from({ length: 100 }, (_, i) => `job/${i}`)
const once = () => ({ idempotencyKey: crypto.randomUUID() })
const txn = (jobs: Kv<string, object>, key: string, n: number) =>
  jobs
    .txn()
    .if(key, { value: { n } })
    .put(key, { n: n + 1 })

/** Each increments `n` if it has the given value. */
const STEPS: [string, (...args: Parameters<typeof txn>) => Promise<{ ok: boolean }>][] = [
  ['condPut', (jobs, key, n) => jobs.condPut(key, { n }, { n: n + 1 })],
  ['keyed condPut', (jobs, key, n) => jobs.condPut(key, { n }, { n: n + 1 }, once())],
  ['transaction', (...args) => txn(...args).commit()],
  [
    'keyed transaction',
    (jobs, key, n) =>
      txn(jobs, key, n)
        .else((t) => t.delete(key))
        .commit(once()),
  ],
]

test.each(STEPS)('in a burst, each %s that omits a default keeps its place with one request', async (_, step) => {
  const { db, jobs } = await setUp()
  const burst = async () => {
    const calls = KEYS.flatMap((key) => [jobs.put(key, { n: 0 }), step(jobs, key, 0), step(jobs, key, 1)])
    const versions = (await Promise.all(calls)).map((result) => ('version' in result ? result.version : -1))
    expect(versions).toEqual(versions.toSorted((a, b) => a - b))
    expect(await Promise.all(KEYS.map((key) => jobs.get(key)))).toMatchObject(KEYS.map(() => ({ n: 2 })))
  }
  // The first burst also switches the group's version.
  await burst()
  const before = await jobs.put('other', { n: 0 })
  await burst()
  expect((await db.kv.put('other', '')).version - before.version).toBeLessThan(3.5 * KEYS.length)
  expect(await step(jobs, KEYS[0]!, 0)).toMatchObject({ ok: false })
})

/** Makes the servers refuse the operations of vkv/11 as 0.7.0 does, and returns a set that gets each of them. */
function refuseVkv11(): Set<string> {
  const refusals = new Set<string>()
  const { parse } = ParsedOperation.prototype
  const spy = vi.spyOn(ParsedOperation.prototype, 'parse').mockImplementation(function (
    this: ParsedOperation,
    ...args
  ) {
    const problem = parse.apply(this, args)
    if (this.since < 11) return problem
    refusals.add(args[0].subarray(args[1], args[2]).join())
    return this.kind === OP_TXN ? 'txn: unknown relation 10' : 'put has unknown flags 2'
  })
  onTestFinished(() => spy.mockRestore())
  return refusals
}

test('an older group refuses only the first of a burst of keyed puts, and all keep their places', async () => {
  const { jobs } = await setUp()
  const refusals = refuseVkv11()
  const calls = KEYS.flatMap((key) => [jobs.put(key, { n: 0 }, once()), jobs.put(key, { n: 1 })])
  const versions = (await Promise.all(calls)).map(({ version }) => version)
  expect(versions).toEqual(versions.toSorted((a, b) => a - b))
  expect(refusals.size).toBe(1)
})

test.each(STEPS)('in an older group, the client evaluates a %s that omits a default', async (_, step) => {
  const { jobs } = await setUp()
  const refusals = refuseVkv11()
  await Promise.all(KEYS.flatMap((key) => [jobs.put(key, { n: 0 }), step(jobs, key, 0)]))
  expect(await Promise.all(KEYS.map((key) => jobs.get(key)))).toMatchObject(KEYS.map(() => ({ n: 1 })))
  expect(await step(jobs, KEYS[0]!, 0)).toMatchObject({ ok: false })
  expect(refusals.size).toBeGreaterThan(0)
})
