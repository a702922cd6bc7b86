// Prints queues and jobs for "coppice queue".
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { JobInfo, Queue, QueueInfo } from '@coppice/vkv'
import { onOneLine, print, printJson, table } from '../base/output.ts'
import { agoText } from '../kv/show.ts'

type Listed = Omit<JobInfo<unknown>, 'data'>

export function notFound(queue: Queue, what: string, id: string): ExitError {
  return new ExitError(EXIT.notFound, `the queue ${onOneLine(queue.name)} has no ${what} ${onOneLine(id)}`)
}

export const unknownText = ({ name }: Queue): string =>
  `the queue ${onOneLine(name)} is unknown: it has no jobs, workers or limit`

/** A misspelt name must not look like an empty queue. */
export async function knownInfo(queue: Queue): Promise<QueueInfo> {
  const info = await queue.info()
  if (info === undefined) throw new ExitError(EXIT.notFound, unknownText(queue))
  return info
}

export function limitText({ paused, limit }: Pick<QueueInfo, 'paused' | 'limit'>): string {
  const { running, rate } = limit ?? {}
  const parts = [paused && 'paused', running && `${running} running`, rate && `${rate.max} per ${rate.per / 1_000}s`]
  return parts.filter(Boolean).join(', ')
}

export function printQueues(queues: readonly QueueInfo[]): void {
  const rows = queues.map((queue) => {
    const { name, ready, delayed, running, dead, oldestReadyMs, workers } = queue
    return [name, ready, delayed, running, dead, ready === 0 ? '' : agoText(oldestReadyMs), workers, limitText(queue)]
  })
  print(table(['queue', 'ready', 'delayed', 'running', 'dead', 'oldest ready', 'workers', 'limit'], rows))
}

export async function showQueue(queue: Queue, most: number, isJson: boolean): Promise<void> {
  const info = await knownInfo(queue)
  const deadJobs = await firstJobs(queue, 'dead', most)
  if (isJson) return printJson({ ...info, deadJobs })
  const counts = (['ready', 'delayed', 'running', 'dead'] as const).map((state) => `${info[state]} ${state}`)
  print(`${info.workers} ${info.workers === 1 ? 'worker' : 'workers'}; limit: ${limitText(info) || 'none'}`)
  print(counts.join(', '))
  if (deadJobs.length === 0) return
  const rows = deadJobs.map((job) => [job.id, job.attempt, reasonOf(job)])
  print(table(['dead job', 'attempts', 'error'], rows))
  if (info.dead > deadJobs.length) print(`… and ${info.dead - deadJobs.length} more; raise --limit to see them`)
}

export async function showJobs(
  queue: Queue,
  state: Listed['state'] | undefined,
  most: number,
  isJson: boolean,
): Promise<void> {
  await knownInfo(queue)
  const jobs = await firstJobs(queue, state, most + 1)
  const more = jobs.splice(most).length > 0
  if (isJson) return printJson({ queue: queue.name, jobs, more })
  const rows = jobs.map((job) => {
    const dueIn = job.delayMs === undefined ? '' : agoText(job.delayMs)
    return [job.id, job.state, agoText(job.ageMs), dueIn, job.attempt, job.worker ?? '', reasonOf(job)]
  })
  print(table(['job', 'state', 'age', 'due in', 'attempts', 'worker', 'error'], rows))
  if (more) print('… and more; raise --limit to see them')
}

export async function showJob(queue: Queue, id: string, isJson: boolean): Promise<void> {
  const job = await queue.get(id)
  if (job === undefined) throw notFound(queue, 'job', id)
  if (isJson) return printJson({ queue: queue.name, ...job })
  const { data, ...fields } = job
  for (const [field, value] of Object.entries({ ...fields, data: JSON.stringify(data) })) {
    const lines = field === 'error' ? String(value).split('\n') : [String(value)]
    for (const [i, line] of lines.entries()) print(`${(i === 0 ? field : '').padEnd(8)} ${onOneLine(line)}`)
  }
}

async function firstJobs(queue: Queue, state: Listed['state'] | undefined, most: number): Promise<Listed[]> {
  const jobs: Listed[] = []
  for await (const job of queue.jobsWithoutData(state === undefined ? {} : { state }))
    if (jobs.push(job) === most) break
  return jobs
}

/** Returns a job's error without its frames. */
function reasonOf({ error = '' }: Listed): string {
  return error.split('\n    at ')[0]!.replaceAll('\n', ' ')
}
