// Waiters behind a holder of their own connection: they need no watch, and get every grant nevertheless.
import { expect, test, vi } from 'vitest'
import { CoppiceError } from '@coppice/protocol'
import { Db } from '@coppice/vkv/core'
import { GRANT_MS } from '@coppice/vkv/internal'
import { OP_ACQUIRE } from '../../../../packages/vkv/src/core/wire/operations/operations.ts'
import { World } from '../../support/memory-clerk.ts'

const ENDLESS = { ttl: '1h', wait: Infinity }
/** Long enough for a call to join a queue, and too short for a line to count as stalled. */
const QUEUED_MS = 10

function setUp() {
  const world = new World(1, [])
  const join = () => {
    const clerk = Object.assign(world.client(), { delayMs: 1 })
    // Like a real clerk, this one keeps its writes in order by default.
    const submit = clerk.submit.bind(clerk)
    clerk.submit = (operation, options) => submit(operation, { ...options, ordered: options?.ordered ?? true })
    return { clerk, db: new Db(clerk, world.ports) }
  }
  /** Returns the result of a wait that must end within `ms`. */
  const soon = async <T>(waiting: Promise<T>, ms = QUEUED_MS): Promise<T> => {
    const before = world.now
    const result = await world.run(waiting)
    expect(world.now - before).toBeLessThan(ms)
    return result
  }
  return { world, join, soon, ...join() }
}

const WORK_MS = 20
const TURNS = 30

/** Passes all permits through a line of waiters, whose messages take up to `delayMs`. */
async function passAround(limit: number, delayMs: number) {
  const { world, clerk, db, soon } = setUp()
  clerk.delayMs = delayMs
  const semaphore = db.semaphore('s', { limit })
  const first = await world.run(Promise.all(Array.from({ length: limit }, () => semaphore.acquire(ENDLESS))))
  const watch = vi.spyOn(clerk, 'watch')
  const order: number[] = []
  const work = (i: number): Promise<void> => {
    order.push(i)
    return new Promise((resolve) => world.after(WORK_MS, resolve))
  }
  const all = Array.from({ length: TURNS * limit }, (_, i) => semaphore.withPermit(() => work(i), ENDLESS))
  await world.pass(QUEUED_MS)
  // Each turn takes the work, and at most five messages.
  const limitMs = (TURNS + 1) * (WORK_MS + 5 * delayMs)
  await soon(Promise.all([...first.map((permit) => permit.release()), ...all]), limitMs)
  return { order, watches: watch.mock.calls.length }
}

test.each([1, 4])('a connection passes %i permits around in order, and without a watch', async (limit) => {
  expect(await passAround(limit, 0)).toEqual({ order: [...Array(TURNS * limit).keys()], watches: 0 })
})

test.each([1, 4])('a line for %i permits does not stall if its replies arrive out of order', async (limit) => {
  expect((await passAround(limit, 1)).order).toHaveLength(TURNS * limit)
})

test('a waiter does not overtake another connection that has waited longer', async () => {
  const { world, join, soon, db } = setUp()
  const held = await world.run(db.lock('l', ENDLESS))
  const foreign = join().db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  const own = db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  await world.run(held.release())
  const second = await soon(foreign)
  await world.run(second.release())
  expect((await soon(own)).token).toBeGreaterThan(second.token)
})

test('a waiter learns that the holder before it has abandoned the lock', async () => {
  const { world, soon, db } = setUp()
  const held = await world.run(db.lock('l', ENDLESS))
  const next = db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  await world.run(held.abandon())
  expect((await soon(next)).taken).toBe('expired')
})

test('a waiter gets the lock at once if the waiter before it has given up', async () => {
  const { world, join, soon, db } = setUp()
  const held = await world.run(join().db.lock('l', ENDLESS))
  const impatient = db.lock('l', { wait: 3 * QUEUED_MS })
  await world.pass(QUEUED_MS)
  const next = db.lock('l', ENDLESS)
  await expect(world.run(impatient)).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  await world.run(held.release())
  expect((await soon(next)).taken).toBe('free')
})

test('a waiter confirms its grant in time if the holder before it has lost the lock unawares', async () => {
  const { world, join, soon, db } = setUp()
  await world.run(db.lock('l', ENDLESS))
  const next = db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  await world.run(join().db.releaseLock('l'))
  expect((await soon(next, GRANT_MS / 10)).taken).toBe('expired')
})

test('a waiter gets its lock from servers that are too full for another request', async () => {
  const { world, soon, clerk, db } = setUp()
  const held = await world.run(db.lock('l', ENDLESS))
  const next = db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  const full = new CoppiceError('full', { code: 'NO_SPACE', outcome: 'not-applied' })
  clerk.onSubmit = ([kind]) => (kind === OP_ACQUIRE ? full : undefined)
  await world.run(held.release())
  expect((await soon(next)).valid).toBe(true)
})

test('a watch that cannot be opened does not fail the call that has made room for it', async () => {
  const { world, soon, clerk, db } = setUp()
  const held = await world.run(db.lock('l', ENDLESS))
  const next = db.lock('l', ENDLESS)
  await world.pass(QUEUED_MS)
  vi.spyOn(clerk, 'watch').mockImplementationOnce(() => {
    throw new CoppiceError('too many watches', { code: 'OVERLOADED', outcome: 'not-applied' })
  })
  await world.run(held.abandon())
  expect((await soon(next, GRANT_MS)).valid).toBe(true)
})
