// A streamed list of the etcd API discovers a lost value after its first pages (V3).
import { execFile, spawnSync } from 'node:child_process'
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.mjs'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { upTo, ValueModel } from '../support/large-values.js'

const KEYS = 160
const ALL = { key: b64('big/'), range_end: b64('big0') }
const model = new ValueModel(100_000)

let cluster: Cluster
let db: Db
let address: string

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, replicaFlags: ['--value-cache', '0'] })
  address = cluster.replicas[0]!.address
  db = await cluster.connect()
  await fetch(`http://${address}/v3/kv/put`, { method: 'POST', body: JSON.stringify({ key: b64('first') }) })
  await model.write(db, upTo(KEYS))
})
afterAll(() => cluster?.stop())

/** Damages a value until the test ends, and returns its key. The newest values have another copy in memory. */
function lose(n: number): string {
  const dir = join(cluster.replicas[0]!.dataDir, 'values')
  const value = model.valueOf(model.current.get(model.keyOf(n))!)
  for (const name of readdirSync(dir)) {
    const at = readFileSync(join(dir, name)).indexOf(value)
    const fd = openSync(join(dir, name), 'r+')
    if (at >= 0) writeSync(fd, '!', at + 99)
    closeSync(fd)
  }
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
