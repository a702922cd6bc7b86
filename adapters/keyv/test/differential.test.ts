// Keyv 5 and 6 on Coppice, compared with Keyv on its own Redis adapter and on its in-memory store.
import { connect } from '@coppice/vkv'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  AWKWARD_KEYS,
  expectSameResults,
  fresh,
  HOUR_MS,
  LARGE_BATCH,
  REDIS_URL,
  SEEDS,
  YEAR_MS,
} from '../../harness/differential.ts'
import { projectWith } from '../../harness/versions.ts'

const db = await connect()
afterAll(() => db.close())

async function version(keyv: string, redis: string) {
  const { load } = await projectWith({ keyv, '@keyv/redis': redis })
  const [{ Keyv }, { KeyvCoppice }] = [await load('keyv'), await load('coppice/keyv')]
  return { Keyv, KeyvCoppice, KeyvRedis: (await load('@keyv/redis')).default }
}
const VERSIONS = { 5: await version('keyv', '@keyv/redis'), 6: await version('keyv-6', 'keyv-redis-6') }

const VALUES = ['text', '', ':colon', 0, 1.5, false, null, { a: [1, { b: 'ü\ud83d' }] }, Buffer.from([0, 255, 128])]
const TTLS = [undefined, 0, HOUR_MS, 20 * YEAR_MS]
/** Redis rejects these, so the in-memory store is their reference. */
const ODD_TTLS = [...TTLS, HOUR_MS + 0.5, -HOUR_MS, Infinity, NaN]

function operationsOf(keys: readonly unknown[], ttls: readonly unknown[]) {
  const space = (random) => random.below(2)
  const oneKey = (random) => [space(random), random.pick(keys)]
  const someKeys = (random) => [space(random), [random.pick(keys), ...random.some(keys)]]
  const entry = (random) => ({ key: random.pick(keys), value: random.pick(VALUES), ttl: random.pick(ttls) })
  return {
    set: [(random) => [space(random), entry(random)], (all, i, { key, value, ttl }) => all[i].set(key, value, ttl)],
    setMany: [
      (random) => [space(random), [entry(random), entry(random), entry(random)]],
      async (all, i, entries) => void (await all[i].setMany(entries)),
    ],
    get: [oneKey, (all, i, key) => all[i].get(key)],
    getMany: [someKeys, (all, i, some) => all[i].getMany(some)],
    has: [oneKey, (all, i, key) => all[i].has(key)],
    hasMany: [someKeys, (all, i, some) => all[i].hasMany(some)],
    // The in-memory store drops an expired entry when it is read, and would otherwise count it as deleted.
    delete: [oneKey, (all, i, key) => all[i].get(key).then(() => all[i].delete(key))],
    clear: [(random) => [random.below(12)], (all, i) => all[i]?.clear()],
    iterator: [(random) => [space(random)], (all, i) => entriesOf(all[i])],
  }
}

async function entriesOf(keyv) {
  const entries = new Map()
  for await (const [key, value] of keyv.iterator()) entries.set(key, value)
  return entries
}

