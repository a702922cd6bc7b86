// A lock whose holder gives it up by its own clock gains nothing from a postponement, and gets none (rule G2).
import { finish } from '@coppice/replica'
import { Db, type HeldLock, type LockOptions } from '@coppice/vkv/core'
import { describe, expect, test } from 'vitest'
import { World } from '../../support/memory-clerk.ts'

function start(version = 'vkv/11', suspend?: boolean) {
  const world = new World(1)
  world.driven.machine.use(version)
  /** Whether a copy of the store still has a lock after an outage of a minute. */
  const isKept = (): boolean => {
    const { machine, index } = world.driven.reloaded()
    finish(machine.slicing.tick(index + 1, world.now + 60_000, { change: () => undefined }, world.now))
    return machine.counts.locks > 0
  }
  return { world, isKept, db: new Db(world.client(), { ...world.ports, suspend }) }
}

describe.each<[string, (db: Db, options?: LockOptions) => Promise<HeldLock>]>([
  ['lock', (db, options) => db.lock('l', options)],
  ['leadership', async (db, options) => (await db.elect('e', options)).lock],
  ['permit', (db, options) => db.semaphore('s', { limit: 1 }).acquire(options)],
])('a %s', (_, acquire) => {
  test.each([
    { version: 'vkv/11', connection: undefined, call: undefined, kept: false },
    { version: 'vkv/11', connection: true, call: false, kept: false },
    { version: 'vkv/11', connection: true, call: undefined, kept: true },
    { version: 'vkv/11', connection: undefined, call: true, kept: true },
    { version: 'vkv/10', connection: undefined, call: undefined, kept: true },
  ])('at $version, with suspend $call and the default $connection, outlasts an outage: $kept', async (row) => {
    const { world, isKept, db } = start(row.version, row.connection)
    await world.run(acquire(db, { suspend: row.call }))
    expect(isKept()).toBe(row.kept)
    await world.pass(20_000)
    expect(isKept()).toBe(row.kept)
  })

  test.each([true, false])('from the queue follows its own suspend: %s, and not its predecessor', async (suspend) => {
    const { world, isKept, db } = start()
    const first = await world.run(acquire(db, { suspend: !suspend }))
    world.after(1_000, () => void first.release())
    await world.run(acquire(db, { suspend }))
    expect(isKept()).toBe(suspend)
  })
})

test.each<[string, (db: Db, lock: HeldLock) => Promise<unknown>]>([
  ['detached', (_, lock) => lock.detach()],
  ['taken over', (db, { token }) => db.lock('l', { token, suspend: true })],
])('a plain lock that is %s outlasts an outage, and keeps the name of its owner', async (_, passOn) => {
  const { world, isKept, db } = start()
  await world.run(passOn(db, await world.run(db.lock('l', { owner: 'first' }))))
  await world.pass(5_000)
  expect(isKept()).toBe(true)
  expect(await world.run(db.leader('l'))).toMatchObject({ value: 'first' })
})
