// Measures Coppice beside a three-member etcd, with the same gRPC client in the same run.
//
//   npm run bench -- etcd [--seconds 4] [--callers 192,24] [--kubernetes | --tls]
//
// The output is the throughput, and the CPU time that all server processes spent per request (Linux only).
// --kubernetes also measures the store's CPU time per write of a Kubernetes API server. --tls compares a secured
// cluster, whose clients have a certificate, with an etcd that has TLS for its clients only.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { installKubernetes, startControlPlane } from '../../../test/oracles/etcd/control-plane.mjs'
import { together } from '../base/calls.mjs'
import { runTool, scoped } from '../base/tool.ts'
import { SERVER_ENV, startCoppice, startServers } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { isInstalled } from '../harness/kit.ts'
import { loadClient } from './load-client.mjs'

const KEYS = 1_000
const VALUE = Buffer.alloc(100, 'v')
const KUBERNETES_WRITERS = 16
/**
 * Node optimizes a function after thousands of calls, and most of the write path runs only once for each batch. The
 * warm-up is therefore a number of requests, sent by few callers so that the batches are small. The puts come first.
 */
const WARM_UP_REQUESTS = { Put: 120_000, Range: 20_000, Txn: 10_000, Kubernetes: 12_000 }
const WARM_UP_CALLERS = 24
/** etcd is compiled ahead of time, so it gets only a share of the warm-up. */
const WARM_UP_SHARES = { etcd: 0.1, coppice: 1 }
/** /proc counts CPU time in ticks of 10 ms. */
const TICK_US = 10_000

const options = {
  seconds: { type: 'string', default: '4' },
  callers: { type: 'string', default: '192,24' },
  kubernetes: { type: 'boolean', default: false },
  tls: { type: 'boolean', default: false },
}
const { values } = parseArgs({ options })
const seconds = Number(values.seconds)
const callerCounts = values.callers.split(',').map(Number)
assert.ok(seconds > 0 && callerCounts.every((count) => count >= 1), '--seconds and --callers take positive numbers')
assert.ok(!(values.tls && values.kubernetes), '--tls and --kubernetes cannot be combined')
assert.ok(isInstalled('etcd'), 'etcd is not installed; Debian has it as etcd-server')
const kubernetes = values.kubernetes ? await installKubernetes() : ''
assert.ok(kubernetes !== undefined, 'Kubernetes is not installed, and there is no micromamba to install it')

const { tls } = values
// Linux divides CPU time between sessions, which would distort the comparison. So the servers share that of the client.
const STORES = {
  etcd: (atEnd) => startEtcd(atEnd, { tls, detached: false }),
  async coppice(atEnd) {
    if (tls) return startCoppice(atEnd, { tls })
    Object.assign(process.env, SERVER_ENV)
    const cluster = await startServers(atEnd, { replicas: 3 })
    const addresses = cluster.replicas.map(({ address }) => address)
    return { addresses, pids: () => cluster.processes.map(({ pid }) => pid) }
  },
}

await runTool(async (atEnd) => {
  const results = {}
  for (const [name, start] of Object.entries(STORES))
    await scoped(atEnd, async (atStoreEnd) => {
      const store = await start(atStoreEnd)
      results[name] = await measureGrpc(store, WARM_UP_SHARES[name])
      if (values.kubernetes) results[name].push(await measureKubernetes(store, WARM_UP_SHARES[name]))
    })
  const rows = results.etcd.map((etcd, i) => {
    const coppice = results.coppice[i]
    return {
      workload: etcd.workload,
      callers: etcd.callers,
      'etcd /s': Math.round(etcd.rate),
      'Coppice /s': Math.round(coppice.rate),
      ratio: Number((coppice.rate / etcd.rate).toFixed(2)),
      'etcd CPU µs': Math.round(etcd.cpuUs),
      'Coppice CPU µs': Math.round(coppice.cpuUs),
    }
  })
  console.table(rows)
})

