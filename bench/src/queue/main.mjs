// npm run bench -- queue: a job queue on three replicas, beside BullMQ on one redis-server. Handlers are empty, and
// completed jobs are removed. One producer with 64 callers floods the queue, and then enqueues 50 jobs a second. A lone
// put is measured at the same pace. The CPU time is that of all processes. It needs Linux, and redis-server for BullMQ.
//
//   --systems coppice,bullmq,bullmq-default    bullmq has "appendfsync always", and bullmq-default keeps no log
//   --workers 1,4       the numbers of worker processes
//   --concurrency 16    the jobs that each of them runs at a time
//   --jobs 10000        after half as many to warm up
//   --paced 200         the jobs at 50 a second
//   --bytes 64          the size of a job's text
//   --runs 3
//   --release DIR       is ignored, because the last release has no queue
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { now, together } from '../base/calls.mjs'
import { inOrderOf, median } from '../base/stats.ts'
import { namesOf, note, numberOf, numbersOf, optionsOf, runTool, scoped, UsageError } from '../base/tool.ts'
import { installClients } from '../harness/libraries.ts'
import { addFigure, printResults } from '../base/results.mjs'
import { cpuMsOf } from '../base/usage.ts'
import { startCoppice } from '../harness/coppice.ts'
import { isInstalled } from '../harness/kit.ts'
import { startClient } from '../harness/processes.ts'
import { startRedis } from '../harness/redis.ts'
import { openQueue } from './workload.mjs'

const SYSTEMS = ['coppice', 'bullmq', 'bullmq-default']
const CALLERS = 64
const PACE_MS = 20

await runTool(async (atEnd) => {
  const defaults = {
    systems: SYSTEMS.join(),
    workers: '1,4',
    concurrency: '16',
    jobs: '10000',
    paced: '200',
    bytes: '64',
    runs: '3',
    release: '',
  }
  const options = optionsOf('See npm run bench -- queue --help.', defaults)
  const systems = namesOf('systems', options.systems, SYSTEMS)
  const sizes = Object.fromEntries(
    ['concurrency', 'jobs', 'paced', 'bytes', 'runs'].map((name) => [name, numberOf(name, options[name])]),
  )
  if (systems.some((system) => system !== 'coppice')) {
    if (!isInstalled('redis-server')) throw new UsageError('redis-server must be on the PATH')
    installClients()
  }
  const servers = {}
  for (const system of systems) servers[system] = await start(atEnd, system)
  const results = {}
  for (const count of numbersOf('workers', options.workers)) {
    const workers = `${count} ${count === 1 ? 'worker' : 'workers'}`
    for (let run = 0; run < sizes.runs; run++) {
      for (const system of inOrderOf(run, systems)) {
        note(`measuring: ${system}, ${workers}`)
        const figures = await scoped(atEnd, (atRunEnd) => measure(atRunEnd, system, servers[system], count, sizes))
        for (const [row, figure] of Object.entries(figures)) addFigure(results, `${workers}: ${row}`, system, figure)
      }
    }
  }
  printResults('time, ms', results, options.output)
})

/** Starts a system's servers, and returns their address. */
async function start(atEnd, system) {
  if (system === 'coppice') return (await startCoppice(atEnd)).url()
  return (await startRedis(atEnd, system === 'bullmq' ? ['--appendonly', 'yes', '--appendfsync', 'always'] : [])).port
}

async function measure(atEnd, system, address, count, { concurrency, jobs, paced, bytes }) {
  const workers = Array.from({ length: count }, () => startClient(atEnd, import.meta.resolve('./workload.mjs')))
  const askAll = (...call) => Promise.all(workers.map(({ ask }) => ask(...call)))
  await askAll('work', system, address, concurrency)
  const queue = await openQueue(system, address)
  atEnd(() => Promise.all([queue.close(), askAll('close')]))
  const cpuMs = () => cpuMsOf([process.pid])
  const text = 'x'.repeat(bytes)

  /** Runs `total` jobs, and returns how long each has waited for its start. */
  async function run(total, callers, paceMs) {
    let enqueued = 0
    await together(callers, async () => {
      while (enqueued++ < total) await Promise.all([queue.add({ at: now(), text }), paceMs && sleep(paceMs)])
    })
    while ((await queue.left()) > 0) await sleep(5)
    const waits = (await askAll('takeWaits')).flat()
    if (waits.length !== total) throw new Error(`${system} has run ${waits.length} of ${total} jobs`)
    return waits
  }

  await run(Math.ceil(jobs / 2), CALLERS, 0)
  const [cpuBefore, began] = [cpuMs(), now()]
  await run(jobs, CALLERS, 0)
  const flood = {
    '1,000 jobs': ((now() - began) * 1_000) / jobs,
    'CPU time of 1,000 jobs': ((cpuMs() - cpuBefore) * 1_000) / jobs,
  }
  const waits = await run(paced, 1, PACE_MS)
  const puts = []
  for (let i = 0; i < paced / 2; i++) {
    const sentAt = now()
    await Promise.all([queue.put(text).then(() => puts.push(now() - sentAt)), sleep(PACE_MS)])
  }
  return { ...flood, 'enqueue to start, median': median(waits), 'a lone put, median': median(puts) }
}
