// Writes with the packages of whichever release it is copied next to, until it is killed. Each kind of write counts from 1,
// and prints `KIND N` when its Nth write has been acknowledged. Arguments: CONFIG_SERVER REPLICA MACHINE_URL KIND…
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const [config, replica, machineUrl, ...kinds] = process.argv.slice(2)
const db = await connect([config], { timeout: '120s' })
const shop =
  kinds.includes('machine') &&
  (await connect([config], { group: 'shop', timeout: '120s' })).machine((await import(machineUrl)).shop)
const session = await db.session({ ttl: '1h' })

const WRITES = {
  keys: (n) => db.kv.put(`keys/${n}`, String(n), { ttl: '1h' }),
  condition: (n) => db.kv.condPut('condition', n === 1 ? undefined : String(n - 1), String(n)),
  large: (n) => db.kv.put('large', String(n).padEnd(50_000)),
  transaction: (n) => db.kv.txn().put('pair/a', String(n)).put('pair/b', String(n)).commit(),
  session: (n) => db.kv.put('session', String(n), { session }),
  idempotent: (n) => db.kv.put('idempotent', String(n), { idempotencyKey: `write-${n}`, idempotencyTtl: '1h' }),
  async lock(n) {
    const lock = await db.lock('lock', { ttl: '5s' })
    await lock.kv.put('lock', String(n))
    await lock.release()
  },
  increment: () => db.kv.increment('increment'),
  merge: () => db.kv.merge([{ key: 'merge', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }]),
  async etcd(n) {
    const body = JSON.stringify({ key: btoa('etcd'), value: btoa(String(n)) })
    const response = await fetch(`http://${replica}/v3/kv/put`, { method: 'POST', body })
    if (!response.ok) throw new Error(await response.text())
  },
  machine: () => shop.sell(),
  job: (n) => db.queue('jobs').enqueue(n),
  async step() {
    await db.kv.txn().increment('step', 1).commit()
    await db.kv.expire('step', '1h')
  },
}

if (kinds.includes('job')) db.queue('jobs').work((job) => job.complete(db.kv.txn().increment('completed', 1)))

async function repeat(kind) {
  for (let n = 1; ; n++) {
    await WRITES[kind](n)
    writeSync(1, `${kind} ${n}\n`)
    // The pause leaves CPU time for the slowest kind.
    await sleep(50)
  }
}

await Promise.all(kinds.map(repeat))
