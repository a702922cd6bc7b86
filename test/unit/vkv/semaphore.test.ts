// The order, the fencing and the cost of the semaphore. test/simulation/recipes.test.ts checks it under faults.
import { expect, test, vi } from 'vitest'
import { Db, type PermitOptions } from '@coppice/vkv/core'
import { World } from './memory-clerk.js'

function setUp(limit: number) {
  const world = new World(1)
  const join = (own = limit) => {
    const clerk = world.client()
    const db = new Db(clerk, world.ports)
    return { clerk, db, acquire: (options?: PermitOptions) => db.semaphore('s', { limit: own }).acquire(options) }
  }
  const locks = async () => {
    const names = []
    for await (const { name } of join().db.locks()) names.push(name)
    return names
  }
  return { world, join, locks }
}

test('a waiting writer is not overtaken by readers that would fit', async () => {
  const { world, join } = setUp(10)
  const first = await world.run(join().acquire())
  const order: number[] = []
  const waiters = []
  for (const weight of [10, 1, 2, 9, 3]) {
    waiters.push(
      join()
        .db.semaphore('s', { limit: 10 })
        .withPermit(() => order.push(weight), { weight }),
    )
    await world.pass(300)
    await expect(world.run(join().acquire({ wait: 0 }))).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  }
  expect(order).toEqual([])
  await world.run(Promise.all([first.release(), ...waiters]))
  expect(order).toEqual([10, 1, 2, 9, 3])
})

test('callers that do not wait get exactly the free permits', async () => {
  const { world, join } = setUp(5)
  const results = await world.run(Promise.allSettled(Array.from({ length: 8 }, () => join().acquire({ wait: 0 }))))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(5)
})

test('a release wakes two of fifty waiters: the new holder and the next in line', async () => {
  const { world, join } = setUp(1)
  const held = await world.run(join().acquire())
  const waiters = Array.from({ length: 50 }, () => join())
  for (const { acquire } of waiters) void acquire()
  await world.pass(1_000)
  const calls = waiters.map(({ clerk }) => [vi.spyOn(clerk, 'read'), vi.spyOn(clerk, 'submit')])
  await world.run(held.release())
  await world.pass(1_000)
  expect(calls.filter((spies) => spies.some(({ mock }) => mock.calls.length > 0))).toHaveLength(2)
})

test('the permit of a stopped holder passes on, is fenced, and leaves no record', async () => {
  const { world, join, locks } = setUp(1)
  const stopped = join()
  const old = await world.run(stopped.acquire({ ttl: '1s' }))
  stopped.clerk.sleep()
  const next = await world.run(join().acquire())
  stopped.clerk.wake(() => expect(old.signal.aborted).toBe(true))
  expect(next.token).toBeGreaterThan(old.token)
  await expect(world.run(old.kv.put('k', 'late'))).rejects.toMatchObject({ code: 'FENCED' })
  await world.run(next.release())
  await world.pass(200)
  expect(await world.run(locks())).toEqual([])
})

test('a waiter that gives up leaves nothing behind, at the head of the queue or further back', async () => {
  const { world, join, locks } = setUp(2)
  await world.run(join().acquire({ weight: 2 }))
  for (const code of ['LOCK_BUSY', 'TIMEOUT', 'ABORTED'] as const) {
    const stop = new AbortController()
    world.after(1_000, () => stop.abort())
    const options = { LOCK_BUSY: { wait: '1s' }, TIMEOUT: { timeout: '1s' }, ABORTED: { signal: stop.signal } }[code]
    // The holder's lower limit applies.
    const waiters = [join(100), join(100)]
    const results = await world.run(Promise.allSettled(waiters.map(({ acquire }) => acquire(options))))
    expect(results).toMatchObject([{ reason: { code } }, { reason: { code } }])
    await world.pass(500)
    expect(await world.run(locks())).toHaveLength(1)
    expect(waiters.map(({ clerk }) => clerk.watches)).toEqual([0, 0])
  }
})

test('a limit or a weight that cannot work is rejected', async () => {
  const { db, acquire } = setUp(2).join()
  for (const options of [undefined, { limit: 0 }, { limit: 1.5 }])
    expect(() => db.semaphore('s', options as never)).toThrow('limit must be an integer')
  for (const weight of [0, 3, NaN]) await expect(acquire({ weight })).rejects.toThrow('weight must be an integer')
})
