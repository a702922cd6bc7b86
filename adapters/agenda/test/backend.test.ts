// Our tests of the contract in the comments of Agenda's `JobRepository` and `NotificationChannel`, both directly and
// through Agenda. Agenda's own suite is not in its npm package.
import { once } from 'node:events'
import { connect } from '@coppice/vkv'
import { Agenda } from 'agenda'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { CoppiceBackend } from '@coppice/agenda'

const db = await connect()
afterAll(() => db.close())
let made = 0
const backendOf = (prefix = `agenda${++made}/`) => new CoppiceBackend(db, { prefix })
const at = (ms: number) => new Date(Date.now() + ms)
const job = (name: string, more = {}) => ({ name, priority: 0, type: 'normal', nextRunAt: at(0), data: {}, ...more })
const next = (jobs, name: string) => jobs.getNextJobToRun(name, at(1_000), at(-60_000), undefined, undefined)

describe('agenda: the contract of repositories', () => {
  test('a saved job gets an id, comes back with its dates, and is changed by it', async () => {
    const { repository: jobs } = backendOf()
    const saved = await jobs.saveJob(job('mail', { data: { to: 'ada' }, nextRunAt: at(5_000) }), {
      lastModifiedBy: 'a',
    })
    expect(await jobs.getJobById(saved._id)).toEqual(saved)
    expect(saved).toMatchObject({ data: { to: 'ada' }, nextRunAt: expect.any(Date), lastModifiedBy: 'a' })
    await jobs.saveJob({ ...saved, priority: 10 }, undefined)
    expect(await jobs.getJobById(saved._id)).toMatchObject({ priority: 10, data: { to: 'ada' } })
    expect(await jobs.getJobById('nobody')).toBe(null)
  })

  test('the next job is the earliest, of those the most important', async () => {
    const { repository: jobs } = backendOf()
    const moment = at(-1_000)
    await jobs.saveJob(job('mail', { data: 3, nextRunAt: at(-10) }), undefined)
    await jobs.saveJob(job('mail', { data: 2, nextRunAt: moment, priority: -5 }), undefined)
    await jobs.saveJob(job('mail', { data: 1, nextRunAt: moment, priority: 20 }), undefined)
    await jobs.saveJob(job('mail', { data: 'later', nextRunAt: at(60_000) }), undefined)
    await jobs.saveJob(job('mail', { data: 'off', disabled: true }), undefined)
    await jobs.saveJob(job('mailing', { data: 'another name' }), undefined)
    expect(await jobs.getQueueSize()).toBe(4)
    const taken = []
    for (let i = 0; i < 4; i++) taken.push((await next(jobs, 'mail'))?.data)
    expect(taken).toEqual([1, 2, 3, undefined])
  })

  test('a job is taken once, however many processes ask', async () => {
    const prefix = 'taken/'
    await backendOf(prefix).repository.saveJob(job('mail'), undefined)
    const all = await Promise.all(Array.from({ length: 8 }, () => next(backendOf(prefix).repository, 'mail')))
    expect(all.filter((one) => one !== undefined)).toHaveLength(1)
  })

  test('a job whose process is not heard any more is taken by another', async () => {
    const { repository: jobs } = backendOf()
    await jobs.saveJob(job('mail'), undefined)
    const first = await next(jobs, 'mail')
    expect(await next(jobs, 'mail')).toBeUndefined()
    const again = await jobs.getNextJobToRun('mail', at(0), at(0), undefined, undefined)
    expect(again._id).toBe(first._id)
    await jobs.unlockJob(again)
    expect(await jobs.lockJob({ ...again, nextRunAt: at(9_999) }, undefined)).toBeUndefined()
    expect(await jobs.lockJob(again, undefined)).toMatchObject({ lockedAt: expect.any(Date) })
    await jobs.unlockJobs([again._id])
    expect((await jobs.getJobById(again._id)).lockedAt).toBeUndefined()
  })

  test('of a "single" job and of a "unique" one there is one, also when processes save it at once', async () => {
    const prefix = 'one/'
    const save = (more) =>
      Promise.all(Array.from({ length: 5 }, () => backendOf(prefix).repository.saveJob(job('mail', more), undefined)))
    expect(new Set((await save({ type: 'single' })).map(({ _id }) => _id)).size).toBe(1)
    const ada = { data: { user: { id: 1 } }, unique: { 'data.user.id': 1 } }
    expect(new Set((await save(ada)).map(({ _id }) => _id)).size).toBe(1)
    await save({ data: { user: { id: 2 } }, unique: { 'data.user.id': 2 } })
    expect((await backendOf(prefix).repository.queryJobs({ name: 'mail' })).total).toBe(3)
  })

  test('debounced jobs run once after the last save, or where the first one was', async () => {
    const { repository: jobs } = backendOf()
    const save = (strategy: string, more = {}) =>
      jobs.saveJob(
        job(strategy, { unique: {}, uniqueOpts: { debounce: { delay: 60_000, strategy, ...more } } }),
        undefined,
      )
    const [first, second] = [await save('trailing'), await save('trailing')]
    expect(second.nextRunAt.getTime()).toBeGreaterThanOrEqual(first.nextRunAt.getTime())
    expect(second.nextRunAt.getTime()).toBeGreaterThan(Date.now() + 1_000)
    expect((await save('trailing', { maxWait: 0 })).nextRunAt.getTime()).toBeLessThanOrEqual(Date.now())
    expect((await save('leading')).nextRunAt).toEqual((await save('leading')).nextRunAt)
  })

  test('queries by name, state and data, with pages; overviews; removal', async () => {
    const { repository: jobs } = backendOf()
    for (const n of [1, 2, 3])
      await jobs.saveJob(job('mail', { data: { n, kind: 'x' }, nextRunAt: at(n * 60_000) }), undefined)
    await jobs.saveJob(job('report/weekly', { data: { n: 1 }, disabled: true }), undefined)
    expect(await jobs.getDistinctJobNames()).toEqual(['mail', 'report/weekly'])
    const page = await jobs.queryJobs({
      name: 'mail',
      state: 'scheduled',
      sort: { nextRunAt: 'asc' },
      skip: 1,
      limit: 1,
    })
    expect([page.total, page.jobs.map(({ data }) => data.n)]).toEqual([3, [2]])
    expect((await jobs.queryJobs({ data: { n: 1 } })).total).toBe(2)
    expect((await jobs.queryJobs({ data: { n: 1 }, includeDisabled: false })).total).toBe(1)
    const [mail, report] = await jobs.getJobsOverview()
    expect([mail, report]).toMatchObject([
      { name: 'mail', total: 3, scheduled: 3 },
      { total: 1, paused: 1 },
    ])
    expect(await jobs.enableJobs({ name: 'report/weekly' })).toBe(1)
    expect((await next(jobs, 'report/weekly')).data).toEqual({ n: 1 })
    expect(await jobs.removeJobs({})).toBe(0)
    expect(await jobs.removeJobs({ name: 'mail', data: { n: 2 } })).toBe(1)
    expect(await jobs.removeJobs({ notNames: ['mail'] })).toBe(1)
    expect(await jobs.purgeAllJobs()).toBe(2)
    expect(await jobs.getDistinctJobNames()).toEqual([])
  })

  test('the state of a job that was removed cannot be saved', async () => {
    const { repository: jobs } = backendOf()
    const saved = await jobs.saveJob(job('mail'), undefined)
    await jobs.removeJobs({ id: saved._id })
    await expect(jobs.saveJobState(saved, undefined)).rejects.toThrow('does not exist any more')
  })
})

