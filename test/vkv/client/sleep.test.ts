// A client whose machine slept: what it held is over at the first look after that, before any timer
// or message has told it.
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import { World } from '../support/memory-clerk.ts'

test('after a long suspension, the first check shows that everything was lost', async () => {
  const world = new World(1)
  const clerk = world.client()
  const db = new Db(clerk, world.ports)
  const other = new Db(world.client(), world.ports)
  await world.run(db.kv.put('k', 'old'))
  const cache = db.cached({ lease: '1s' })
  await world.run(cache.get('k'))
  const lock = await world.run(db.lock('l', { ttl: '1s' }))
  const leader = await world.run(db.elect('e', { ttl: '1s' }))
  const session = await world.run(db.session({ ttl: '1s' }))
  expect([lock, leader, session].map(({ signal }) => signal.aborted)).toEqual([false, false, false])

  clerk.sleep()
  const next = await world.run(other.lock('l', { timeout: '10s' }))
  await world.run(other.elect('e', { timeout: '10s' }))
  await world.run(other.kv.put('k', 'new', { timeout: '10s' }))
  let read: Promise<string | undefined> | undefined
  clerk.wake(() => {
    expect(lock.signal.aborted).toBe(true)
    expect(lock.valid).toBe(false)
    expect(leader.signal.aborted).toBe(true)
    expect(session.signal.aborted).toBe(true)
    read = cache.get('k')
  })
  expect(await world.run(read!)).toBe('new')
  expect(next.valid).toBe(true)
})

test('after a suspension shorter than the TTL, a renewal is sent at once', async () => {
  const world = new World(2)
  const clerk = world.client()
  const db = new Db(clerk, world.ports)
  const lock = await world.run(db.lock('l', { ttl: '10s' }))
  const session = await world.run(db.session({ ttl: '10s' }))
  // Half of the time in which they are renewed has passed, and the next renewal would come too
  // late.
  await world.pass(1_500)
  clerk.sleep()
  await world.pass(6_000)
  clerk.wake(() => expect([lock.valid, session.valid]).toEqual([true, true]))
  await world.pass(30_000)
  expect([lock.valid, session.valid]).toEqual([true, true])
})

test('after a suspension, listeners are notified without any check', async () => {
  const world = new World(3)
  const clerk = world.client()
  const lock = await world.run(new Db(clerk, world.ports).lock('l', { ttl: '10s' }))
  let isNotified = false
  lock.signal.addEventListener('abort', () => (isNotified = true))
  clerk.sleep()
  await world.pass(60_000)
  clerk.wake(() => expect(isNotified).toBe(false))
  expect(isNotified).toBe(true)
})
