#!/usr/bin/env node
// Measures Coppice beside a three-member etcd, with the same gRPC client in the same run.
//
//   node scripts/etcd/bench.mjs [--requests 60000] [--concurrency 192] [--kubernetes]
//
// The output is the throughput, and the CPU time that all server processes spent per request (Linux only).
// --kubernetes also measures the store's CPU time per write of a Kubernetes API server.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { parseArgs } from 'node:util'
import { installKubernetes, startControlPlane } from './control-plane.mjs'
import { startCoppice } from './dev-cluster.mjs'
import { isInstalled, startEtcd } from './servers.mjs'

const KEYS = 1_000
const VALUE = Buffer.alloc(100, 'v')
const KUBERNETES_WRITES = 2_000
/** /proc counts CPU time in ticks of 10 ms. */
const TICK_US = 10_000

const options = {
  requests: { type: 'string', default: '60000' },
  concurrency: { type: 'string', default: '192' },
  kubernetes: { type: 'boolean', default: false },
}
const { values } = parseArgs({ options })
const [requests, concurrency] = [values.requests, values.concurrency].map(Number)
assert.ok(requests >= 1 && concurrency >= 1, '--requests and --concurrency take positive numbers')
assert.ok(isInstalled('etcd'), 'etcd is not installed; Debian has it as etcd-server')

const results = {}
for (const [name, start] of Object.entries({ etcd: () => startEtcd(3), coppice: startCoppice })) {
  const store = await start()
  try {
    results[name] = { ...(await measureGrpc(store)), ...(values.kubernetes ? await measureKubernetes(store) : {}) }
  } finally {
    await store.close()
  }
}
const rows = Object.entries(results.etcd).map(([what, etcd]) => {
  const coppice = results.coppice[what]
  return {
    what,
    'etcd /s': Math.round(etcd.rate),
    'Coppice /s': Math.round(coppice.rate),
    ratio: Number((coppice.rate / etcd.rate).toFixed(2)),
    'etcd CPU µs': Math.round(etcd.cpuUs),
    'Coppice CPU µs': Math.round(coppice.cpuUs),
  }
})
console.table(rows)

/** The client is node:http2 with prepared messages, so that it leaves as much CPU as possible to the servers. */
async function measureGrpc(store) {
  const sessions = store.addresses.map((address) => connect(`http://${address}`))
  const field = (number, bytes) => Buffer.concat([Uint8Array.of((number << 3) | 2, bytes.length), bytes])
  const frame = (...fields) => Buffer.concat([Uint8Array.of(0, 0, 0, 0, Buffer.concat(fields).length), ...fields])
  const keys = Array.from({ length: KEYS }, (_, i) => field(1, Buffer.from(`bench/${i}`)))
  const frames = { Put: keys.map((key) => frame(key, field(2, VALUE))), Range: keys.map((key) => frame(key)) }
  const call = (method) => (i) =>
    new Promise((resolve, reject) => {
      const headers = {
        ':method': 'POST',
        ':path': `/etcdserverpb.KV/${method}`,
        'content-type': 'application/grpc',
        te: 'trailers',
      }
      const stream = sessions[i % sessions.length].request(headers)
      let status
      stream.on('trailers', (trailers) => (status = trailers['grpc-status'])).on('error', reject)
      stream.on('close', () => (status === '0' ? resolve() : reject(new Error(`a ${method} failed`))))
      stream.end(frames[method][i % KEYS]).resume()
    })
  try {
    return {
      puts: await measure(store, call('Put'), requests, concurrency),
      gets: await measure(store, call('Range'), requests, concurrency),
    }
  } finally {
    for (const session of sessions) session.destroy()
  }
}

async function measureKubernetes(store) {
  const { api, close } = await startControlPlane(await installKubernetes(), store)
  const create = async () => {
    const object = { metadata: { generateName: 'bench-' }, data: { text: 'x'.repeat(1_000) } }
    assert.equal((await api.call('POST', '/api/v1/namespaces/default/configmaps', object)).status, 201)
  }
  return { 'Kubernetes writes': await measure(store, create, KUBERNETES_WRITES, 16).finally(close) }
}

/** A quarter as many requests come first, to warm the servers up. */
async function measure(store, request, count, workers) {
  const runAll = async (total) => {
    let next = 0
    const work = async () => {
      while (next < total) await request(next++)
    }
    await Promise.all(Array.from({ length: workers }, work))
  }
  await runAll(count / 4)
  const [begun, cpuBefore] = [performance.now(), cpuUsOf(store.pids())]
  await runAll(count)
  return { rate: (count * 1_000) / (performance.now() - begun), cpuUs: (cpuUsOf(store.pids()) - cpuBefore) / count }
}

function cpuUsOf(pids) {
  const ticksOf = (pid) => {
    const [user, system] = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ').slice(11, 13)
    return Number(user) + Number(system)
  }
  return pids.reduce((sum, pid) => sum + ticksOf(pid), 0) * TICK_US
}
