// node-cron ships no shared coordinator. The reference is the usual one for Redis: SET with NX and PX.
import { CoppiceRunCoordinator } from '@coppice/node-cron'
import { connect } from '@coppice/vkv'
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

describe('differential', () => {
  test.skipIf(!REDIS_URL).each(SEEDS)('the coordinator agrees with Redis for seed %i', async (seed) => {
    const prefix = fresh()
    const redis = new Redis(REDIS_URL, { keyPrefix: prefix })
    onTestFinished(() => redis.disconnect())
    // Each call stands for another process.
    const ours = (key, ttl) => new CoppiceRunCoordinator(db, { prefix }).shouldRun(key, ttl)
    const reference = async (key, ttl) => (await redis.set(key, '1', 'PX', ttl, 'NX')) === 'OK'
    const fire = (random) => `${random.pick([...AWKWARD_KEYS, ''])}:${new Date(random.below(3) * 1_000).toISOString()}`
    const shouldRun = [(random) => [fire(random), random.pick([HOUR_MS, 20 * YEAR_MS])], (ask, ...args) => ask(...args)]
    await expectSameResults({ ours, reference }, { shouldRun }, seed, 80)
  })

  test.each([0, -1, 0.5, Infinity])('a lease of %d, which Redis rejects, still runs the job', async (ttl) => {
    expect(await new CoppiceRunCoordinator(db, { prefix: fresh() }).shouldRun('fire', ttl)).toBe(true)
  })
})
