// A client process of a benchmark. The process connects, loads its share of the keys, and runs its share of the
// workload when the parent starts it.
import { setTimeout as sleep } from 'node:timers/promises'
import { exitCodeOf, messageOf } from '@coppice/server/internal/base'
import { closedLoop } from './closed-loop.ts'
import { Dataset } from './dataset.ts'
import { load } from './load.ts'
import { openLoop } from './open-loop.ts'
import { KINDS, type KindIndex } from './mixes.ts'
import { perform, type Bench } from './perform.ts'
import { Random } from './random.ts'
import { Recorder } from './recorder.ts'
import { shareOf } from './spec.ts'
import type { ClientSpec, FromClient, ToClient } from './spec.ts'
import type { OpenStore, Store } from './store.ts'
import { Workload } from './workload.ts'

const SECOND_MS = 1_000

process.once('disconnect', () => process.exit(0))
process.on('message', (message: ToClient) => {
  const work = message.kind === 'prepare' ? prepare(message.spec) : run()
  work.catch((error: unknown) => {
    send({ kind: 'failed', message: messageOf(error), exitCode: exitCodeOf(error) })
  })
})

let spec: ClientSpec
let stores: readonly Store[]

async function prepare(given: ClientSpec): Promise<void> {
  spec = given
  const { store, clerks, keys, valueBytes, client, clients } = spec
  const dataset = new Dataset(spec)
  const { openStore } = (await import(store.module)) as { openStore: OpenStore<unknown> }
  const open = (_: unknown, i: number): Promise<Store> => openStore(store.options, dataset, client * clerks + i)
  stores = await Promise.all(Array.from({ length: clerks }, open))
  // Try each kind of operation once, so that a store that rejects the workload reports why. Later failures are only
  // counted.
  for (const [i, kind] of KINDS.entries())
    if (spec.mix.shares[kind] !== undefined) await perform(stores[0]!, i as KindIndex, 0)
  const begun = performance.now()
  const loaded = spec.load ? await load(stores, { keys, valueBytes, client, clients }) : 0
  send({ kind: 'ready', loaded, loadMs: performance.now() - begun })
}

async function run(): Promise<void> {
  const { arrival, warmupMs, measureMs, clients, client, seed } = spec
  const from = performance.now() + warmupMs
  const recorder = new Recorder({ from, until: from + measureMs })
  const bench: Bench = { workload: new Workload(spec), recorder, stores, now: () => performance.now() }
  const windowEnded = reportProgress(recorder)
  if (arrival.kind === 'closed') await closedLoop(bench, shareOf(arrival.callers, clients, client))
  else {
    await openLoop(bench, {
      rate: arrival.rate / clients,
      poisson: arrival.poisson ? new Random(seed + clients + client) : undefined,
      maxOutstanding: shareOf(arrival.maxOutstanding, clients, client),
      after: (ms, then) => setTimeout(then, ms),
    })
  }
  await windowEnded
  send({ kind: 'result', data: recorder.data() })
  await Promise.all(stores.map((store) => store.close()))
  send({ kind: 'closed' })
}

// Reports the start and end of the measurement window, and the progress in between.
async function reportProgress(recorder: Recorder): Promise<void> {
  const { from, until } = recorder.window
  await untilTime(from)
  send({ kind: 'begun' })
  const cpu = process.cpuUsage()
  const timer = setInterval(() => send({ kind: 'progress', operations: recorder.operations }), SECOND_MS)
  await untilTime(until)
  clearInterval(timer)
  const { user, system } = process.cpuUsage(cpu)
  send({ kind: 'ended', cpuMs: (user + system) / 1_000 })
}

function untilTime(time: number): Promise<void> {
  return sleep(Math.max(0, time - performance.now()))
}

function send(message: FromClient): void {
  if (process.connected) process.send!(message)
}
