// The values and the large store that the rows share.
import { db, etcd, largeRedis, lazy, settings } from '../context.mjs'

export const HOUR_MS = 3_600_000
export const FOLDERS = 100

export const listOf = (length, item) => Array.from({ length }, (_, i) => item(i))
export const doNothing = async () => {}

export const userOf = (id) => ({
  id,
  name: `User ${id}`,
  email: `user${id}@example.com`,
  roles: ['reader', 'writer'],
  visits: id % 97,
  active: true,
})

/** 110 bytes of JSON. */
export const SMALL = userOf(1)
/** 100 KB of JSON. */
export const LARGE = { visits: 0, users: listOf(900, userOf) }

export async function countOf(items) {
  let count = 0
  for await (const _ of items) count++
  return count
}

/** The keys of the large store lie in 100 folders below `big/`. */
export const largeKeyOf = (n) => `big/f${FOLDERS + (n % FOLDERS)}/k${n}`

/** Calls `write` with the entries of the large store, 1,000 at a time. */
export async function writeLargeStore(write) {
  for (let first = 0; first < settings.keys; first += 1_000)
    await write(listOf(1_000, (i) => ({ key: largeKeyOf(first + i), value: JSON.stringify(userOf(first + i)) })))
}

/** Each function returns a client of a store with `--keys` keys. The key `big` shows that an earlier group has filled it. */
export const largeStore = {
  coppice: lazy(async () => {
    const { kv } = await db()
    if (await kv.has('big')) return kv
    await writeLargeStore((entries) => kv.putMany(entries))
    await kv.put('big', '')
    return kv
  }),
  redis: lazy(async () => {
    const redis = await largeRedis()
    if ((await redis.dbsize()) === 0)
      await writeLargeStore((entries) => redis.mset(entries.flatMap(({ key, value }) => [key, value])))
    return redis
  }),
  etcd: lazy(async () => {
    const client = await etcd()
    if (await client.get('big').exists()) return client
    await writeLargeStore((entries) => client.kv.txn({ success: entries.map(etcdPutOf) }))
    await client.put('big').value('')
    return client
  }),
}

export const etcdPutOf = ({ key, value }) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } })
