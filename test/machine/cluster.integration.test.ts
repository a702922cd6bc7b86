// A defined machine on a cluster: typed calls, errors that reach their caller, time from the log.
import { startEmbedded, type EmbeddedCluster } from '@coppice/embedded'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { seats } from './support/seats.ts'

let cluster: EmbeddedCluster
beforeAll(async () => {
  cluster = await startEmbedded({ machine: seats })
})
afterAll(() => cluster.close())

test('typed calls succeed through a crash of the primary', async () => {
  const db = await cluster.connect()
  const calls = db.machine(seats)
  const before = Date.now()
  const held = await calls.hold({ who: 'ada' })
  expect(held.ok && held.until - before).toBeGreaterThan(50_000)
  expect(await calls.free()).toBe(2)
  await cluster.crash((await cluster.status()).primary!)
  expect(await calls.hold({ who: 'bob' })).toMatchObject({ ok: true })
  expect(await calls.holders()).toEqual(['ada', 'bob'])
  expect(await calls.release({ who: 'ada' })).toBe(true)
  expect(await calls.all()).toEqual({
    free: 2,
    holds: new Map([['bob', { until: expect.any(Number), notes: ['held'], timer: expect.any(String) }]]),
    log: ['ada'],
  })
  await db.close()
})

test('the error of a command reaches its caller, and the state is unchanged', async () => {
  const clerk = await cluster.clerk()
  const calls = seats.calls(clerk)
  const before = await calls.all()
  await expect(calls.breakAll()).rejects.toMatchObject({ message: 'nobody may do that', code: 'NOT_ALLOWED' })
  await expect(calls.oversell()).rejects.toMatchObject({
    code: 'INVARIANT',
    message: expect.stringContaining('oversell'),
  })
  await expect(calls.sloppy()).rejects.toMatchObject({
    message: expect.stringMatching(/sloppy uses performance.now.*context.now/),
  })
  await expect(calls.cheat()).rejects.toMatchObject({ message: 'query cheat may not change the state' })
  await expect(calls.hold({ who: 5 as never })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('who'),
  })
  expect(await calls.all()).toEqual(before)
  await clerk.close()
})
