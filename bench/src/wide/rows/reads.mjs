// Mirrors, listings, caches and the key history.
import assert from 'node:assert/strict'
import { shared, together } from '../../base/calls.mjs'
import { atEndOfRow, db, etcd, freshName, LARGE_REDIS_DB, load, moreDbs, redisUrl, settings } from '../context.mjs'
import { countOf, etcdPutOf, FOLDERS, largeKeyOf, largeStore, listOf } from './data.mjs'
import { onCoppice, onEtcd, onRedis } from './peers.mjs'

const CACHED_KEYS = 1_000
const VERSIONS = 1_000
const entriesOfVersion = (prefix, version) => listOf(20, (i) => ({ key: `${prefix}k${i}`, value: `${version}` }))

const scanAndGet = onRedis('ioredis, SCAN and MGET', async () => {
  const redis = await largeStore.redis()
  return async () => {
    const found = new Map()
    for await (const keys of redis.scanStream({ count: 1_000 }))
      for (const [i, value] of (await redis.mget(keys)).entries()) found.set(keys[i], JSON.parse(value))
    assert.equal(found.size, settings.keys)
  }
})

function cache(name, callers, keyCount) {
  const warmed = async (get) => {
    const operation = (n) => get(largeKeyOf(n % keyCount()))
    await together(CACHED_KEYS, operation)
    return operation
  }
  return {
    name,
    callers,
    async ours() {
      const cached = (await db()).cached({ of: (await largeStore.coppice()).json(), lease: '60s' })
      atEndOfRow(() => cached.close())
      return warmed((key) => cached.get(key))
    },
    peer: onRedis("node-redis's cache", async () => {
      await largeStore.redis()
      const options = { url: redisUrl(LARGE_REDIS_DB), RESP: 3, clientSideCache: { maxEntries: 10_000 } }
      const redis = await (await load('redis')).createClient(options).connect()
      atEndOfRow(() => redis.close())
      return warmed(async (key) => JSON.parse(await redis.get(key)))
    }),
  }
}

/** One client writes a key, and another reads it through `readerOf`. */
const writeAndRead = (readerOf) => async () => {
  const [{ kv }, [other], key] = [await db(), await moreDbs(1), freshName()]
  const reader = readerOf(other)
  return async (n) => {
    await kv.put(key, `${n}`)
    assert.equal(await reader.get(key), `${n}`)
  }
}

export const reads = [
  {
    name: 'a mirror of the large store',
    isLong: true,
    async ours() {
      const kv = (await largeStore.coppice()).json()
      return async () => {
        const mirror = await kv.mirror('big/')
        assert.equal(mirror.size, settings.keys)
        mirror.close()
      }
    },
    peer: scanAndGet,
  },
  {
    name: 'toArray of the large store',
    isLong: true,
    async ours() {
      const kv = (await largeStore.coppice()).json()
      return async () => assert.equal((await kv.range({ prefix: 'big/' }).toArray()).length, settings.keys)
    },
    peer: scanAndGet,
  },
  {
    name: 'children: the 100 folders of the large store',
    async ours() {
      const kv = await largeStore.coppice()
      return async () => assert.equal(await countOf(kv.children({ prefix: 'big/' })), FOLDERS)
    },
    peer: onEtcd('etcd3, one range for each', async () => {
      const client = await largeStore.etcd()
      const firstFrom = async (key) => {
        const range = { key: Buffer.from(key), range_end: Buffer.from('big0'), limit: 1, keys_only: true }
        return (await client.kv.range(range)).kvs[0]?.key.toString()
      }
      return async () => {
        let folders = 0
        // "0" is the character after "/", so that key lies behind the whole folder.
        for (let key = await firstFrom('big/'); key; key = await firstFrom(key.replace(/\/[^/]*$/, '0'))) folders++
        assert.equal(folders, FOLDERS)
      }
    }),
  },
  cache('cache, hits', 1, () => CACHED_KEYS),
  cache('cache, misses', 64, () => settings.keys),
  {
    name: 'cache: write a key that another client has cached',
    ours: writeAndRead((other) => other.cached()),
    peer: onCoppice(
      'the same without a cache',
      writeAndRead((other) => other.kv),
    ),
  },
  {
    name: 'history: 1,000 versions of a key among 20,000 writes',
    async ours() {
      const [{ kv }, prefix] = [await db(), freshName()]
      await together(VERSIONS, (version) => kv.putMany(entriesOfVersion(prefix, version)))
      return async () => assert.equal(await countOf(kv.history(`${prefix}k7`)), VERSIONS)
    },
    peer: onEtcd('etcd3, a watch', async () => {
      const [client, prefix] = [await etcd(), freshName()]
      const { revision } = (await client.put(prefix).value('')).header
      await shared(VERSIONS, 100, (version) =>
        client.kv.txn({ success: entriesOfVersion(prefix, version).map(etcdPutOf) }),
      )
      return async () => {
        const watcher = client.watch().key(`${prefix}k7`).startRevision(revision).watcher()
        let seen = 0
        await new Promise((resolve) => watcher.on('put', () => ++seen === VERSIONS && resolve()))
        await watcher.cancel()
      }
    }),
  },
]
