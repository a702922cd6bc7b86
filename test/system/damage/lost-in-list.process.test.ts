// A streamed list of the etcd API discovers a lost value after its first pages (V3).
import { execFile, spawnSync } from 'node:child_process'
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { upTo, ValueModel } from '../support/large-values.ts'

const ONE = { configServers: 1, replicas: 1, wanted: 1, replicaFlags: ['--value-cache', '0'] }
const SLOW = fileURLToPath(new URL('../support/slow-values-replica.mjs', import.meta.url))
const KEYS = 160
const ALL = { key: b64('big/'), range_end: b64('big0') }
const model = new ValueModel(100_000)

let cluster: Cluster
let db: Db
let address: string

beforeAll(async () => {
  cluster = await Cluster.start(ONE)
  address = cluster.replicas[0]!.address
  db = await cluster.connect()
  await fetch(`http://${address}/v3/kv/put`, { method: 'POST', body: JSON.stringify({ key: b64('first') }) })
  await model.write(db, upTo(KEYS))
})
afterAll(() => cluster?.stop())

function damage({ replicas }: Cluster, values: ValueModel, n: number): void {
  const dir = join(replicas[0]!.dataDir, 'values')
  const value = values.valueOf(values.current.get(values.keyOf(n))!)
  for (const name of readdirSync(dir)) {
    const at = readFileSync(join(dir, name)).indexOf(value)
    const fd = openSync(join(dir, name), 'r+')
    if (at >= 0) writeSync(fd, '!', at + 99)
    closeSync(fd)
  }
}

/** Damages a value until the test ends, and returns its key. The newest values have another copy in memory. */
function lose(n: number): string {
  damage(cluster, model, n)
  onTestFinished(() => model.write(db, [n]))
  return model.keyOf(n)
}

test.each([
  ['a gRPC range', grpcClient, 'range', ALL, 50],
  ['a gRPC transaction', grpcClient, 'txn', { success: [{ request_range: ALL }, { request_range: ALL }] }, 55],
  ['a JSON range', jsonClient, 'range', ALL, 60],
] as const)('%s fails with the name of the key', async (_, clientOf, method, request, n) => {
  const etcd = clientOf(address)
  onTestFinished(() => etcd.close())
  const key = lose(n)
  expect((await etcd.call(method, request)).error?.message).toContain(key)
})

test.skipIf(spawnSync('etcdctl', ['version']).status !== 0)('etcdctl names the key, and prints no list', async () => {
  const key = lose(65)
  const args = ['--endpoints', address, '--command-timeout', '60s', 'get', '--prefix', 'big/']
  await expect(promisify(execFile)('etcdctl', args)).rejects.toMatchObject({
    stdout: '',
    stderr: expect.stringContaining(key),
  })
})

test('on a slow disk, the error does not wait until the neighbors of the value have been verified', async () => {
  const slow = await Cluster.start({ ...ONE, scripts: { r1: SLOW } })
  onTestFinished(() => slow.stop())
  const client = await slow.connect()
  const values = new ValueModel(20_000)
  // This disk needs over a minute for the values before the damaged one.
  await values.write(client, upTo(2_000))
  const lost = upTo(12).map((n) => 1_500 + 10 * n)
  for (const n of lost) damage(slow, values, n)
  const reads = lost.map((n) => client.kv.get(values.keyOf(n), { timeout: '40s' }))
  await Promise.all(reads.map((read) => expect(read).rejects.toThrow('no other server could supply')))
})
