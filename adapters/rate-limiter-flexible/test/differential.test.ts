// The limiter on each major version of rate-limiter-flexible, compared with that version's RateLimiterRedis.
import { connect } from '@coppice/vkv'
import { Redis } from 'ioredis'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  AWKWARD_KEYS,
  expectSameResults,
  fresh,
  inHours,
  REDIS_URL,
  SEEDS,
  YEAR_MS,
} from '../../harness/differential.ts'
import { projectWith } from '../../harness/versions.ts'

const db = await connect()
afterAll(() => db.close())

const VERSIONS = {}
for (const major of [5, 6, 7, 8, 9, 10, 11]) {
  const installed = major === 11 ? 'rate-limiter-flexible' : `rate-limiter-flexible-${major}`
  const { load } = await projectWith({ 'rate-limiter-flexible': installed })
  VERSIONS[major] = {
    ...(await load('rate-limiter-flexible')).default,
    ...(await load('coppice/rate-limiter-flexible')),
  }
}

const KEYS = [...AWKWARD_KEYS, '', 42, '42']
const SECONDS = [3_600, 7_200.0005, 20 * 365 * 86_400]

/** A limiter rejects with a result when no points are left, and with an Error when its store fails. */
async function outcome(call: Promise<unknown>) {
  const shown = (result) => result && { ...result.toJSON(), msBeforeNext: hours(result.msBeforeNext) }
  // The store keeps a key for at most ten years.
  const hours = (ms: number) => inHours(Math.min(ms, 9 * YEAR_MS))
  return call.then(shown, (result) => (result instanceof Error ? Promise.reject(result) : { refused: shown(result) }))
}

const key = (random) => [random.pick(KEYS)]
const points = (random) => [...key(random), random.pick([undefined, 0, 1, 2, 7, '3'])]
const OPERATIONS = {
  consume: [points, (limiter, name, n) => outcome(limiter.consume(name, n))],
  consumeFor: [
    (random) => [...key(random), { customDuration: random.pick(SECONDS) }],
    (limiter, name, options) => outcome(limiter.consume(name, 1, options)),
  ],
  penalty: [points, (limiter, name, n) => outcome(limiter.penalty(name, n))],
  reward: [points, (limiter, name, n) => outcome(limiter.reward(name, n))],
  get: [key, (limiter, name) => outcome(limiter.get(name))],
  set: [
    (random) => [...key(random), random.below(9), random.pick(SECONDS)],
    (limiter, ...args) => outcome(limiter.set(...args)),
  ],
  block: [(random) => [...key(random), random.pick(SECONDS)], (limiter, ...args) => outcome(limiter.block(...args))],
  delete: [key, (limiter, name) => limiter.delete(name)],
}

describe.each(Object.keys(VERSIONS))('differential', (major) => {
  const { RateLimiterCoppice, RateLimiterRedis, RateLimiterMemory } = VERSIONS[major]

  test.skipIf(!REDIS_URL).each(SEEDS)(
    `with version ${major}, the limiter agrees with Redis for seed %i`,
    async (seed) => {
      const redis = new Redis(REDIS_URL)
      onTestFinished(() => redis.disconnect())
      const options = { keyPrefix: fresh(), points: 5, duration: 3_600, blockDuration: seed % 2 === 0 ? 0 : 36_000 }
      const ours = new RateLimiterCoppice({ ...options, storeClient: db })
      const reference = new RateLimiterRedis({ ...options, storeClient: redis })
      await expectSameResults({ ours, reference }, OPERATIONS, seed + Number(major), 120)
    },
  )

  test(`with version ${major}, no prefix and no duration, the limiter agrees with the one in memory`, async () => {
    const options = { keyPrefix: '', points: 3, duration: 0 }
    const ours = new RateLimiterCoppice({ ...options, storeClient: db })
    const keys = ['', Number(major), 'z'.repeat(2_000)]
    for (const name of keys) await ours.delete(name)
    const consume = [(random) => [random.pick(keys)], (limiter, name) => outcome(limiter.consume(name))]
    await expectSameResults({ ours, reference: new RateLimiterMemory(options) }, { consume }, 1, 15)
  })

  test(`with version ${major}, fractional points are rejected as by Redis`, async () => {
    const limiter = new RateLimiterCoppice({ keyPrefix: fresh(), points: 5, duration: 60, storeClient: db })
    await expect(limiter.consume('a', 0.5)).rejects.toThrow('0.5')
    await expect(limiter.consume('a', '2.0')).rejects.toThrow('2.0')
    await expect(limiter.set('a', 0.5, 60)).rejects.toThrow('0.5')
    expect((await limiter.consume('a')).consumedPoints).toBe(1)
  })
})
