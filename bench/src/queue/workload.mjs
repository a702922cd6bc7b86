// A producer or a worker of a queue, in Coppice or BullMQ.
import { setTimeout as sleep } from 'node:timers/promises'
import { now, together } from '../base/calls.mjs'
import { entryOf } from '../harness/builds.ts'
import { requireClient } from '../harness/libraries.ts'

const CALLERS = 64

const waits = []
let queue
let text

/** `root` is the clone of a Coppice. Without it, `address` is the port of Redis. */
export async function open({ root, address, bytes }) {
  queue = root === undefined ? openBullMq(address) : await openCoppice(root, address)
  text = 'x'.repeat(bytes)
}

export const close = async () => void (await queue.close())

export function work(concurrency, handlerMs) {
  queue.work(({ data }) => {
    waits.push(now() - data.at)
    return handlerMs === 0 ? undefined : sleep(handlerMs)
  }, concurrency)
}

/** Returns how long each job has waited, since the last call. */
export const takeWaits = () => waits.splice(0)

export const flood = (total) => runJobs(total, CALLERS, 0)
export const paceJobs = (total, paceMs) => runJobs(total, 1, paceMs)

/** Returns the latency of each put. */
export async function pacePuts(total, paceMs) {
  const latencies = []
  for (let i = 0; i < total; i++) {
    const sentAt = now()
    await Promise.all([queue.put(text).then(() => latencies.push(now() - sentAt)), sleep(paceMs)])
  }
  return latencies
}

/** Returns when the workers have completed the jobs. */
async function runJobs(total, callers, paceMs) {
  let enqueued = 0
  await together(callers, async () => {
    while (enqueued++ < total) await Promise.all([queue.add({ at: now(), text }), paceMs && sleep(paceMs)])
  })
  while ((await queue.left()) > 0) await sleep(20)
}

async function openCoppice(root, url) {
  const db = await (await import(entryOf('index', root))).connect(url, { timeout: '60s' })
  const jobs = db.queue('bench')
  return {
    add: (data) => jobs.enqueue(data),
    put: (value) => db.kv.put('bench', value),
    work: (handler, concurrency) => jobs.work(handler, { concurrency }),
    left: async () => Object.values(await jobs.counts()).reduce((sum, count) => sum + count),
    close: () => db.drain(),
  }
}

function openBullMq(port) {
  const { Queue, Worker } = requireClient('bullmq')
  const { Redis } = requireClient('ioredis')
  const connection = { host: '127.0.0.1', port }
  const [jobs, redis] = [new Queue('bench', { connection }), new Redis(connection)]
  let worker
  return {
    add: (data) => jobs.add('job', data, { removeOnComplete: true, attempts: 12 }),
    put: (value) => redis.set('bench', value),
    work: (handler, concurrency) =>
      (worker = new Worker('bench', async (job) => handler(job), { connection, concurrency })),
    left: () => jobs.getJobCountByTypes('waiting', 'active'),
    close: () => Promise.all([worker?.close(), jobs.close(), redis.quit()]),
  }
}