/** The callers are spread evenly over the three servers. */
async function measureGrpc(store, warmUpShare) {
  const varint = (n) => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >> 7)])
  const field = (number, ...parts) => {
    const bytes = Buffer.concat(parts)
    return Buffer.concat([Uint8Array.of((number << 3) | 2, ...varint(bytes.length)), bytes])
  }
  const frame = (...fields) => {
    const bytes = Buffer.concat([Buffer.alloc(5), ...fields])
    bytes.writeUInt32BE(bytes.length - 5, 1)
    return bytes
  }
  const names = Array.from({ length: KEYS }, (_, i) => Buffer.from(`bench/${i}`))
  const put = (name) => [field(1, name), field(2, VALUE)]
  // Kubernetes' update: if the key's mod revision passes a comparison (here, above 0), put it, or else read it.
  const update = (name) => [
    field(1, Uint8Array.of(8, 1, 16, 2), field(3, name), Uint8Array.of(48, 0)),
    field(2, field(2, ...put(name))),
    field(3, field(1, field(1, name))),
  ]
  const { certFile, keyFile } = store.certificate ?? {}
  const identity = certFile && { cert: readFileSync(certFile), key: readFileSync(keyFile) }
  const options = tls ? { ...identity, rejectUnauthorized: false } : undefined
  const measured = []
  for (const [method, make] of Object.entries({ Put: put, Range: (name) => [field(1, name)], Txn: update })) {
    const bodies = names.map((name) => frame(...make(name)))
    const path = `/etcdserverpb.KV/${method}`
    const clients = await Promise.all(store.addresses.map((each) => loadClient(each, path, options)))
    const call = async (caller, i) => {
      const response = await clients[caller % clients.length].call(bodies[i % KEYS])
      assert.equal(response.includes(VALUE), method === 'Range', 'only a get returns the value')
    }
    try {
      // A secured replica allows many concurrent calls only once it has verified the client.
      for (const caller of clients.keys()) await call(caller, 0)
      await warmUp(call, WARM_UP_CALLERS, warmUpShare * WARM_UP_REQUESTS[method])
      for (const callers of callerCounts) measured.push(await measure(method, store, call, callers, seconds))
    } finally {
      for (const client of clients) client.close()
    }
  }
  return measured
}

async function measureKubernetes(store, warmUpShare) {
  const { api, close } = await startControlPlane(kubernetes, store)
  const create = async () => {
    const object = { metadata: { generateName: 'bench-' }, data: { text: 'x'.repeat(1_000) } }
    assert.equal((await api.call('POST', '/api/v1/namespaces/default/configmaps', object)).status, 201)
  }
  try {
    await warmUp(create, KUBERNETES_WRITERS, warmUpShare * WARM_UP_REQUESTS.Kubernetes)
    return await measure('Kubernetes write', store, create, KUBERNETES_WRITERS, 2 * seconds)
  } finally {
    await close()
  }
}

async function warmUp(request, callers, requests) {
  let count = 0
  await together(callers, async (caller) => {
    while (count < requests) await request(caller, count++)
  })
}

/** An equally long run comes first, to warm the servers up. */
async function measure(workload, store, request, callers, duration) {
  const runAll = async () => {
    const end = performance.now() + duration * 1_000
    let count = 0
    await together(callers, async (caller) => {
      while (performance.now() < end) await request(caller, count++)
    })
    return count
  }
  await runAll()
  const [begun, cpuBefore] = [performance.now(), cpuUsOf(store.pids())]
  const count = await runAll()
  const rate = (count * 1_000) / (performance.now() - begun)
  return { workload, callers, rate, cpuUs: (cpuUsOf(store.pids()) - cpuBefore) / count }
}

function cpuUsOf(pids) {
  const ticksOf = (pid) => {
    const [user, system] = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ').slice(11, 13)
    return Number(user) + Number(system)
  }
  return pids.reduce((sum, pid) => sum + ticksOf(pid), 0) * TICK_US
}
