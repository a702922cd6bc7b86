// The calls of a queue. `npm run bench -- queue` has floods of jobs with workers in processes of their own.
import { atEndOfRow, db, freshName, ioredis, load, settings } from '../context.mjs'
import { countOf, doNothing, listOf, SMALL } from './data.mjs'
import { onRedis } from './peers.mjs'

const CALLERS = 64
const LIMIT = { running: 32 }

const ourQueue = async () => (await db()).queue(freshName(), { backoff: 0 })
const connection = () => ({ host: '127.0.0.1', port: settings.redisPort })

async function bullQueue() {
  const defaultJobOptions = { removeOnComplete: true, attempts: 12 }
  const queue = new (await load('bullmq')).Queue(freshName(), { connection: connection(), defaultJobOptions })
  atEndOfRow(() => queue.close())
  return queue
}

const bullMq = (prepare) => onRedis('BullMQ', async () => prepare(await bullQueue()))

async function fillOurs(queue) {
  const txn = (await db()).kv.txn().dynamic()
  for (let i = 0; i < 1_000; i++) txn.enqueue(queue, SMALL)
  await txn.commit()
}

const fillBull = (queue) => queue.addBulk(listOf(1_000, () => ({ name: 'job', data: SMALL })))

/** One operation enqueues a job, and waits until its handler has returned true. */
function untilHandled(enqueue) {
  const ends = new Map()
  return {
    operation: (n) => Promise.all([new Promise((resolve) => ends.set(n, resolve)), enqueue(n)]),
    watched: (handle) => async (job, token) => {
      if (!(await handle(job, token))) return
      ends.get(job.data)()
      ends.delete(job.data)
    },
  }
}

const job = (name, { isNew = true, limit, ours, bull }) => ({
  name,
  callers: CALLERS,
  isNew,
  async ours() {
    const queue = await ourQueue()
    if (limit !== undefined) await queue.limit(limit)
    const { operation, watched } = untilHandled((n) => queue.enqueue(n))
    const worker = queue.work(watched(ours), { concurrency: CALLERS, ...(isNew && { onError: doNothing }) })
    atEndOfRow(() => worker.close())
    return operation
  },
  peer: bullMq(async (queue) => {
    if (limit !== undefined) await queue.setGlobalConcurrency(limit.running)
    const { operation, watched } = untilHandled((n) => queue.add('job', n))
    const { Worker } = await load('bullmq')
    const worker = new Worker(queue.name, watched(bull), { connection: connection(), concurrency: CALLERS })
    atEndOfRow(() => worker.close())
    return operation
  }),
})

function fail() {
  throw new Error('the first attempt fails')
}

/** Returns true for every second call with the same job. */
function isSecondRun() {
  const seen = new Set()
  return ({ data }) => seen.delete(data) || !seen.add(data)
}

const [isOursPostponed, isBullPostponed] = [isSecondRun(), isSecondRun()]

export const queues = [
  job('a job', { isNew: false, ours: () => true, bull: () => true }),
  job('a job under a limit', { limit: LIMIT, ours: () => true, bull: () => true }),
  job('a job that fails once', {
    ours: ({ attempt }) => attempt > 1 || fail(),
    bull: ({ attemptsMade }) => attemptsMade > 0 || fail(),
  }),
  job('a job that is postponed once', {
    ours: async (each) => isOursPostponed(each) || each.postpone(1),
    async bull(each, token) {
      if (isBullPostponed(each)) return true
      await each.moveToDelayed(Date.now() + 1, token)
      throw new (await load('bullmq')).DelayedError()
    },
  }),
  job('a job that reads and writes a key with job.transact', {
    ours: ({ data, transact }) => transact(async (t) => (t.put(`job/${data % 1_000}`, `${await t.get('job')}`), true)),
    async bull({ data }) {
      const redis = await ioredis()
      await redis.set(`job/${data % 1_000}`, `${await redis.get('job')}`)
      return true
    },
  }),
  {
    name: 'enqueue with ifAbsent',
    callers: CALLERS,
    isNew: true,
    async ours() {
      const queue = await ourQueue()
      return (n) => queue.enqueue(SMALL, { id: `j${n % 10_000}`, ifAbsent: true })
    },
    peer: bullMq((queue) => (n) => queue.add('job', SMALL, { jobId: `j${n % 10_000}` })),
  },
  {
    name: 'list 1,000 jobs',
    isNew: true,
    async ours() {
      const queue = await ourQueue()
      await fillOurs(queue)
      return () => countOf(queue.jobs({ state: 'ready' }))
    },
    peer: bullMq(async (queue) => {
      await fillBull(queue)
      return () => queue.getJobs('waiting')
    }),
  },
  {
    name: 'enqueue and clear 1,000 jobs',
    isNew: true,
    async ours() {
      const queue = await ourQueue()
      return () => fillOurs(queue).then(() => queue.clear({ state: 'ready' }))
    },
    peer: bullMq((queue) => () => fillBull(queue).then(() => queue.drain())),
  },
]
