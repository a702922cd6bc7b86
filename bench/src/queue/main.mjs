// npm run bench -- queue: a job queue on three replicas, beside BullMQ on one redis-server. Completed jobs are removed. For each
// flood, one producer enqueues with 64 callers. It then enqueues 50 jobs a second for the workers of the last flood, and puts
// a key at the same pace. The CPU time is that of the servers and all clients. It needs Linux, and redis-server for BullMQ.
//
//   --systems coppice,bullmq,bullmq-default    bullmq has "appendfsync always", and bullmq-default keeps no log
//   --floods 64:2x25,…  each is BYTES:WORKERSxCONCURRENCY, and may end with :MS for handlers that wait that long
//   --ms 2000           the length of a run
//   --warm-up 60000     the jobs that run before the first flood, because V8 needs that many to optimize the servers
//   --runs 5
//   --release DIR       also measures this built clone
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { now, together } from '../base/calls.mjs'
import { inOrderOf, median } from '../base/stats.ts'
import { namesOf, note, numberOf, optionsOf, runTool, scoped, UsageError } from '../base/tool.ts'
import { installClients } from '../harness/libraries.ts'
import { addFigure, printResults } from '../base/results.mjs'
import { cpuMsOf } from '../base/usage.ts'
import { commandOf, rootsOf } from '../harness/builds.ts'
import { startCoppice } from '../harness/coppice.ts'
import { isInstalled } from '../harness/kit.ts'
import { startClient } from '../harness/processes.ts'
import { startRedis } from '../harness/redis.ts'

const SYSTEMS = ['coppice', 'bullmq', 'bullmq-default']
const PACE_MS = 20
const MIN_JOBS = 100
/** New clients are cold, and their first run is short. */
const WARM_UP_RUNS = 3

await runTool(async (atEnd) => {
  const defaults = {
    systems: SYSTEMS.join(),
    floods: '64:2x25,2000:2x25,200:1x1,200:1x16:20,700:2x25',
    ms: '2000',
    'warm-up': '60000',
    runs: '5',
    release: '',
  }
  const options = optionsOf('See npm run bench -- queue --help.', defaults)
  const [ms, warmUp, runs] = ['ms', 'warm-up', 'runs'].map((name) => numberOf(name, options[name]))
  const floods = options.floods.split(',').map(floodOf)
  const names = [...namesOf('systems', options.systems, SYSTEMS), ...(options.release === '' ? [] : ['release'])]
  const roots = rootsOf(options.release)
  if (names.some((name) => !(name in roots))) {
    if (!isInstalled('redis-server')) throw new UsageError('redis-server must be on the PATH')
    installClients()
  }
  const systems = []
  for (const name of names) systems.push(await start(atEnd, name, roots[name]))
  for (const system of systems)
    await scoped(atEnd, async (atWarmEnd) => (await open(atWarmEnd, system, floodOf('700:2x25'))).flood(warmUp))

  const results = {}
  for (const flood of floods) {
    note(`measuring: ${flood.title}`)
    await scoped(atEnd, async (atFloodEnd) => {
      const sides = await Promise.all(systems.map((system) => open(atFloodEnd, system, flood)))
      const inTurn = async (measure) => {
        for (let run = 0; run < runs; run++)
          for (const side of inOrderOf(run, sides))
            for (const [row, figure] of Object.entries(await measure(side))) addFigure(results, row, side.name, figure)
      }
      for (const side of sides) for (let i = 0; i < WARM_UP_RUNS; i++) await side.floodFor(ms)
      await inTurn(async (side) => ({ [`1,000 jobs of ${flood.title}`]: await side.floodFor(ms) }))
      if (flood === floods.at(-1)) await inTurn((side) => side.pace(Math.ceil(ms / PACE_MS)))
    })
  }
  printResults('time, ms', results, options.output)
})

function floodOf(text) {
  const match = /^(\d+):([1-9]\d*)x([1-9]\d*)(?::(\d+))?$/.exec(text)
  if (match === null) throw new UsageError(`--floods: ${text} is not BYTES:WORKERSxCONCURRENCY, with or without :MS`)
  const [bytes, workers, concurrency, handlerMs] = match.slice(1).map((digits = '0') => Number(digits))
  const what = handlerMs === 0 ? `${bytes.toLocaleString('en-US')} bytes` : `${handlerMs} ms`
  const title = `${what}, ${workers} ${workers === 1 ? 'worker' : 'workers'} of ${concurrency}`
  return { bytes, workers, concurrency, handlerMs, title }
}

/** Starts a system's servers. `root` is the clone of a Coppice. */
async function start(atEnd, name, root) {
  if (root !== undefined) {
    const coppice = await startCoppice(atEnd, { command: commandOf(root) })
    return { name, root, address: coppice.url(), pids: coppice.servers().map(({ pid }) => pid) }
  }
  const { port, pid } = await startRedis(
    atEnd,
    name === 'bullmq' ? ['--appendonly', 'yes', '--appendfsync', 'always'] : [],
  )
  return { name, address: port, pids: [pid] }
}

/** Starts a producer and the workers. */
async function open(atEnd, { name, root, address, pids }, { bytes, workers: count, concurrency, handlerMs }) {
  const clients = Array.from({ length: 1 + count }, () => startClient(atEnd, import.meta.resolve('./workload.mjs')))
  const [producer, ...workers] = clients
  await Promise.all(clients.map(({ ask }) => ask('open', { root, address, bytes })))
  await Promise.all(workers.map(({ ask }) => ask('work', concurrency, handlerMs)))
  atEnd(() => Promise.all(clients.map(({ ask }) => ask('close'))))

  /** Returns how long each job has waited for its start. */
  async function takeWaits(enqueued) {
    const waits = (await together(count, (i) => workers[i].ask('takeWaits'))).flat()
    if (waits.length !== enqueued) throw new Error(`${name} has run ${waits.length} of ${enqueued} jobs`)
    return waits
  }

  /** The time of a job in the latest run, from which the next run takes its size. */
  let jobMs = Infinity
  /** Returns the time of 1,000 jobs. */
  async function flood(total) {
    const began = now()
    await producer.ask('flood', total)
    jobMs = (now() - began) / total
    await takeWaits(total)
    return 1_000 * jobMs
  }

  async function pace(total) {
    const all = [...pids, ...clients.map(({ pid }) => pid)]
    // The servers finish the work that a flood has left.
    await sleep(5 * PACE_MS)
    const beforeJobs = cpuMsOf(all)
    await producer.ask('paceJobs', total, PACE_MS)
    const [jobsMs, waits, beforePuts] = [cpuMsOf(all) - beforeJobs, await takeWaits(total), cpuMsOf(pids)]
    const puts = await producer.ask('pacePuts', total, PACE_MS)
    return {
      '50 jobs a second: CPU time of a job': jobsMs / total,
      '50 jobs a second: enqueue to start, median': median(waits),
      "50 puts a second: the servers' CPU time for a put": (cpuMsOf(pids) - beforePuts) / total,
      '50 puts a second: a put, median': median(puts),
    }
  }

  return { name, flood, floodFor: (ms) => flood(Math.max(MIN_JOBS, Math.ceil(ms / jobMs))), pace }
}