describe('@coppice/agenda', () => {
  test('notifications reach every process in order', async () => {
    const prefix = 'said/'
    const [one, two] = [1, 2].map(() => backendOf(prefix).notificationChannel)
    const heard: unknown[] = []
    two.subscribe(({ jobName, timestamp }) => void heard.push([jobName, timestamp instanceof Date]))
    two.subscribeState(({ type }) => void heard.push(type))
    await Promise.all([one.connect(), two.connect()])
    const said = { jobId: '1', jobName: 'mail', nextRunAt: null, priority: 0, timestamp: at(0) }
    await one.publish(said)
    await one.publishState({ ...said, type: 'start' })
    await one.publishState({ ...said, type: 'success' })
    await vi.waitFor(() => expect(heard).toEqual([['mail', true], 'start', 'success']))
    await Promise.all([one.disconnect(), two.disconnect()])
    await expect(one.publish(said)).rejects.toThrow('not connected')
  })

  test('two Agendas run each job once, and retry a failed one', async () => {
    const prefix = 'run/'
    const runs: number[] = []
    const agendas = [1, 2].map(() => {
      const agenda = new Agenda({ backend: backendOf(prefix), processEvery: 100 })
      agenda.define('count', async ({ attrs }) => void runs.push(attrs.data.n))
      agenda.define('flaky', async (flaky) => {
        if (!flaky.attrs.failCount) throw new Error('once')
      })
      agenda.on('fail:flaky', async (_, failed) => {
        failed.attrs.nextRunAt = new Date()
        await failed.save()
      })
      return agenda
    })
    await Promise.all(agendas.map((agenda) => agenda.start()))
    const success = Promise.race(agendas.map((agenda) => once(agenda, 'success:flaky')))
    await agendas[0].now('flaky', {})
    for (let n = 0; n < 20; n++) await agendas[n % 2].now('count', { n })
    await vi.waitFor(() => expect(runs.length).toBe(20), { timeout: 50_000 })
    expect(new Set(runs).size).toBe(20)
    await success
    await Promise.all(agendas.map((agenda) => agenda.stop()))
  })
})

