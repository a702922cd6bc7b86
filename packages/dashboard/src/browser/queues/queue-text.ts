// Describes queues and jobs, and gives their addresses.
import type { JobEntry, JobState, QueueEntry } from '../api/queues-api.ts'
import { linkTo } from '../base/links.ts'
import { count, duration } from '../base/text.ts'
import { hexOf } from '../base/value-text.ts'

export const JOB_STATES: readonly JobState[] = ['ready', 'delayed', 'running', 'dead']

export const linkToQueue = (queue: string): string => linkTo('queue', hexOf(queue))
export const linkToJobs = (queue: string, state: JobState): string => linkTo('jobs', hexOf(`${state}/${queue}`))
/** No name of a queue has a zero byte. */
export const linkToJob = (queue: string, id: string): string => linkTo('job', hexOf(`${queue}\0${id}`))

export const jobs = (n: number, state = ''): string => `${count(n)} ${state && `${state} `}${n === 1 ? 'job' : 'jobs'}`

/** Says why ready jobs wait, if any do. */
export function statusOf({ isPaused, ready, running, workers, limit }: QueueEntry): string {
  if (isPaused) return 'Paused'
  if (workers === 0) return 'No worker'
  if (ready === 0) return running === 0 ? 'Idle' : 'Working'
  if (running >= (limit.running ?? Infinity)) return 'At its limit of running jobs'
  return limit.rate === undefined ? 'Waiting for a free worker' : 'Waiting for its rate limit or a free worker'
}

export const isUnattended = ({ ready, workers, isPaused }: QueueEntry): boolean =>
  ready > 0 && workers === 0 && !isPaused

export function limitOf({ limit: { running, rate } }: QueueEntry): string {
  const parts = [
    running !== undefined && `${count(running)} at a time`,
    rate && `${count(rate.max)} per ${duration(rate.perMs)}`,
  ]
  return parts.filter(Boolean).join(', ') || 'none'
}

export const longestWaitOf = ({ ready, oldestReadyMs }: QueueEntry): string =>
  ready === 0 ? '' : duration(oldestReadyMs)

export function longestRunOf({ running, longestRun }: QueueEntry): string {
  return running === 0 ? '' : `${longestRun.isLowerBound ? 'at least ' : ''}${duration(longestRun.ms)}`
}

export function stateOf({ state, attempt, ageMs, readyInMs }: JobEntry): string {
  if (state !== 'delayed') return `${state} for ${duration(ageMs)}`
  return `${attempt === 0 ? 'delayed' : 'in backoff'} for ${duration(ageMs)}, due in ${duration(readyInMs)}`
}
