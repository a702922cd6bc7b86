// Filters on which Agenda's own backends disagree with each other, and the index of unique jobs.
import { CoppiceBackend } from '@coppice/agenda'
import { connect, type Kv } from '@coppice/vkv'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { fresh } from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const jobsAt = (prefix: string) => new CoppiceBackend(db, { prefix }).repository
const job = (data, more = {}) => ({ name: 'mail', type: 'normal', priority: 0, nextRunAt: new Date(), data, ...more })
const unique = (user, note = '') => job({ user, note }, { unique: { 'data.user': user } })
const total = async (jobs) => (await jobs.queryJobs()).total

describe('@coppice/agenda', () => {
  test('removeJobs removes nothing if its conditions match nothing', async () => {
    const jobs = jobsAt(fresh())
    const { _id } = await jobs.saveJob(job({ user: 'ada', at: new Date(0) }))
    const filters = [
      { notNames: [] },
      { names: [], ids: [] },
      { data: new Date() },
      { data: { at: new Date(1) } },
      { data: { user: undefined } },
      { id: _id, name: 'other' },
      { ids: [_id], notNames: ['mail'] },
      { id: 'i'.repeat(2_000) },
    ]
    for (const filter of filters) expect(await jobs.removeJobs(filter), JSON.stringify(filter)).toBe(0)
    expect(await jobs.removeJobs({ data: { at: new Date(0) } })).toBe(1)
  })

  test('removed jobs leave no index entries, even with unusual times', async () => {
    const prefix = fresh()
    const jobs = jobsAt(prefix)
    await jobs.saveJob(unique('ada'))
    for (const nextRunAt of [new Date(NaN), new Date(-1e12), new Date(8.64e15), null])
      await jobs.saveJob(job({}, { nextRunAt, priority: NaN }))
    expect(await jobs.purgeAllJobs()).toBe(5)
    for (const index of ['job/', 'name/', 'due/', 'match/'])
      expect(await db.kv.count({ prefix: prefix + index })).toBe(0)
  })

  test('unique matches jobs that were saved without it, and follows changes of their data', async () => {
    const prefix = fresh()
    const [one, other] = [jobsAt(prefix), jobsAt(prefix)]
    const ada = await other.saveJob(job({ user: 'ada' }))
    expect((await one.saveJob(unique('ada')))._id).toBe(ada._id)
    // The other process does not know yet that there is an index.
    const ben = await other.saveJob(job({ user: 'ben' }))
    expect((await one.saveJob(unique('ben')))._id).toBe(ben._id)
    await other.saveJob({ ...ben, data: { user: 'cleo' } })
    expect((await one.saveJob(unique('cleo')))._id).toBe(ben._id)
    expect((await one.saveJob(unique('ben')))._id).not.toBe(ben._id)
  })

  test('a unique job that many processes save at once, with fields in any order, is created once', async () => {
    const prefix = fresh()
    const queries = [
      { 'data.user': 'ada', 'data.at': new Date(0) },
      { 'data.at': new Date(0), 'data.user': 'ada' },
    ]
    const data = { user: 'ada', at: new Date(0) }
    await Promise.all([0, 1, 0, 1, 0, 1].map((i) => jobsAt(prefix).saveJob(job(data, { unique: queries[i] }))))
    expect(await total(jobsAt(prefix))).toBe(1)
  })

  test('unique still matches when there are more shapes of queries than indexes', async () => {
    const jobs = jobsAt(fresh())
    for (let i = 0; i < 24; i++) await jobs.saveJob(job({ [`f${i % 12}`]: 1 }, { unique: { [`data.f${i % 12}`]: 1 } }))
    expect(await total(jobs)).toBe(12)
  })

  test('unique reads only the matching job among many', async () => {
    const prefix = fresh()
    const first = jobsAt(prefix)
    await Promise.all(Array.from({ length: 1_200 }, (_, i) => first.saveJob(job({ user: i }))))
    await first.saveJob(unique(1_100))
    const getMany = vi.spyOn(Object.getPrototypeOf(db.kv) as Kv, 'getMany')
    for (const jobs of [first, jobsAt(prefix)]) for (const user of [7, 'new']) await jobs.saveJob(unique(user))
    expect(getMany).not.toHaveBeenCalled()
    getMany.mockRestore()
    expect(await total(first)).toBe(1_201)
  })

  test('unique finds a job of an earlier release after a restart', async () => {
    const prefix = fresh()
    await jobsAt(prefix).saveJob(unique('ada'))
    const kv = db.kv.prefix(prefix)
    await kv.put('job/old', JSON.stringify({ ...job({ user: 'ben' }), nextRunAt: null, _id: 'old' }))
    await kv.put('name/mail/old', '')
    expect((await jobsAt(prefix).saveJob(unique('ben')))._id).toBe('old')
  })

  test('getNextJobToRun takes a job with an expired lock before the backlog', async () => {
    const jobs = jobsAt(fresh())
    await jobs.saveJob(job('abandoned', { nextRunAt: new Date(1_000), lockedAt: new Date(1_000) }))
    await jobs.saveJob(job('waiting', { nextRunAt: new Date(2_000) }))
    expect((await jobs.getNextJobToRun('mail', new Date(), new Date(5_000))).data).toBe('abandoned')
  })
})
