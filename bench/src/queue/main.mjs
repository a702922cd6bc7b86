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
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../test/kit/index.mjs'
import { isInstalled, startCoppice, stop } from '../../../test/kit/servers.mjs'
import { startServer } from '../base/server-process.ts'
import { inOrderOf, median } from '../base/stats.ts'
import { namesOf, note, numberOf, numbersOf, optionsOf, runTool, tempDir, UsageError } from '../base/tool.ts'
import { installClients } from '../peers/clients.ts'
import { addFigure, printResults } from '../base/results.mjs'
import { cpuMsOf } from '../idle/usage.ts'
import { now, openQueue } from './queues.mjs'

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
        const figures = await measure(atEnd, system, servers[system], count, sizes)
        for (const [row, figure] of Object.entries(figures)) addFigure(results, `${workers}: ${row}`, system, figure)
      }
    }
  }
  printResults('time, ms', results, options.output)
})

/** Starts a system's servers, and returns their address. */
async function start(atEnd, system) {
  if (system === 'coppice') {
    const { dev, close } = await startCoppice()
    atEnd(close)
    return dev.url
  }
  const [port] = await freePorts(1)
  const durable = system === 'bullmq' ? ['--appendonly', 'yes', '--appendfsync', 'always'] : []
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', tempDir(atEnd)]
  startServer(atEnd, 'redis-server', [...place, ...durable])
  return String(port)
}

async function measure(atEnd, system, address, count, { concurrency, jobs, paced, bytes }) {
  const workers = Array.from({ length: count }, () =>
    fork(new URL('worker.mjs', import.meta.url), [system, address, concurrency]),
  )
  const stopWorkers = () => Promise.all(workers.map((worker) => stop(worker)))
  atEnd(stopWorkers)
  const ask = (what) =>
    Promise.all(workers.map(async (worker) => (worker.send(what), (await once(worker, 'message'))[0])))
  await Promise.all(workers.map((worker) => once(worker, 'message')))
  const queue = await openQueue(system, address)
  const cpuMs = () => cpuMsOf([process.pid])
  const text = 'x'.repeat(bytes)

  /** Runs `total` jobs, and returns how long each has waited for its start. */
  async function run(total, callers, paceMs) {
    let enqueued = 0
    const call = async () => {
      while (enqueued++ < total) await Promise.all([queue.add({ at: now(), text }), paceMs && sleep(paceMs)])
    }
    await Promise.all(Array.from({ length: callers }, call))
    while ((await queue.left()) > 0) await sleep(5)
    const waits = (await ask('waits')).flat()
    if (waits.length !== total) throw new Error(`${system} has run ${waits.length} of ${total} jobs`)
    return waits
  }

  try {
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
  } finally {
    await Promise.all([queue.close(), stopWorkers()])
  }
}
