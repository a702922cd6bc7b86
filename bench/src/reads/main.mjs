// npm run bench -- reads: what Kubernetes reads from a large store over gRPC, beside three members of etcd. The page
// cache is warm, values are random, and the times include the client's work.
//
//   --keys 100000   a multiple of 1000. A tenth of them is overwritten, so that there is a past to read.
//   --bytes 2000    the size of a value
//   --release DIR   also measures the servers of this built clone
//   --settle 15     the seconds between the writes and the reads, in which the servers finish their background work
//   --runs 3        after one run to warm up. Short rows get up to four times as many.
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { note, numberOf, optionsOf, runTool, UsageError } from '../base/tool.ts'
import { millisOf } from '../base/calls.mjs'
import { GrpcClient } from '../base/grpc.mjs'
import { measureRow, printResults } from '../base/results.mjs'
import { commandOf, rootsOf } from '../harness/builds.ts'
import { startCoppice } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { DELETE_ROW, loadsOf, PodStore } from './pod-store.mjs'

/** A row that takes less than this on all systems together gets several times the runs. */
const MIN_RUN_MS = 1_500
const MAX_REPEATS = 4

await runTool(async (atEnd) => {
  const defaults = { keys: '100000', bytes: '2000', release: '', settle: '15', runs: '3' }
  const options = optionsOf('See npm run bench -- reads --help.', defaults)
  const [keys, bytes, settle, runs] = ['keys', 'bytes', 'settle', 'runs'].map((name) => numberOf(name, options[name]))
  if (keys % 1_000 !== 0) throw new UsageError(`--keys: ${keys} is not a multiple of 1000`)
  const stores = {}
  const fill = async (name, cluster) => {
    const clients = cluster.addresses.map((address) => new GrpcClient(address))
    atEnd(() => clients.forEach((client) => client.close()))
    note(`${name}: writing ${keys} keys`)
    stores[name] = new PodStore(clients, keys)
    await stores[name].fill(bytes)
  }
  await fill('etcd', await startEtcd(atEnd))
  for (const [name, root] of Object.entries(rootsOf(options.release)))
    await fill(name, await startCoppice(atEnd, { command: commandOf(root) }))
  await sleep(1_000 * settle)
  const results = {}
  for (const [row, load] of Object.entries(loadsOf(keys))) {
    if (row === DELETE_ROW) for (const store of Object.values(stores)) await store.warmUpDeletes()
    const measure = (store) => millisOf(() => load(store))
    const warmUpMs = await millisOf(() => measureRow({}, `${row} (warm-up)`, stores, 1, measure))
    const repeats = Math.min(MAX_REPEATS, Math.ceil(MIN_RUN_MS / warmUpMs))
    await measureRow(results, row, stores, runs * repeats, measure)
  }
  printResults('time, ms', results, options.output)
})
