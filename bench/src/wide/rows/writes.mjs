// Updates, transactions, counters, ttls and batches.
import assert from 'node:assert/strict'
import { together } from '../../base/calls.mjs'
import { db, freshName, ioredis, moreDbs, moreRedises } from '../context.mjs'
import { HOUR_MS, LARGE, listOf, SMALL, userOf } from './data.mjs'
import { onRedis } from './peers.mjs'

const COMPARE_AND_SET = 'ioredis, compare-and-set'
const freshKv = async () => (await db()).kv.prefix(freshName())
const thousandEntries = (prefix) => listOf(1_000, (i) => ({ key: prefix + i, value: JSON.stringify(userOf(i)) }))
const msetOf = (redis, entries) => redis.mset(entries.flatMap(({ key, value }) => [key, value]))

function update(name, { callers, value, isHot = false, connections }) {
  const change = (old = value) => ({ ...old, visits: old.visits + 1 })
  return {
    name,
    callers,
    async ours() {
      const prefix = freshName()
      const views = (connections ? await moreDbs(connections) : [await db()]).map(({ kv }) => kv.json())
      return (_, caller) => views[caller % views.length].update(prefix + (isHot ? 0 : caller), change)
    },
    peer: onRedis(COMPARE_AND_SET, async () => {
      const prefix = freshName()
      const clients = connections ? await moreRedises(connections) : [await ioredis()]
      return async (_, caller) => {
        const [redis, key] = [clients[caller % clients.length], prefix + (isHot ? 0 : caller)]
        for (;;) {
          const old = await redis.get(key)
          const changed = JSON.stringify(change(old === null ? undefined : JSON.parse(old)))
          if (await redis.compareAndSet(1, key, old ?? '', changed)) return
        }
      }
    }),
  }
}

const readTwoWriteTwo = onRedis(COMPARE_AND_SET, async () => {
  const [redis, prefix] = [await ioredis(), freshName()]
  return async (n, caller) => {
    const keys = [`${prefix}a${caller}`, `${prefix}b${caller}`]
    const [a, b] = await redis.mget(keys)
    assert.equal(await redis.compareAndSet(2, ...keys, a ?? '', b ?? '', n, n), 1)
  }
})

export const writes = [
  update('update', { callers: 64, value: SMALL }),
  update('update of 100 KB', { callers: 8, value: LARGE }),
  update('update of a hot key, one connection', { callers: 50, value: SMALL, isHot: true }),
  update('update of a hot key, 50 connections', { callers: 50, value: SMALL, isHot: true, connections: 50 }),
  {
    name: 'txn: read two, check two, write two',
    callers: 64,
    async ours() {
      const kv = await freshKv()
      return async (n, caller) => {
        const [a, b] = [`a${caller}`, `b${caller}`]
        const [oldA, oldB] = await kv.getEntries([a, b])
        const checked = kv
          .txn()
          .check(a, oldA?.version ?? 0)
          .check(b, oldB?.version ?? 0)
        assert.ok((await checked.put(a, `${n}`).put(b, `${n}`).commit()).ok)
      }
    },
    peer: readTwoWriteTwo,
  },
  {
    name: 'transact: read two, write two',
    callers: 64,
    async ours() {
      const kv = await freshKv()
      return (n, caller) =>
        kv.transact(async (t) => {
          const keys = [`a${caller}`, `b${caller}`]
          await t.getMany(keys)
          for (const key of keys) t.put(key, `${n}`)
        })
    },
    peer: readTwoWriteTwo,
  },
  {
    name: 'transact: list 20, count them, write one',
    callers: 64,
    isNew: true,
    async ours() {
      const kv = await freshKv()
      await kv.putMany(listOf(64 * 20, (i) => ({ key: `${i % 64}/${i}`, value: 'booked' })))
      return (_, caller) =>
        kv.transact(async (t) => {
          const span = { prefix: `${caller}/` }
          const [entries, count] = await Promise.all([t.range(span).toArray(), t.count(span)])
          t.put(`sum/${caller}`, `${entries.length} of ${count}`)
        })
    },
    peer: onRedis('ioredis, a hash without a check', async () => {
      const [redis, prefix] = [await ioredis(), freshName()]
      await together(64 * 20, (i) => redis.hset(prefix + (i % 64), i, 'booked'))
      return async (_, caller) => {
        const [entries, count] = await Promise.all([redis.hgetall(prefix + caller), redis.hlen(prefix + caller)])
        await redis.set(`${prefix}sum/${caller}`, `${Object.keys(entries).length} of ${count}`)
      }
    }),
  },
  {
    name: 'increment',
    callers: 64,
    async ours() {
      const kv = await freshKv()
      return (n) => kv.increment(`k${n % 10_000}`)
    },
    peer: onRedis('ioredis', async () => {
      const [redis, prefix] = [await ioredis(), freshName()]
      return (n) => redis.incr(prefix + (n % 10_000))
    }),
  },
  {
    name: 'txn: increment two',
    callers: 64,
    async ours() {
      const kv = await freshKv()
      return (n) =>
        kv
          .txn()
          .increment(`a${n % 10_000}`)
          .increment(`b${n % 10_000}`)
          .commit()
    },
    peer: onRedis('ioredis, MULTI', async () => {
      const [redis, prefix] = [await ioredis(), freshName()]
      return (n) =>
        redis
          .multi()
          .incr(`${prefix}a${n % 10_000}`)
          .incr(`${prefix}b${n % 10_000}`)
          .exec()
    }),
  },
  {
    name: 'expire',
    callers: 64,
    async ours() {
      const kv = await freshKv()
      await together(1_000, (n) => kv.json().put(`k${n}`, SMALL))
      return (n) => kv.expire(`k${n % 1_000}`, '1h')
    },
    peer: onRedis('ioredis', async () => {
      const [redis, prefix] = [await ioredis(), freshName()]
      await msetOf(redis, thousandEntries(prefix))
      return (n) => redis.pexpire(prefix + (n % 1_000), HOUR_MS)
    }),
  },
  {
    name: 'putMany of 1,000',
    callers: 2,
    async ours() {
      const [{ kv }, entries] = [await db(), thousandEntries(freshName())]
      return () => kv.putMany(entries)
    },
    peer: onRedis('ioredis, MSET', async () => {
      const [redis, entries] = [await ioredis(), thousandEntries(freshName())]
      return () => msetOf(redis, entries)
    }),
  },
  {
    name: 'getMany of 1,000',
    callers: 2,
    async ours() {
      const [{ kv }, entries] = [await db(), thousandEntries(freshName())]
      const keys = entries.map(({ key }) => key)
      await kv.putMany(entries)
      return () => kv.getMany(keys)
    },
    peer: onRedis('ioredis, MGET', async () => {
      const [redis, entries] = [await ioredis(), thousandEntries(freshName())]
      const keys = entries.map(({ key }) => key)
      await msetOf(redis, entries)
      return () => redis.mget(keys)
    }),
  },
]