describe.each([5, 6] as const)('differential', (major) => {
  const { Keyv, KeyvCoppice, KeyvRedis } = VERSIONS[major]
  /** Two instances, one per namespace. */
  function keyvsOn(store: () => unknown, namespaces: readonly string[], options = {}) {
    const all = namespaces.map((namespace) => new Keyv({ store: store(), namespace, throwOnErrors: true, ...options }))
    onTestFinished(async () => void (await Promise.all(all.map((keyv) => keyv.disconnect()))))
    return all
  }
  test(`Keyv ${major}: a second namespace on one adapter cannot clear the first`, async () => {
    for (const namespace of ['users', undefined]) {
      const store = new KeyvCoppice(db, { prefix: fresh() })
      const open = (options) => new Keyv({ store, throwOnErrors: true, ...options })
      const [first] = [1, 2].map(() => open(namespace && { namespace }))
      await first.clear()
      await first.set('ada', 1)
      const errors = []
      try {
        const second = open({ namespace: 'orders' }).on('error', (error) => errors.push(error))
        await first.set('ada', 1)
        await second.clear()
      } catch (error) {
        errors.push(error)
      }
      expect(await first.get('ada')).toBe(1)
      expect(String(errors[0])).toContain('Create one KeyvCoppice for each Keyv')
    }
  })

  test(`Keyv ${major}: the only Keyv of an adapter can change its namespace`, async () => {
    for (const options of [{}, { namespace: 'first' }]) {
      const prefix = fresh()
      const store = new KeyvCoppice(db, { prefix }).on('error', () => undefined)
      const keyv = new Keyv({ store, ...options })
      keyv.namespace = 'users'
      await keyv.set('ada', 1)
      expect(await db.kv.has(`${prefix}users:ada`)).toBe(true)
      await keyv.clear()
      expect(await Array.fromAsync(db.kv.prefix(prefix).keys())).toEqual(['%=new/users:'])
    }
  })

  function subjects(reference: () => unknown, options = {}) {
    const prefix = fresh()
    const namespaces = [prefix, `${prefix}:user`]
    const ours = keyvsOn(() => new KeyvCoppice(db, { prefix }), namespaces, options)
    return { ours, reference: keyvsOn(reference, namespaces, options) }
  }
  const keys = [...AWKWARD_KEYS, '', '42']
  const redis = () => new KeyvRedis(REDIS_URL)

  test.skipIf(!REDIS_URL).each(SEEDS)(`with Keyv ${major}, the store agrees with Redis for seed %i`, async (seed) => {
    const deleteMany = [
      (random) => [[...new Set(['a', ...random.some(keys)])]],
      ([keyv], some) => keyv.deleteMany(some),
    ]
    // Keyv 5 itself throws on a key that is not a string.
    const all = major === 6 ? [...keys, 42] : keys
    await expectSameResults(subjects(redis), { ...operationsOf(all, TTLS), deleteMany }, seed)
  })

  test.each(SEEDS)(`with Keyv ${major}, unusual ttls behave as in memory for seed %i`, async (seed) => {
    await expectSameResults(
      subjects(() => new Map()),
      operationsOf(keys, ODD_TTLS),
      seed,
    )
  })

  if (major === 5)
    test.skipIf(!REDIS_URL).each(SEEDS)(
      'with Keyv 5 and no key prefix, the store agrees with Redis for seed %i',
      async (seed) => {
        await expectSameResults(subjects(redis, { useKeyPrefix: false }), operationsOf([...keys, 42], TTLS), seed)
      },
    )

  test(`with Keyv ${major}, batches larger than one transaction are written, read and deleted`, async () => {
    const [keyv] = keyvsOn(() => new KeyvCoppice(db, { prefix: fresh() }), ['large'])
    const many = Array.from({ length: LARGE_BATCH }, (_, i) => ({ key: `k${i}`, value: i }))
    const heavy = ['p', 'q', 'r'].map((key) => ({ key, value: key.repeat(6_000_000) }))
    for (const entries of [many, heavy]) {
      const names = entries.map(({ key }) => key)
      expect(new Set(await keyv.setMany(entries))).toEqual(new Set([true]))
      expect((await keyv.getMany(names)).every((value, i) => value === entries[i].value)).toBe(true)
      await keyv.deleteMany(names)
      expect(new Set(await keyv.hasMany(names))).toEqual(new Set([false]))
    }
  })
})

describe('differential', () => {
  // cache-manager and got bring a Keyv of their own, which need not be the application's.
  test.each([
    [5, 6],
    [6, 5],
  ] as const)('an adapter that is installed beside Keyv %i serves Keyv %i', async (installed, used) => {
    const prefix = fresh()
    const [users, orders] = ['users', 'orders'].map(
      (namespace) =>
        new VERSIONS[used].Keyv({
          store: new VERSIONS[installed].KeyvCoppice(db, { prefix }),
          namespace,
          ttl: HOUR_MS,
        }),
    )
    await users.set('42', 'a user')
    await orders.set('42', 'an order')
    expect([await users.get('42'), await orders.get('42')]).toEqual(['a user', 'an order'])
    expect(Math.round((await db.kv.getEntry(`${prefix}users:42`)).ttlMs / HOUR_MS)).toBe(1)
  })
})
