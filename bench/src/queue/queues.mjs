// The queues of Coppice and BullMQ behind one interface.
import { connect } from '../harness/sdk.ts'
import { requireClient } from '../peers/clients.ts'

/** The time in ms, on a monotonic clock that all processes share. */
export const now = () => Number(process.hrtime.bigint()) / 1e6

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
  const connection = { host: '127.0.0.1', port: Number(address) }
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
