// The HTTP routes through which the dashboard shows queues and jobs, and changes them. They run with the caller's token.
import { PAGE_ENTRIES, pageOf, readPageRequest } from '@coppice/monitoring'
import type { JobEntry, Listing, QueueEntry, WholeJob } from '@coppice/monitoring'
import { EMPTY_BYTES } from '@coppice/protocol'
import type { ReadAs } from '@coppice/replica/server'
import { routesOf, sendJson, sendText, type Call, type Route } from '@coppice/runtime/server'
import { jobName, shortened, type JobState } from '../core/wire/queues/job-names.ts'
import { decodeJob, decodeJobs, decodeQueues, encodeQueueQuery } from '../core/wire/queues/queue-queries.ts'
import {
  QUERY_JOB,
  QUERY_JOBS,
  QUERY_QUEUES,
  type FoundJob,
  type FoundQueue,
} from '../core/wire/queues/queue-queries.ts'
import { readerOf, type Read } from './key-queries.ts'
import { bytesIn, jobIdIn, jobStateIn, queueIn } from './parameters.ts'
import { changeQueue } from './queue-changes.ts'
import type { WithDb } from './viewer-db.ts'

const MAX_SHOWN_BYTES = 256 * 1024
/** The search for a queue's longest attempt reads this many pages of running jobs, and one for a list of queues. */
const RUNNING_PAGES = 20

/**
 * `/queues` lists the queues with `?prefix=TEXT`, or has the one of `?queue=NAME`. `/queues/jobs?queue=NAME` lists the jobs
 * of a `state` without their data, or has the job `id`. What does not exist is null.
 */
export function queueRoutes(readAs: ReadAs, withDb: WithDb): ReadonlyMap<string, Route> {
  const query =
    (answer: (read: Read, given: Record<string, string>) => Promise<object | null>) =>
    async ({ url, who, response }: Call): Promise<void> =>
      sendJson(
        response,
        await answer(readerOf(readAs, who), { prefix: '', cursor: '', ...Object.fromEntries(url.searchParams) }),
      )
  return routesOf({
    '/queues': query((read, given) =>
      'queue' in given
        ? oneQueue(read, queueIn(given, 'queue'))
        : queues(read, queueIn(given, 'prefix'), bytesIn(given, 'cursor')),
    ),
    '/queues/jobs': query((read, given) =>
      'id' in given
        ? oneJob(read, jobName(queueIn(given, 'queue'), jobIdIn(given)))
        : jobs(read, queueIn(given, 'queue'), jobStateIn(given), bytesIn(given, 'cursor')),
    ),
    '/queues/change': async ({ request, response, who, auditDetails = {} }) => {
      const given = await readPageRequest(request)
      auditDetails['what'] = String(given['action']).slice(0, 16)
      auditDetails['queue'] = textOf(queueIn(given, 'queue'))
      if ('state' in given) auditDetails['state'] = jobStateIn(given)
      sendText(response, await withDb(who, (db) => changeQueue(db, given)))
    },
  })
}

async function queues(read: Read, prefix: Uint8Array, after: Uint8Array): Promise<Listing<QueueEntry>> {
  const page = decodeQueues(await read(encodeQueueQuery(QUERY_QUEUES, prefix, false, after)))
  const entries: QueueEntry[] = []
  for (const queue of page.queues) entries.push(await queueEntry(read, queue, 1))
  return pageOf(entries, page.more ? hexOf(page.queues.at(-1)!.name) : undefined)
}

async function oneQueue(read: Read, name: Uint8Array): Promise<QueueEntry | null> {
  const [queue] = decodeQueues(await read(encodeQueueQuery(QUERY_QUEUES, name, true, EMPTY_BYTES))).queues
  return queue === undefined ? null : queueEntry(read, queue, RUNNING_PAGES)
}

async function queueEntry(read: Read, queue: FoundQueue, pages: number): Promise<QueueEntry> {
  const limit = Math.min(queue.running, pages * PAGE_ENTRIES)
  const running = await readJobs(read, queue.name, 'running', EMPTY_BYTES, limit)
  const longestRun = { ms: Math.max(0, ...running.map(({ ageMs }) => ageMs)), isLowerBound: limit < queue.running }
  return { ...queue, name: textOf(queue.name), longestRun }
}

async function jobs(read: Read, queue: Uint8Array, state: JobState, cursor: Uint8Array): Promise<Listing<JobEntry>> {
  const found = await readJobs(read, queue, state, cursor, PAGE_ENTRIES + 1)
  const shown = found.slice(0, PAGE_ENTRIES)
  return pageOf(shown.map(jobEntry), found.length > PAGE_ENTRIES ? hexOf(shown.at(-1)!.cursor) : undefined)
}

/** Reads whole pages until it has `wanted` jobs, or all. */
async function readJobs(
  read: Read,
  queue: Uint8Array,
  state: JobState,
  cursor: Uint8Array,
  wanted: number,
): Promise<ReturnType<typeof decodeJobs>> {
  const found: ReturnType<typeof decodeJobs> = []
  while (found.length < wanted) {
    const page = decodeJobs(
      await read(encodeQueueQuery(QUERY_JOBS, queue, false, found.at(-1)?.cursor ?? cursor, state)),
    )
    if (page.length === 0) break
    found.push(...page)
  }
  return found
}

async function oneJob(read: Read, name: Uint8Array): Promise<WholeJob | null> {
  const job = decodeJob(await read(encodeQueueQuery(QUERY_JOB, name)))
  if (job === undefined) return null
  const size = job.payload.length
  return {
    ...jobEntry(job),
    data: textOf(shortened(job.payload, MAX_SHOWN_BYTES)),
    isWhole: size <= MAX_SHOWN_BYTES,
    size,
  }
}

function jobEntry({ id, state, attempt, error, ageMs, readyInMs, worker }: FoundJob): JobEntry {
  return { id: textOf(id), state, attempt, error: textOf(error), ageMs, readyInMs, worker: textOf(worker) }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
