// The cost of locks, counted in requests, round trips and signals.
import type { Db } from '@coppice/vkv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { start, untilWaiters } from '../../embedded/support/start.ts'

/** No renewal is due within a test. */
const HOUR = { ttl: '1h' }
const nothing = (): void => undefined

/** Counts the writes of `work`. Those that are in flight together make one round trip. */
async function costOf(db: Db, work: () => Promise<unknown>) {
  const submit = db.clerk.submit.bind(db.clerk)
  const cost = { requests: 0, roundTrips: 0 }
  let inFlight = 0
  const spy = vi.spyOn(db.clerk, 'submit').mockImplementation((operation, options) => {
    if (options?.periodic === true) return submit(operation, options)
    cost.requests++
    if (inFlight++ === 0) cost.roundTrips++
    return submit(operation, options).finally(() => inFlight--)
  })
  await work().finally(() => spy.mockRestore())
  return cost
}

test('withLocks takes free locks in one round trip, and releases them in another', async () => {
  const { db } = await start()
  expect(await costOf(db, () => db.withLocks([...'abcdefgh'], HOUR, nothing))).toEqual({ requests: 16, roundTrips: 2 })
})

test('withLocks holds no later lock while it waits for an earlier one', async () => {
  const { db, other } = await start()
  const busy = await other.lock('b')
  const work = db.withLocks(['c', 'b', 'a'], { wait: Infinity }, ({ locks }) => locks.map(({ taken }) => taken))
  await untilWaiters(other, 'b', 1)
  expect((await other.locks({ prefix: 'c' }).next()).done).toBe(true)
  await busy.release()
  expect(await work).toEqual(['free', 'free', 'free'])
})

const ENDLESS = { ...HOUR, wait: Infinity }

test('a handover between connections costs three requests: to queue, to confirm and to release', async () => {
  const { db, other } = await start()
  const handOver = async (): Promise<void> => {
    const busy = await other.lock('a')
    const work = db.withLock('a', ENDLESS, nothing)
    await untilWaiters(other, 'a', 1)
    await Promise.all([busy.release(), work])
  }
  await handOver()
  // While no other call waits, the first request only finds that the lock is busy.
  expect((await costOf(db, handOver)).requests).toBe(1 + 3)
})

test.each([
  ['lock', 1, (db: Db) => db.lock('a', ENDLESS)],
  ['permit', 4, (db: Db) => db.semaphore('a', { limit: 4 }).acquire(ENDLESS)],
])('a handover of a %s within a connection takes one round trip and two requests', async (_, limit, acquire) => {
  const { db, other } = await start()
  const holders = await Promise.all(Array.from({ length: limit }, () => acquire(db)))
  const waiters = Array.from({ length: 5 * limit }, async () => (await acquire(db)).release())
  await untilWaiters(other, limit === 1 ? 'a' : 'a/queue', 5 * limit)
  const cost = await costOf(db, () => Promise.all([...holders.map((held) => held.release()), ...waiters]))
  expect(cost).toEqual({ requests: limit + 2 * 5 * limit, roundTrips: 1 + 5 })
})

test('a lock creates its signal only for a holder that looks at it, and a release captures no stack', async () => {
  const { db } = await start()
  const aborts = vi.spyOn(AbortController.prototype, 'abort')
  onTestFinished(() => aborts.mockRestore())
  const [lock, locks] = [await db.withLock('a', (held) => held), await db.withLocks(['a', 'b'], (held) => held)]
  expect(aborts).not.toHaveBeenCalled()
  expect([lock.signal.aborted, locks.signal.aborted]).toEqual([true, true])
  expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST', stack: expect.not.stringContaining('\n') })
})
