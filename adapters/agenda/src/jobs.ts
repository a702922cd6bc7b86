// Agenda's job repository. Its results follow those of Agenda's own backends.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  computeJobState,
  toJobId,
  type JobId,
  type JobParameters,
  type JobRepository,
  type JobRepositoryOptions,
  type JobsOverview,
  type JobsQueryOptions,
  type JobsResult,
  type RemoveJobsOptions,
} from 'agenda'
import { CoppiceError, type Db } from '@coppice/vkv'
import { filterOf, isEmpty, passes, type Filter } from './filters.ts'
import { JobTable, type Change } from './job-table.ts'
import { OwnLocks } from './own-locks.ts'
import { isBy, isSet, type Job } from './records.ts'
import { savedAgain, savedFirst, savedSingle, savedUnique } from './saving.ts'
import { inOrder } from './sorting.ts'
import { matches } from './unique-index.ts'

const CONNECT_RETRY_MS = 250

export class CoppiceJobs implements JobRepository {
  readonly #db: Db
  readonly #table: JobTable
  readonly #locks = new OwnLocks()

  constructor(db: Db, prefix: string) {
    this.#db = db
    this.#table = new JobTable(db.kv, prefix)
  }

  /**
   * Waits until the cluster answers, with one warning if that takes longer than `timeout`. Agenda calls this method
   * only once and does not handle its rejection. Errors that waiting cannot fix, such as a wrong token, are thrown.
   */
  async connect(): Promise<void> {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return void (await this.#table.get('connect'))
      } catch (error) {
        if (!(error instanceof CoppiceError && error.retryable)) throw error
        if (isFirst) process.emitWarning(`Agenda is waiting for the cluster: ${error.message}`, 'CoppiceWarning')
        await sleep(CONNECT_RETRY_MS)
      }
    }
  }

  async queryJobs(options: JobsQueryOptions = {}): Promise<JobsResult> {
    const { state, search, includeDisabled = true, sort, skip = 0, limit = 0 } = options
    const now = new Date()
    const found = (await this.#all(filterOf(options)))
      .map((job) => ({ ...job, state: computeJobState(job, now) }))
      .filter(
        (job) =>
          (includeDisabled || job.disabled !== true) &&
          (!search || job.name.toLowerCase().includes(search.toLowerCase())) &&
          (!state || (state === 'paused' ? job.disabled === true : job.state === state)),
      )
      .sort(inOrder(sort))
    return { jobs: found.slice(skip, limit > 0 ? skip + limit : undefined), total: found.length }
  }

  async getJobsOverview(): Promise<JobsOverview[]> {
    const now = new Date()
    const overviews: JobsOverview[] = []
    for (const name of await this.#table.names()) {
      const counts = { running: 0, scheduled: 0, queued: 0, completed: 0, failed: 0, repeating: 0, paused: 0 }
      const jobs = await this.#all({ names: [name] })
      for (const job of jobs) {
        counts[computeJobState(job, now)]++
        if (job.disabled === true) counts.paused++
      }
      overviews.push({ name, total: jobs.length, ...counts })
    }
    return overviews
  }

  getDistinctJobNames(): Promise<string[]> {
    return this.#table.names()
  }

  async getJobById(id: string): Promise<JobParameters | null> {
    return (await this.#table.get(id)) ?? null
  }

  /** Counts the jobs whose run time has passed, locked or not. Disabled jobs are not in the queue. */
  getQueueSize(): Promise<number> {
    return this.#table.countDue(new Date())
  }

  removeJobs(options: RemoveJobsOptions): Promise<number> {
    return this.#changeSelected(options, () => 'remove')
  }

  disableJobs(options: RemoveJobsOptions): Promise<number> {
    return this.#changeSelected(options, (job) => ({ ...job, disabled: true }))
  }

  enableJobs(options: RemoveJobsOptions): Promise<number> {
    return this.#changeSelected(options, (job) => ({ ...job, disabled: false }))
  }

  purgeAllJobs(): Promise<number> {
    return this.#changeAll({}, () => 'remove')
  }

  async saveJob<DATA = unknown>(
    job: JobParameters<DATA>,
    options: JobRepositoryOptions | undefined,
  ): Promise<JobParameters<DATA>> {
    const given = { ...job, ...modifiedBy(options) } as JobParameters<unknown>
    const saved = job._id ? await this.#saveKnown(given, job._id) : await this.#saveNew(given)
    return saved as JobParameters<DATA>
  }

  /**
   * Saves the fields that a run changes. With `expectedLockedAt`, it saves them only if the job still has that lock,
   * and returns whether it has. Without it, the call fails if the job has been removed.
   */
  async saveJobState(
    job: JobParameters,
    // The types of Agenda 6.2.0 lack this option.
    options: (JobRepositoryOptions & { readonly expectedLockedAt?: Date | undefined }) | undefined,
  ): Promise<boolean | undefined> {
    const { _id, lockedAt, nextRunAt, lastRunAt, progress, failReason, failCount, failedAt, lastFinishedAt, fork } = job
    const state = { lockedAt, nextRunAt, lastRunAt, progress, failReason, failCount, failedAt, lastFinishedAt, fork }
    const expected = options?.expectedLockedAt
    const save: Change = (present) =>
      isSet(expected) && !this.#locks.holds(present, expected)
        ? undefined
        : ({ ...present, ...state, ...modifiedBy(options) } as Job)
    try {
      if (_id && this.#stored(await this.#table.change(_id, save))) return isSet(expected) ? true : undefined
    } catch (error) {
      if (isSet(expected)) this.#locks.mayHaveStored({ _id, lockedAt } as Job, expected)
      throw error
    }
    if (isSet(expected)) return false
    throw new Error(`job ${_id} (name: ${job.name}) cannot be updated: it does not exist any more`)
  }

  async lockJob(job: JobParameters, options: JobRepositoryOptions | undefined): Promise<JobParameters | undefined> {
    if (job._id === undefined) return undefined
    const locked = await this.#table.change(job._id, (present) => {
      const isSame = present.name === job.name && Number(present.nextRunAt ?? 0) === Number(job.nextRunAt ?? 0)
      if (!isSame || isSet(present.lockedAt) || present.disabled === true || this.#isDraining) return undefined
      return { ...present, lockedAt: new Date(), ...modifiedBy(options) }
    })
    return this.#stored(locked)
  }

  /**
   * Removes the caller's lock, unless the job has no next run time. Such a job is running and must stay locked. Agenda may
   * not handle a rejection of this call, which would end the process. A lock that stays ends with its `lockLifetime`.
   */
  async unlockJob({ _id, lockedAt }: JobParameters): Promise<void> {
    if (_id === undefined) return
    await this.#table
      .change(_id, (job) => (isSet(job.nextRunAt) && this.#locks.holds(job, lockedAt) ? unlocked(job) : undefined))
      .then((job) => this.#stored(job))
      .catch((error: unknown) =>
        process.emitWarning(`Agenda's job ${_id} stays locked: ${String(error)}`, 'CoppiceWarning'),
      )
  }

  /** A worker that stops returns its queued jobs. Another worker may have taken some of them over meanwhile. */
  async unlockJobs(ids: (JobId | string)[]): Promise<void> {
    await this.#changeSelected({ ids }, (job) => (this.#locks.holds(job) ? unlocked(job) : undefined))
    for (const id of ids) this.#locks.stored({ _id: toJobId(id) })
  }

  /** Locks and returns a job that is due by `nextScanAt`, or whose lock is from `lockDeadline` or earlier. */
  async getNextJobToRun(
    name: string,
    nextScanAt: Date,
    lockDeadline: Date,
    now: Date | undefined,
    options: JobRepositoryOptions | undefined,
  ): Promise<JobParameters | undefined> {
    if (this.#isDraining) return undefined
    const locked = await this.#table.takeFirst(name, nextScanAt, lockDeadline, (job) => {
      const isFree = isSet(job.lockedAt) ? isBy(job.lockedAt, lockDeadline) : isBy(job.nextRunAt, nextScanAt)
      if (!isFree || job.disabled === true || this.#isDraining) return undefined
      return { ...job, lockedAt: now ?? new Date(), ...modifiedBy(options) }
    })
    return this.#stored(locked)
  }

  #stored(job: Job | undefined): Job | undefined {
    if (job !== undefined) this.#locks.stored(job)
    return job
  }

  /** No job is locked during a drain, because the connection would be closed in the middle of it. */
  get #isDraining(): boolean {
    return this.#db.state === 'draining'
  }

  async #saveKnown(given: JobParameters<unknown>, id: JobId): Promise<JobParameters<unknown>> {
    const save: Change = (present) => (present.name === given.name ? savedAgain(present, given) : undefined)
    return (await this.#table.change(id, save)) ?? given
  }

  #saveNew(given: JobParameters<unknown>): Promise<Job> {
    const { name, type, unique, uniqueOpts } = given
    const create = () => savedFirst(given, toJobId(randomUUID()), new Date())
    const query = type === 'single' ? { type } : unique
    if (!isSet(query)) return this.#table.insert(create())
    const keepsPresent = type !== 'single' && uniqueOpts?.insertOnly === true && uniqueOpts.debounce === undefined
    const rule = type === 'single' ? savedSingle : savedUnique
    return this.#table.upsert(name, query, create, (id) =>
      keepsPresent
        ? this.#table.get(id)
        : this.#table.change(id, (job) => (matches(job, query) ? rule(job, given, new Date()) : undefined)),
    )
  }

  async #changeSelected(options: RemoveJobsOptions, change: Change): Promise<number> {
    const filter = filterOf(options)
    return isEmpty(filter) ? 0 : this.#changeAll(filter, change)
  }

  async #changeAll(filter: Filter, change: Change): Promise<number> {
    // Apply the filter again, because a job may have changed since it was selected.
    const changeIfSelected: Change = (job) => (passes(job, filter) ? change(job) : undefined)
    let count = 0
    for await (const jobs of this.#table.select(filter)) {
      const changed = await Promise.all(jobs.map(({ _id }) => this.#table.change(_id, changeIfSelected)))
      count += changed.filter(isSet).length
    }
    return count
  }

  async #all(filter: Filter): Promise<Job[]> {
    const all: Job[] = []
    for await (const jobs of this.#table.select(filter)) all.push(...jobs)
    return all
  }
}

function unlocked({ lockedAt: _lockedAt, ...job }: Job): Job {
  return job
}

function modifiedBy(options: JobRepositoryOptions | undefined): { lastModifiedBy?: string } {
  return options?.lastModifiedBy === undefined ? {} : { lastModifiedBy: options.lastModifiedBy }
}