describe('agenda: the contract of repositories', () => {
  /** A job that the first of two workers has locked a minute ago. */
  async function lockedJob() {
    const prefix = `locks${++made}/`
    const [first, second] = [1, 2].map(() => backendOf(prefix).repository)
    await first.saveJob(job('mail'), undefined)
    const held = await first.getNextJobToRun('mail', at(1_000), at(-120_000), at(-61_000), undefined)
    return { first, second, held }
  }

  test('a state is saved under the expected lock, but not for an unlocked or removed job', async () => {
    const { first, held } = await lockedJob()
    const save = (lockedAt, expectedLockedAt) => first.saveJobState({ ...held, lockedAt }, { expectedLockedAt })
    const renewed = at(0)
    expect([await save(renewed, held.lockedAt), await save(undefined, held.lockedAt)]).toEqual([true, false])
    expect([await save(undefined, renewed), await save(at(1), renewed)]).toEqual([true, false])
    await first.removeJobs({ id: held._id })
    expect(await save(undefined, renewed)).toBe(false)
    await expect(save(undefined, undefined)).rejects.toThrow('does not exist')
  })

  test.each([
    [
      'the end of its run',
      (jobs, held) => jobs.saveJobState({ ...held, lockedAt: undefined }, { expectedLockedAt: held.lockedAt }),
    ],
    ['a renewal', (jobs, held) => jobs.saveJobState({ ...held, lockedAt: at(5) }, { expectedLockedAt: held.lockedAt })],
    ['unlockJob', (jobs, held) => jobs.unlockJob(held)],
    ['unlockJobs', (jobs, held) => jobs.unlockJobs([held._id])],
  ])('a worker that has lost its lock changes nothing with %s', async (_, write) => {
    const { first, second, held } = await lockedJob()
    const taken = await next(second, 'mail')
    await write(first, held)
    expect(await second.getJobById(held._id)).toEqual(taken)
    await write(second, taken)
    expect(await second.getJobById(held._id)).not.toEqual(taken)
  })

  test('a process that has never locked a job can unlock it', async () => {
    const { second, held } = await lockedJob()
    await second.unlockJobs([held._id])
    expect((await second.getJobById(held._id)).lockedAt).toBeUndefined()
  })
})
