// The queues of Coppice and BullMQ behind one interface, and a worker of either.
import { now } from '../base/calls.mjs'
import { connect } from '../harness/sdk.ts'
import { requireClient } from '../harness/libraries.ts'

const waits = []
let worked

export async function work(system, address, concurrency) {
  worked = await openQueue(system, address)
  worked.work(({ data }) => void waits.push(now() - data.at), concurrency)
}

/** Returns how long each job has waited, since the last call. */
export const takeWaits = () => waits.splice(0)
export const close = async () => void (await worked.close())

export async function openQueue(system, address) {
  if (system === 'coppice') {
    const db = await connect(address, { timeout: '60s' })
    const queue = db.queue('bench')
    return {
      add: (data) => queue.enqueue(data),
      put: (value) => db.kv.put('bench', value),
      work: (handler, concurrency) => queue.work(handler, { concurrency }),
      left: async () => Object.values(await queue.counts()).reduce((sum, count) => sum + count),
      close: () => db.drain(),
    }
  }
  const { Queue, Worker } = requireClient('bullmq')
  const { Redis } = requireClient('ioredis')
  const connection = { host: '127.0.0.1', port: address }
  const [queue, redis] = [new Queue('bench', { connection }), new Redis(connection)]
  let worker
  return {
    add: (data) => queue.add('job', data, { removeOnComplete: true, attempts: 12 }),
    put: (value) => redis.set('bench', value),
    work: (handler, concurrency) =>
      (worker = new Worker('bench', async (job) => handler(job), { connection, concurrency })),
    left: () => queue.getJobCountByTypes('waiting', 'active'),
    close: () => Promise.all([worker?.close(), queue.close(), redis.quit()]),
  }
}
