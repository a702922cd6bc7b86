// A replica in a container stays below its memory limit: when its memory is full and the data is deleted, and under the
// heaviest form of every request.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { CoppiceError } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import * as etcd from '@coppice/vkv/etcd'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { isSoak, pause, until } from '../../kit/index.mjs'
import { heaviestRequests } from '../../vkv/support/heaviest-requests.ts'
import { bytes } from '../../vkv/support/machine-help.ts'

const MiB = 1024 * 1024
const LEASE = 1n

/** Returns 0 for a process that is ending or has ended. */
function anonymousBytesOf(pid: number | undefined): number {
  try {
    return 1024 * Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) return 0
    throw error
  }
}

async function startCapped(limitBytes: number) {
  const script = fileURLToPath(new URL('../support/capped-replica.mjs', import.meta.url))
  const cluster = await Cluster.start({
    configServers: 1,
    replicas: 1,
    wanted: 1,
    scripts: { r1: script },
  })
  onTestFinished(() => cluster.stop())
  writeFileSync(join(cluster.dir, 'memory.max'), String(limitBytes))
  const replica = cluster.byId('r1')
  const memory = { used: 0, peak: 0 }
  const timer = setInterval(() => {
    memory.used = anonymousBytesOf(replica.pid)
    memory.peak = Math.max(memory.peak, memory.used)
  }, 10)
  onTestFinished(() => clearInterval(timer))
  await until('the replica to see its limit', async () => {
    const status = await cluster.admin.status(replica.address, 'replica')
    return status.memory?.limitBytes === limitBytes
  })
  const db = await cluster.connect()
  const enable = () => submit(db, { kind: etcd.OP_ETCD_ENABLE })
  await until('the switch to a version with the etcd operations', () =>
    enable().then(
      () => true,
      () => false,
    ),
  )
  return { cluster, replica, memory, db }
}

async function submit(db: Db, request: etcd.EtcdRequest): Promise<void> {
  expect(etcd.decodeEtcdReply(await db.clerk.submit(etcd.encodeEtcdRequest(request))).status).toBe(etcd.EtcdStatus.OK)
}

const writing = (...success: etcd.RequestOp[]): etcd.EtcdRequest => ({
  kind: etcd.OP_ETCD_TXN,
  floor: 0,
  txn: { compare: [], success, failure: [] },
})

const DELETES = {
  'a range delete': (db: Db) => db.kv.deleteRange({ prefix: 'k/' }),
  "etcd's range delete": (db: Db) =>
    submit(db, writing({ requestDeleteRange: { key: bytes('k/'), rangeEnd: bytes('k0'), prevKv: false } })),
  'the end of a lease': (db: Db) => submit(db, { kind: etcd.OP_ETCD_REVOKE, id: LEASE }),
}
/** Larger values are in files, and do not fill the memory. */
const VALUE_BYTES = 500

// Only Linux reports the memory of a cgroup.
if (process.platform === 'linux')
  describe('a replica in a container', () => {
    test.each(Object.keys(DELETES) as (keyof typeof DELETES)[])(
      'stays below its limit when %s removes values that fill its memory',
      async (how) => {
        const limitBytes = 384 * MiB
        const { replica, memory, db } = await startCapped(limitBytes)
        await submit(db, { kind: etcd.OP_ETCD_GRANT, id: LEASE, ttlSeconds: 3_600 })
        const put = { value: new Uint8Array(VALUE_BYTES).fill(1), lease: LEASE, prevKv: false }
        let count = 0
        const putMore = () => {
          const key = (): Uint8Array => bytes(`k/${count++}`)
          const step = () => ({ requestPut: { ...put, key: key(), ignoreValue: false, ignoreLease: false } })
          return submit(db, writing(...Array.from({ length: 100 }, step)))
        }
        const fill = async (): Promise<void> => {
          for (;;) {
            await putMore()
            if (memory.used > (3 / 4) * limitBytes) await pause(20)
          }
        }
        expect(await fill().catch((error: CoppiceError) => error.code)).toBe('NO_SPACE')
        const before = memory.peak
        await DELETES[how](db)
        expect(await db.kv.count({ prefix: 'k/' })).toBe(0)
        const write = () => until('a write', () => db.kv.put('a', 'b'))
        await write()
        // A restart replays the delete.
        await replica.kill()
        await replica.start()
        await write()
        console.log(`${(count * VALUE_BYTES) >> 20} MiB of values; peak ${before >> 20}, then ${memory.peak >> 20} MiB`)
        expect(before).toBeGreaterThan(limitBytes / 2)
        expect(memory.peak).toBeLessThan(limitBytes)
      },
      240_000,
    )

    test('answers the heaviest form of every request below its limit', async () => {
      const limitBytes = (isSoak ? 2_048 : 768) * MiB
      const { cluster, replica, memory, db } = await startCapped(limitBytes)
      let longest = { ms: 0, title: '' }
      const batches = heaviestRequests()
      for (let next = batches.next(); next.done !== true;) {
        const { title, of, requests } = next.value
        const options = { timeoutMs: 120_000 }
        const send = (request: Uint8Array) =>
          of === 'queries' ? db.clerk.read(request, options) : db.clerk.submit(request, options)
        const replies = Promise.all(requests.map(send))
        let isAnswered = false
        void replies.finally(() => (isAnswered = true)).catch(() => undefined)
        while (!isAnswered) {
          const begun = performance.now()
          await (await fetch(`http://${replica.address}/livez`)).text()
          if (performance.now() - begun > longest.ms) longest = { ms: performance.now() - begun, title }
          await pause(5)
        }
        next = batches.next(await replies)
      }
      console.log(`peak ${memory.peak >> 20} MiB; slowest health check ${longest.ms.toFixed(0)} ms (${longest.title})`)
      expect(memory.peak).toBeLessThan(limitBytes)
      await cluster.whole()
    }, 600_000)
  })
