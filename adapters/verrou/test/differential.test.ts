// The store, compared with Verrou's Redis store.
import { CoppiceStore } from '@coppice/verrou'
import { connect } from '@coppice/vkv'
import { E_LOCK_NOT_OWNED } from '@verrou/core'
import { RedisStore } from '@verrou/core/drivers/redis'
import { Redis } from 'ioredis'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  AWKWARD_KEYS,
  expectSameResults,
  fresh,
  HOUR_MS,
  REDIS_URL,
  SEEDS,
  YEAR_MS,
} from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const lock = (random) => [random.pick([...AWKWARD_KEYS, '', 42]), random.pick(['ada', 'ben'])]
const notOwned = (error) => (error instanceof E_LOCK_NOT_OWNED ? 'not owned' : Promise.reject(error))
const OPERATIONS = {
  save: [
    (random) => [...lock(random), random.pick([null, undefined, 0, HOUR_MS, 20 * YEAR_MS])],
    (store, ...args) => store.save(...args),
  ],
  extend: [
    (random) => [...lock(random), random.pick([HOUR_MS, 20 * YEAR_MS, 0, -1])],
    (store, ...args) => store.extend(...args).catch(notOwned),
  ],
  delete: [lock, (store, ...args) => store.delete(...args).catch(notOwned)],
  exists: [lock, (store, key) => store.exists(key)],
  forceDelete: [lock, (store, key, owner) => (owner === 'ada' ? store.forceDelete(key) : undefined)],
}

describe('differential', () => {
  test.skipIf(!REDIS_URL).each(SEEDS)('the store agrees with Redis for seed %i', async (seed) => {
    const connection = new Redis(REDIS_URL, { keyPrefix: fresh() })
    onTestFinished(() => connection.disconnect())
    const ours = new CoppiceStore({ url: db, prefix: fresh() })
    await expectSameResults({ ours, reference: new RedisStore({ connection }) }, OPERATIONS, seed, 300)
  })

  test.each([HOUR_MS + 0.5, Infinity])('a ttl of %d, which Redis rejects, holds the lock', async (ttl) => {
    const store = new CoppiceStore({ url: db, prefix: fresh() })
    const key = 'z'.repeat(2_000)
    expect([await store.save(key, 'ada', ttl), await store.save(key, 'ben', ttl)]).toEqual([true, false])
    expect(await store.tokenOf({ key, owner: 'ada' })).toBeGreaterThan(0)
  })
})
