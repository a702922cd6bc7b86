// Agenda's rules for saving a job, depending on whether and how it matches a stored one.
import type { JobParameters } from 'agenda'
import { isSet, type Job } from './records.ts'

type Given = JobParameters<unknown>

/** The fields that a run sets. Saving a job's settings leaves them unchanged. */
const RUN_FIELDS = [
  'lockedAt',
  'lastRunAt',
  'lastFinishedAt',
  'failedAt',
  'failCount',
  'failReason',
  'progress',
] as const

/** Saves a job that has an id. Among the fields that a run sets, only those that describe a failure can be changed. */
export function savedAgain(present: Job, given: Given): Job {
  const { failReason = present.failReason, failedAt = present.failedAt, failCount = present.failCount } = given
  return clean({ ...settingsOver(present, given), failReason, failedAt, failCount })
}

/**
 * Saves a job of type `single`. If a process starts and defines the job again, the time of its pending run stays the
 * same.
 */
export function savedSingle(present: Job, given: Given, now: Date): Job {
  const isDue = isSet(given.nextRunAt) && given.nextRunAt <= now && isSet(present.nextRunAt)
  return clean({ ...settingsOver(present, given), nextRunAt: isDue ? present.nextRunAt : given.nextRunAt })
}

/**
 * Saves a `unique()` job. A trailing `debounce` postpones the job's run, and a leading one keeps the first run time.
 */
export function savedUnique(present: Job, given: Given, now: Date): Job {
  const next = settingsOver(present, given)
  const debounce = given.uniqueOpts?.debounce
  if (debounce === undefined) return clean({ ...next, debounceStartedAt: undefined })
  const began = present.debounceStartedAt ?? now
  if (debounce.strategy === 'leading') return clean({ ...next, nextRunAt: present.nextRunAt, debounceStartedAt: began })
  if (debounce.maxWait !== undefined && now.getTime() - began.getTime() >= debounce.maxWait)
    return clean({ ...next, nextRunAt: now, debounceStartedAt: undefined })
  return clean({ ...next, nextRunAt: later(now, debounce.delay), debounceStartedAt: began })
}

/** Saves a job that matches no stored job. */
export function savedFirst(given: Given, id: Job['_id'], now: Date): Job {
  const { unique: _unique, uniqueOpts, ...job } = given
  const debounce = uniqueOpts?.debounce
  if (debounce === undefined) return clean({ ...job, _id: id })
  const nextRunAt = debounce.strategy === 'leading' ? job.nextRunAt : later(now, debounce.delay)
  return clean({ ...job, _id: id, nextRunAt, debounceStartedAt: now })
}

function settingsOver(present: Job, given: Given): Job {
  const { unique: _unique, uniqueOpts: _uniqueOpts, _id, ...settings } = given
  const runState = Object.fromEntries(RUN_FIELDS.map((field) => [field, present[field]]))
  return { ...settings, ...runState, _id: present._id }
}

function later(now: Date, ms: number): Date {
  return new Date(now.getTime() + ms)
}

function clean(job: { readonly [Field in keyof Job]: Job[Field] | undefined }): Job {
  return Object.fromEntries(Object.entries(job).filter(([, value]) => value !== undefined)) as unknown as Job
}
