// The log's time goes on while nobody leads: a key whose ttl is over is gone, though the primary
// was killed, or every process of the cluster, and one whose ttl is not over is there. kill -9 each
// time.
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { pause } from '../../kit/index.mjs'

const TTL_MS = 4_000
/** What clocks may drift, and notes of the time be old. */
const MARGIN = 1.1
let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

/**
 * Puts a key that ends and one that does not, lets `trouble` happen, and looks when the ttl is
 * over.
 */
async function found(trouble: () => Promise<void>): Promise<(string | undefined)[]> {
  await db.kv.put('stays', 'v', { ttl: '1h' })
  await db.kv.put('ends', 'v', { ttl: TTL_MS })
  const answered = performance.now()
  await trouble()
  await pause(Math.max(0, answered + TTL_MS * MARGIN - performance.now()))
  // Whatever is due ends before a write is taken, and this client's reads are no older than its
  // writes.
  await db.kv.put('next', 'v')
  return [await db.kv.get('ends'), await db.kv.get('stays')]
}

test('a ttl ends on time although the primary is killed', async () => {
  const dead = await cluster.primary()
  expect(await found(() => dead.kill())).toEqual([undefined, 'v'])
  await dead.start()
  await cluster.whole()
})

test('an outage of all servers counts against a ttl', async () => {
  const outage = async (): Promise<void> => {
    await Promise.all(cluster.processes.map((process) => process.kill()))
    await pause(TTL_MS)
    await Promise.all(cluster.processes.map((process) => process.start()))
  }
  expect(await found(outage)).toEqual([undefined, 'v'])
})
