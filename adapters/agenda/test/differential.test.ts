// The job repository, compared with that of Agenda's Redis backend.
import { RedisJobRepository } from '@agendajs/redis-backend'
import { CoppiceBackend } from '@coppice/agenda'
import { connect } from '@coppice/vkv'
import { afterAll, describe, onTestFinished, test } from 'vitest'
import { expectSameResults, fresh, HOUR_MS, REDIS_URL, SEEDS } from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const NAMES = ['mail', 'send report/ü', 'n'.repeat(1_200), `${'n'.repeat(1_200)}2`]
const DATES = [new Date('2020-01-01'), new Date('2021-01-01')]
const USERS = ['ada', 'ben', 'u'.repeat(1_200)]
const START = Date.now()

/**
 * The two repositories invent different ids, so each job has a serial number in its data. The number also makes its
 * run time unique, which leaves only one right order.
 */
function operations() {
  let serials = 0
  const runTime = (random) => new Date(START + random.pick([-HOUR_MS, HOUR_MS]) + ++serials)
  const newJob = (random) => ({
    name: random.pick(NAMES),
    type: 'normal',
    priority: random.pick([-20, 0, 10]),
    nextRunAt: runTime(random),
    data: { serial: serials, user: random.pick(USERS), at: random.pick(DATES), tags: random.pick([[], ['x']]) },
  })
  const filter = (random) => ({
    ...random.pick([{}, {}, { ids: [] }]),
    ...random.pick([{}, { name: random.pick(NAMES) }, { names: random.some(NAMES, 2) }]),
    ...random.pick([{}, {}, { data: { user: random.pick(USERS) } }, { data: { at: random.pick(DATES) } }]),
    ...random.pick([{}, {}, {}, { data: { tags: [] } }]),
  })
  const selection = (random) => [random.pick([filter(random), { notNames: random.some(NAMES, 5) }])]
  const oneJob = (random) => [random.below(1_000)]
  const onJob =
    (work) =>
    async (jobs, n, ...args) => {
      const all = (await jobs.queryJobs()).jobs.sort((a, b) => a.data.serial - b.data.serial)
      if (all.length === 0) return undefined
      const { state: _state, ...job } = all[n % all.length]
      return shown(await work(jobs, job, ...args))
    }
  const save = async (jobs, job) => shown(await jobs.saveJob(job, undefined))
  const query = async (jobs, options) => {
    const { jobs: found, total } = await jobs.queryJobs(options)
    return { total, jobs: found.map(shown) }
  }
  return {
    save: [(random) => [newJob(random)], save],
    saveAnother: [(random) => [newJob(random)], save],
    saveSingle: [(random) => [{ ...newJob(random), name: 'single', type: 'single' }], save],
    // If several jobs match, the backends may update any of them; under this name there is at most one per user.
    saveUnique: [
      (random) => {
        const job = { ...newJob(random), name: 'unique' }
        return [{ ...job, unique: { 'data.user': job.data.user }, uniqueOpts: { insertOnly: random.below(3) === 0 } }]
      },
      save,
    ],
    reschedule: [
      (random) => [...oneJob(random), runTime(random)],
      onJob((jobs, job, nextRunAt) => jobs.saveJob({ ...job, nextRunAt }, undefined)),
    ],
    lock: [oneJob, onJob((jobs, job) => jobs.lockJob(job, undefined))],
    unlock: [oneJob, onJob((jobs, job) => jobs.unlockJob(job))],
    fail: [
      (random) => [...oneJob(random), runTime(random)],
      onJob((jobs, job, nextRunAt) => {
        const state = { lockedAt: undefined, nextRunAt, lastRunAt: DATES[0], failedAt: DATES[1], failCount: 1 }
        return jobs.saveJobState({ ...job, ...state }, undefined)
      }),
    ],
    removeById: [oneJob, onJob(async (jobs, { _id }) => void (await jobs.removeJobs({ ids: [_id, _id, 'unknown'] })))],
    next: [
      (random) => [random.pick(NAMES)],
      async (jobs, name) => shown(await jobs.getNextJobToRun(name, new Date(START), DATES[0], undefined, undefined)),
    ],
    query: [
      (random) => [
        {
          ...filter(random),
          ...random.pick([{}, { search: 'REPORT' }, { includeDisabled: false }, { skip: 1, limit: 3 }]),
          state: random.pick([undefined, undefined, 'running', 'queued', 'scheduled', 'failed', 'paused']),
          sort: random.pick([
            undefined,
            {},
            { nextRunAt: 'asc' },
            { priority: 'desc' },
            { name: 'asc', priority: 'asc' },
          ]),
        },
      ],
      query,
    ],
    queryAll: [() => [{}], query],
    remove: [
      (random) => [...selection(random), random.below(2)],
      (jobs, options, chance) => (chance === 0 ? jobs.removeJobs(options) : undefined),
    ],
    disable: [selection, (jobs, options) => jobs.disableJobs(options)],
    enable: [selection, (jobs, options) => jobs.enableJobs(options)],
    overview: [() => [], (jobs) => jobs.getJobsOverview()],
    queueSize: [
      () => [],
      async (jobs) => {
        // The one intended difference: the Redis backend also counts disabled jobs.
        const disabled = jobs instanceof RedisJobRepository ? (await jobs.queryJobs({ state: 'paused' })).jobs : []
        return (await jobs.getQueueSize()) - disabled.filter(({ nextRunAt }) => nextRunAt < START).length
      },
    ],
  }
}

function shown(job) {
  if (job === undefined) return undefined
  const { name, type, priority, nextRunAt, lastRunAt, failedAt, failCount, data, state } = job
  const flags = { disabled: job.disabled === true, locked: job.lockedAt instanceof Date }
  return { name, type, priority, nextRunAt, lastRunAt, failedAt, failCount, data, state, ...flags }
}

describe('differential', () => {
  test.skipIf(!REDIS_URL).each(SEEDS)(
    'the backend agrees with the Redis backend for seed %i',
    async (seed) => {
      const reference = new RedisJobRepository({ connectionString: REDIS_URL, keyPrefix: `${fresh()}:` })
      onTestFinished(() => reference.disconnect())
      const ours = new CoppiceBackend(db, { prefix: fresh() }).repository
      await expectSameResults({ ours, reference }, operations(), seed, 250)
    },
    300_000,
  )
})
