// The HTTP routes from which the dashboard gets the counts of queues and their dead jobs. They run with the caller's token.
import type { DeadJobEntry, Listing, QueueEntry } from '@coppice/monitoring'
import type { ReadAs } from '@coppice/replica/server'
import { HttpError, routesOf, type Route, type Call } from '@coppice/runtime/server'
import { MAX_QUEUE_NAME_BYTES } from '../core/wire/queues/job-names.ts'
import { decodeJobs, decodeQueues, encodeQueueQuery } from '../core/wire/queues/queue-queries.ts'
import { QUERY_JOBS, QUERY_QUEUES } from '../core/wire/queues/queue-queries.ts'
import { readerOf, type Read } from './key-queries.ts'

/** The maximum number of entries in a response, which is meant for people to read. */
const MAX_ENTRIES = 100

/** `/queues?prefix=TEXT` lists queues, and `/queues/dead?queue=NAME` the dead jobs of one, without their payloads. */
export function queueRoutes(readAs: ReadAs): ReadonlyMap<string, Route> {
  const route =
    (parameter: string, list: (read: Read, name: Uint8Array) => Promise<object>) =>
    async ({ url, who }: Call) => {
      const name = Buffer.from(url.searchParams.get(parameter) ?? '')
      if (name.length > MAX_QUEUE_NAME_BYTES || name.includes(0) || (parameter === 'queue' && name.length === 0))
        throw new HttpError(400, `${parameter} must have at most ${MAX_QUEUE_NAME_BYTES} bytes, and name a queue`)
      return list(readerOf(readAs, who), name)
    }
  return routesOf({ '/queues': route('prefix', queues), '/queues/dead': route('queue', deadJobs) })
}

async function queues(read: Read, prefix: Uint8Array): Promise<Listing<QueueEntry>> {
  const entries: QueueEntry[] = []
  for (let after: Uint8Array = new Uint8Array(); ;) {
    const page = decodeQueues(await read(encodeQueueQuery(QUERY_QUEUES, prefix, false, after)))
    entries.push(...page.queues.map((queue) => ({ ...queue, name: textOf(queue.name) })))
    if (!page.more || entries.length > MAX_ENTRIES) return listingOf(entries)
    after = page.queues.at(-1)!.name
  }
}

async function deadJobs(read: Read, queue: Uint8Array): Promise<Listing<DeadJobEntry>> {
  const entries: DeadJobEntry[] = []
  for (let cursor: Uint8Array = new Uint8Array(); ;) {
    const page = decodeJobs(await read(encodeQueueQuery(QUERY_JOBS, queue, false, cursor, 'dead')))
    entries.push(...page.map(({ id, attempt, error }) => ({ id: textOf(id), attempts: attempt, error: textOf(error) })))
    if (page.length === 0 || entries.length > MAX_ENTRIES) return listingOf(entries)
    cursor = page.at(-1)!.cursor
  }
}

function listingOf<Entry>(entries: readonly Entry[]): Listing<Entry> {
  return { entries: entries.slice(0, MAX_ENTRIES), more: entries.length > MAX_ENTRIES }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
