// Locks, semaphores and sessions. The work under a lock is empty.
import { db, etcd, freshName, ioredis, load } from '../context.mjs'
import { doNothing, listOf } from './data.mjs'
import { onEtcd, onRedis } from './peers.mjs'

const WAIT = { acquireTimeout: 60_000 }

async function acquireAndRelease(lock) {
  await lock.acquire()
  await lock.release()
}

const withLock = (name, callers, names) => ({
  name,
  callers,
  async ours() {
    const [client, prefix] = [await db(), freshName()]
    return (_, caller) => client.withLock(prefix + (caller % names), doNothing)
  },
  peer: onRedis('redis-semaphore', async () => {
    const [{ Mutex }, redis, prefix] = [await load('redis-semaphore'), await ioredis(), freshName()]
    return (_, caller) => acquireAndRelease(new Mutex(redis, prefix + (caller % names), WAIT))
  }),
})

const semaphore = (limit, callers) => ({
  name: `a semaphore of ${limit}, ${callers} callers`,
  callers,
  async ours() {
    const permits = (await db()).semaphore(freshName(), { limit })
    return () => permits.withPermit(doNothing)
  },
  peer: onRedis('redis-semaphore', async () => {
    const [{ Semaphore }, redis, name] = [await load('redis-semaphore'), await ioredis(), freshName()]
    return () => acquireAndRelease(new Semaphore(redis, name, limit, WAIT))
  }),
})

const etcdLease = onEtcd('etcd3', async () => {
  const [client, prefix] = [await etcd(), freshName()]
  return async (n) => {
    const lease = client.lease(10)
    await lease.put(prefix + n).value('up')
    await lease.revoke()
  }
})

export const locks = [
  withLock('withLock, alone', 1, 1),
  withLock('withLock, 64 names', 64, 64),
  withLock('withLock, 50 callers on one name', 50, 1),
  {
    name: 'withLocks of 8, alone',
    async ours() {
      const [client, names] = [await db(), listOf(8, freshName)]
      return () => client.withLocks(names, doNothing)
    },
    peer: onRedis('Redlock', async () => {
      const redlock = new (await load('redlock')).default([await ioredis()])
      const names = listOf(8, freshName)
      return async () => (await redlock.lock(names, 10_000)).unlock()
    }),
  },
  semaphore(10, 50),
  semaphore(1_000, 500),
  {
    name: 'session, put, close',
    callers: 16,
    async ours() {
      const [client, prefix] = [await db(), freshName()]
      return async (n) => {
        const session = await client.session()
        await client.kv.put(prefix + n, 'up', { session })
        await session.close()
      }
    },
    peer: etcdLease,
  },
  {
    name: 'register and close',
    callers: 16,
    async ours() {
      const [{ kv }, prefix] = [await db(), freshName()]
      return async (n) => (await kv.register(prefix + n, 'up')).close()
    },
    peer: etcdLease,
  },
]
