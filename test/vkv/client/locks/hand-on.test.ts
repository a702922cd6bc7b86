// A lock that goes from one process to another, or is taken away by an operator.
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import { World } from '../../support/memory-clerk.ts'

function setUp() {
  const world = new World(1)
  const connect = (processName?: string) => new Db(world.client(), { ...world.ports, processName })
  return { world, first: connect('web:1'), second: connect() }
}

test('another process takes over a detached lock with the same token', async () => {
  const { world, first, second } = setUp()
  const lock = await world.run(first.lock('job', { ttl: 1_000 }))
  const token = await world.run(lock.detach())
  expect(lock.signal.aborted).toBe(true)
  await world.run(first.close())
  await world.pass(300)
  const same = await world.run(second.lock('job', { token, ttl: 1_000 }))
  expect(same).toMatchObject({ token: lock.token, taken: 'own' })
  await world.pass(3_000)
  expect(same.valid).toBe(true)
  await world.run(same.kv.put('a', '1'))
  await world.run(same.release())
  await expect(world.run(second.lock('job', { token }))).rejects.toMatchObject({ code: 'LOCK_LOST' })
  await expect(world.run(second.lock('job', { token: 0 }))).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('a lock that is detached inside withLock outlives the scope', async () => {
  const { world, first, second } = setUp()
  const taken = await world.run(
    first.withLock('job', async (lock) => {
      const other = await second.lock('job', { token: await lock.detach() })
      await lock.abandon()
      return other
    }),
  )
  await world.run(taken.kv.put('a', '1'))
  await expect(world.run(first.lock('job', { wait: 0 }))).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  await world.run(taken.release())
})

test('an extended lock lasts for the new TTL', async () => {
  const { world, first } = setUp()
  const lock = await world.run(first.lock('job', { ttl: 1_000 }))
  expect(lock.leftMs).toBeLessThan(1_000)
  await world.run(lock.extend('1m'))
  expect(lock.leftMs).toBeGreaterThan(50_000)
  await expect(world.run(lock.extend(1))).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await world.run(lock.release())
  await expect(world.run(lock.extend())).rejects.toMatchObject({ code: 'LOCK_LOST' })
})

test('a renewal that is sent before the reply to extend counts only for the old ttl', async () => {
  const world = new World(1)
  const clerk = world.client()
  const lock = await world.run(new Db(clerk, world.ports).lock('job', { ttl: '10s' }))
  const submit = clerk.submit.bind(clerk)
  let renewals = 0
  // Answers come so late that a renewal is sent before that of `extend` is there.
  clerk.submit = async (...call) => {
    renewals++
    const reply = await submit(...call)
    await new Promise<void>((resolve) => void world.after(5_000, resolve))
    return reply
  }
  await world.run(lock.extend('30s'))
  const until = world.now + lock.leftMs
  expect(lock.valid).toBe(true)
  expect(renewals).toBe(2)
  // The renewal's late reply arrives. The next renewal is sent at once, and is not answered yet.
  await world.pass(4_000)
  expect(renewals).toBe(3)
  expect(world.now + lock.leftMs).toBeCloseTo(until)
})

test('extend rejects if the lock was lost before the reply, and the next holder need not wait', async () => {
  const world = new World(1)
  const clerk = world.client()
  const lock = await world.run(new Db(clerk, world.ports).lock('job', { ttl: 500 }))
  const submit = clerk.submit.bind(clerk)
  clerk.submit = async (...call) => {
    const reply = await submit(...call)
    await new Promise<void>((resolve) => void world.after(600, resolve))
    return reply
  }
  await expect(world.run(lock.extend('1m'))).rejects.toMatchObject({ code: 'LOCK_LOST' })
  const next = new Db(world.client(), world.ports).lock('job', { wait: 0 })
  expect(await world.run(next)).toMatchObject({ taken: 'expired' })
})

test('releaseLock fences the listed owner and informs the next holder', async () => {
  const { world, first, second } = setUp()
  const lock = await world.run(first.lock('job', { ttl: 2_000 }))
  const named = await world.run(first.lock('other', { owner: 'nightly export' }))
  const owners: string[] = []
  const list = async () => {
    for await (const { name, owner } of second.locks()) owners.push(`${name}: ${owner}`)
  }
  await world.run(list())
  expect(owners).toEqual(['job: web:1', 'other: nightly export'])
  expect(await world.run(second.releaseLock('job', { token: lock.token + 1 }))).toBe(false)
  expect(await world.run(second.releaseLock('job', { token: lock.token }))).toBe(true)
  expect(await world.run(second.releaseLock('job'))).toBe(false)
  await expect(world.run(lock.kv.put('a', '1'))).rejects.toMatchObject({ code: 'FENCED' })
  await world.pass(1_000)
  expect(lock.signal.aborted).toBe(true)
  expect(await world.run(second.lock('job'))).toMatchObject({ taken: 'expired' })
  await world.run(named.release())
})

test('releaseLock leaves the lock to the next holder if the former one has finished meanwhile', async () => {
  const { world, first, second } = setUp()
  const lock = await world.run(first.lock('job'))
  const next = second.lock('job')
  const clerk = world.client()
  const submit = clerk.submit.bind(clerk)
  clerk.submit = async (...call) => {
    await lock.release()
    await next
    return submit(...call)
  }
  expect(await world.run(new Db(clerk, world.ports).releaseLock('job'))).toBe(true)
  await world.run((await next).kv.put('a', '1'))
})
