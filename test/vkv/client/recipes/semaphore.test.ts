// The order, the fencing and the cost of the semaphore. test/system/store/recipes.sim.test.ts checks it under faults.
import { expect, test, vi } from 'vitest'
import { CoppiceError } from '@coppice/protocol'
import { Db, type PermitOptions } from '@coppice/vkv/core'
import { World } from '../../support/memory-clerk.ts'

const REFUSED = { code: 'INVALID_ARGUMENT', outcome: 'not-applied' } as const

function setUp(limit: number) {
  const world = new World(1)
  const { machine } = world.driven
  machine.use('vkv/13')
  const join = (own = limit) => {
    const clerk = world.client()
    clerk.onSubmit = (operation) => {
      const problem = machine.validateOperation(operation, 0, operation.length)
      return problem === undefined ? undefined : new CoppiceError(problem, REFUSED)
    }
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
  // No two neighbours fit at once, so the order of their work is that of their grants.
  for (const weight of [10, 2, 9, 3, 8]) {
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
  expect(order).toEqual([10, 2, 9, 3, 8])
})

test('the calls of one client are served in their order, also as its first ones', async () => {
  for (const isTaken of [false, true]) {
    const { world, join } = setUp(1)
    const held = isTaken ? await world.run(join().acquire()) : undefined
    const { db } = join()
    const order: number[] = []
    const calls = []
    for (let i = 0; i < 30; i++) {
      calls.push(db.semaphore('s', { limit: 1 }).withPermit(() => order.push(i)))
      if (i === 12) void held?.release()
      if (i >= 10) await world.pass(15)
    }
    await world.run(Promise.all(calls))
    expect(order).toEqual([...calls.keys()])
  }
})

test('a light call does not overtake a heavy call that its client has just made', async () => {
  const { world, join } = setUp(10)
  const { db, acquire } = join()
  const held = await world.run(acquire())
  const order: number[] = []
  const calls = [10, 1].map((weight) =>
    db.semaphore('s', { limit: 10 }).withPermit(() => order.push(weight), { weight }),
  )
  await expect(world.run(acquire({ wait: 0 }))).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  await world.pass(1_000)
  await world.run(Promise.all([held.release(), ...calls]))
  expect(order).toEqual([10, 1])
})

test('a burst of calls takes a few round trips, and an aborted call holds up no other', async () => {
  const { world, join } = setUp(1_000)
  const { clerk, acquire } = join()
  const stop = new AbortController()
  const calls = Array.from({ length: 100 }, (_, i) => acquire(i < 2 ? { signal: stop.signal } : {}))
  stop.abort()
  const results = await world.run(Promise.allSettled(calls))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(98)
  expect(clerk.submitted).toBeLessThanOrEqual(104)
  expect(world.now).toBeLessThan(10 * clerk.delayMs)
})

test('callers that do not wait get exactly the free permits', async () => {
  const { world, join } = setUp(5)
  const results = await world.run(Promise.allSettled(Array.from({ length: 8 }, () => join().acquire({ wait: 0 }))))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(5)
})

test('a release wakes only the new holder', async () => {
  const { world, join } = setUp(1)
  const held = await world.run(join().acquire())
  const waiters = Array.from({ length: 50 }, () => join())
  for (const { acquire } of waiters) void acquire()
  await world.pass(1_000)
  const calls = waiters.map(({ clerk }) => [vi.spyOn(clerk, 'read'), vi.spyOn(clerk, 'submit')])
  await world.run(held.release())
  await world.pass(1_000)
  expect(calls.filter((spies) => spies.some(({ mock }) => mock.calls.length > 0))).toHaveLength(1)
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

test('a semaphore with the longest possible name serves a waiter', async () => {
  const { world, join } = setUp(1)
  const acquire = (length: number) => join().db.semaphore('s'.repeat(length), { limit: 1 }).acquire()
  const held = await world.run(acquire(976))
  const waiting = acquire(976)
  await world.pass(500)
  const [next] = await world.run(Promise.all([waiting, held.release()]))
  expect(next.token).toBeGreaterThan(held.token)
  await expect(world.run(acquire(977))).rejects.toThrow('1024')
})

test('a limit or a weight that cannot work is rejected', async () => {
  const { db, acquire } = setUp(2).join()
  for (const options of [undefined, { limit: 0 }, { limit: 1.5 }])
    expect(() => db.semaphore('s', options as never)).toThrow('limit must be an integer')
  for (const weight of [0, 3, NaN]) await expect(acquire({ weight })).rejects.toThrow('weight must be an integer')
})

test('a dead waiter does not hold up the others for its ttl', async () => {
  const { world, join } = setUp(2)
  const options = { ttl: '5m', weight: 2 }
  const held = await world.run(join().acquire(options))
  const dead = join()
  for (let i = 0; i < 20; i++) void dead.acquire(options)
  await world.pass(1_000)
  dead.clerk.crash()
  await world.run(held.release())
  const next = await world.run(join().acquire({ ...options, wait: '14s' }))
  expect(next.leftMs).toBeGreaterThan(240_000)
})

test('a thousand simultaneous callers get a permit with one request each', async () => {
  const { world, join } = setUp(1_000)
  const { clerk, acquire } = join()
  const reads = vi.spyOn(clerk, 'read')
  const permits = await world.run(Promise.all(Array.from({ length: 1_000 }, () => acquire({ wait: 0 }))))
  expect(new Set(permits.map(({ token }) => token)).size).toBe(1_000)
  expect(clerk.submitted).toBeLessThanOrEqual(1_004)
  expect(reads).not.toHaveBeenCalled()
  await expect(world.run(acquire({ wait: 0 }))).rejects.toMatchObject({ code: 'LOCK_BUSY' })
})

test('all readers that wait for a writer are admitted after it, with distinct tokens', async () => {
  const { world, join } = setUp(200)
  const { acquire } = join()
  const writer = await world.run(acquire({ weight: 200 }))
  const readers = Promise.all(Array.from({ length: 200 }, () => acquire({ wait: '1s' })))
  await world.pass(500)
  const [permits] = await world.run(Promise.all([readers, writer.release()]))
  expect(new Set(permits.map(({ token }) => token)).size).toBe(200)
  await world.run(Promise.all(permits.map(({ kv }) => kv.put('k', 'v'))))
})

test('the list of locks can show a semaphore as one entry', async () => {
  const { world, join } = setUp(3)
  const { db, acquire } = join()
  for (const name of ['mail/queue', 's/pool', 'z']) await world.run(db.lock(name))
  await world.run(acquire({ owner: 'a', weight: 2 }))
  await world.run(acquire({ owner: 'b' }))
  for (let i = 0; i < 3; i++) void acquire()
  await world.pass(1_000)
  const list = async () => {
    const entries = []
    for await (const entry of db.locks({ semaphores: true })) entries.push(entry)
    return entries
  }
  const holders = [
    { owner: 'a', weight: 2 },
    { owner: 'b', weight: 1 },
  ]
  expect(await world.run(list())).toMatchObject([
    { name: 'mail/queue' },
    { name: 's/pool' },
    { name: 's', waiters: 3, semaphore: { limit: 3, weight: 3, holders } },
    { name: 'z' },
  ])
})
