// Which values lists read from the value files, and locks whose queue is too long for one query.
import { afterAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'

const cluster = await Cluster.start({
  configServers: 1,
  replicas: 1,
  wanted: 1,
  replicaFlags: ['--value-cache', '1MiB'],
})
const { address } = cluster.replicas[0]!
const client = grpcClient(address)
afterAll(() => (client.close(), cluster.stop()))

const below = (name: string) => ({ key: b64(`${name}/`), range_end: b64(`${name}0`) })
const written = new Map<string, string>()

async function put(keys: string[], size = 2_000): Promise<void> {
  for (const key of keys) written.set(key, `${key} ${written.has(key)}`.padEnd(size))
  const success = keys.map((key) => ({ request_put: { key: b64(key), value: b64(written.get(key)!) } }))
  expect(await client.call('txn', { success })).toMatchObject({ succeeded: true })
}

async function list(name: string): Promise<void> {
  const { kvs } = (await client.call('range', below(name))) as { kvs: Record<'key' | 'value', string>[] }
  const expected = [...written].filter(([key]) => key.startsWith(`${name}/`)).sort()
  expect(kvs.map(({ key, value }) => [atob(key), atob(value)])).toEqual(expected)
}

/** Returns the number of values that `work` has not found in memory. */
async function missesOf(work: () => Promise<unknown>): Promise<number> {
  const misses = async (): Promise<number> => {
    const stats = (await (await fetch(`http://${address}/stats`)).json()) as {
      replica: { values: { cacheMisses: number } }
    }
    return stats.replica.values.cacheMisses
  }
  const before = await misses()
  await work()
  return (await misses()) - before
}

const namespace = (n: number) => Array.from({ length: 100 }, (_, i) => `pods/${n}/${100 + i}`)
for (let n = 10; n < 50; n++) await put(namespace(n))

test('lists of everything displace no value that gets use', async () => {
  // An etcd get that has to wait for the disk is executed twice, and would count as two misses.
  const db = await cluster.connect({ silence: '1m' })
  const get = () => Promise.all(namespace(30).map((key) => db.kv.get(key)))
  await expect.poll(() => missesOf(() => list('pods/30'))).toBeGreaterThan(0)
  expect(await missesOf(get)).toBe(100)
  for (let i = 0; i < 3; i++) await list('pods')
  expect(await missesOf(get)).toBe(0)
})

test('a list that is repeated reads only the values that have changed', async () => {
  for (let i = 0; i < 2; i++) expect(await missesOf(() => list('pods/25'))).toBe(100)
  expect(await missesOf(() => list('pods/25'))).toBe(0)
  await put(['pods/25/150', 'pods/25/1555', 'pods/25/199'], 3_000)
  await client.call('deleteRange', { key: b64('pods/25/120') })
  written.delete('pods/25/120')
  expect(await missesOf(() => list('pods/25'))).toBeLessThanOrEqual(3)
})

test('a lock waits for its predecessors although one query cannot visit them all', async () => {
  for (let at = 0; at < 9_000; at += 1_500)
    await put(
      Array.from({ length: 1_500 }, (_, i) => `queue/ahead${at + i}`),
      0,
    )
  const locked = client.call('lock', { name: b64('queue') })
  await expect
    .poll(async () => (await client.call('range', { ...below('queue'), count_only: true })).count)
    .toBe('9001')
  const { header } = await client.call('deleteRange', { key: b64('queue/ahead'), range_end: b64('queue/aheae') })
  expect((await locked).header.revision).toBe(header.revision)
})
