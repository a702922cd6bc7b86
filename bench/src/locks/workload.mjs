// One holder of a lock that protects a counter. All three systems do the same, each with its own store.
import { setTimeout as sleep } from 'node:timers/promises'
import { requireClient } from '../harness/libraries.ts'
import { connect } from '../harness/sdk.ts'

const COUNTER = 'counter'
const LOCK = 'lock/counter'
/** The time between the last check of the lock and the write, during which a holder may be stopped. */
const COMPUTE_MS = 200

/** The pause between two attempts, for clients that do not wait for a lock automatically. */
const pause = () => sleep(50)

/** Runs a function under the lock. */
let under

export async function open(system, servers, ttl) {
  under = await { redlock, etcd3, coppice }[system](servers, ttl)
}

/**
 * Takes the lock, reads the counter, checks with the client that it still holds the lock, computes for a while, and
 * writes the counter plus one. Resolves with the outcome.
 */
export async function increment() {
  let outcome
  try {
    await under(async ({ read, isLost, write }) => {
      const before = Number((await read()) ?? '0')
      if (isLost()) return void (outcome = { ended: 'saw that the lock was lost' })
      process.send('computing')
      const until = performance.now() + COMPUTE_MS
      while (performance.now() < until);
      await write(String(before + 1))
      outcome = { ended: 'wrote', value: before + 1 }
    })
  } catch (error) {
    // A failure after the write, such as the release of a lost lock, does not change the write's outcome.
    outcome ??= { ended: 'refused', code: error.code ?? error.name }
  }
  return outcome
}

/** Redlock over its Redis servers, with the counter in the first of them. */
function redlock(ports, ttl) {
  const [{ Redis }, { default: Redlock }] = ['ioredis', 'redlock'].map(requireClient)
  const clients = ports.map((port) => new Redis(port, '127.0.0.1'))
  // Disable Redlock's retries, because it would also retry the release of a lost lock.
  const locks = new Redlock(clients, { retryCount: 0 })
  locks.on('error', () => undefined)
  return async (work) => {
    for (let entered = false; ; await pause()) {
      try {
        return await locks.using([LOCK], ttl, { automaticExtensionThreshold: ttl / 2 }, (signal) => {
          entered = true
          return work({
            read: () => clients[0].get(COUNTER),
            isLost: () => signal.aborted,
            write: (value) => clients[0].set(COUNTER, value),
          })
        })
      } catch (error) {
        if (entered || error.name !== 'ExecutionError') throw error
      }
    }
  }
}

/** The lock of etcd3, held by its lease, with the counter in etcd. */
function etcd3(hosts, ttl) {
  const client = new (requireClient('etcd3').Etcd3)({ hosts })
  return async (work) => {
    const lock = client.lock(LOCK).ttl(Math.ceil(ttl / 1_000))
    let lost = false
    for (;;) {
      try {
        await lock.acquire()
        break
      } catch (error) {
        if (error.constructor.name !== 'EtcdLockFailedError') throw error
        await pause()
      }
    }
    lock.on?.('lost', () => (lost = true))
    try {
      await work({
        read: () => client.get(COUNTER).string(),
        isLost: () => lost,
        write: (value) => client.put(COUNTER).value(value),
      })
    } finally {
      await lock.release().catch(() => undefined)
    }
  }
}

/** A Coppice lock, with the counter in Coppice and written through the lock. */
async function coppice(url, ttl) {
  const db = await connect(url)
  return (work) =>
    db.withLock(LOCK, { ttl, timeout: '60s' }, (lock) =>
      work({
        read: () => db.kv.get(COUNTER),
        isLost: () => lock.signal.aborted,
        write: (value) => lock.kv.put(COUNTER, value),
      }),
    )
}
