// Answers the queries of queues (PROTOCOL 9). Their encoding is in wire/queues/queue-queries.ts.
import { EMPTY_BYTES, MAX_PAGE_BYTES, Reader, type Index, type Millis, type Writer } from '@coppice/protocol'
import { beginsWith } from '../../table/compare-bytes.ts'
import { readOrdered } from '../../table/expiry-index.ts'
import type { Table } from '../../table/table.ts'
import { byteName } from '../../wire/byte-name.ts'
import { compareKeys } from '../../wire/etcd/model.ts'
import { writeKey } from '../../wire/operation-parts.ts'
import { idOf, JOB_STATES, queueOf } from '../../wire/queues/job-names.ts'
import { QUERY_JOB, QUERY_JOBS, QUERY_PAYLOAD, QUERY_QUEUES, QUERY_SUMMARIES } from '../../wire/queues/queue-queries.ts'
import { writeQueue, writeSummary, type FoundQueue, type QueueSummary } from '../../wire/queues/queue-queries.ts'
import { readName } from '../../wire/queues/work.ts'
import type { SessionTable } from '../lifetimes/session-table.ts'
import { shownError } from './job-errors.ts'
import { ageOf, jobsIn, merged, stateOf } from './job-lists.ts'
import type { Jobs } from './jobs.ts'
import { Limit } from './limit.ts'
import { CLAIMED, DEAD, isClaimed, LIMIT, REPLACED, UNCLAIMED, type JobRecord } from './queue-rows.ts'

/** The maximum number of queues or jobs in a page. */
const PAGE = 100

interface Readable {
  readonly jobs: Jobs
  readonly sessions: SessionTable
}

/** Answers the valid query at `start`. Returns the index on which the answer depends, or undefined for the last one. */
export function readQueues(store: Readable, b: Uint8Array, start: number, now: Millis, out: Writer): Index | undefined {
  const { jobs } = store
  const r = new Reader(b, start)
  const kind = r.u8()
  const name = readName(r)
  if (kind === QUERY_PAYLOAD) return writePayload(jobs, name, out)
  if (kind === QUERY_JOB) {
    const job = writeJob(jobs, name, true, now, out)
    if (job !== undefined) writeDetails(store, job, now, out)
    return undefined
  }
  const [flag, cursor] = [r.u8() === 1, readName(r)]
  if (kind === QUERY_QUEUES) writePage(queuesIn(jobs, now, name, flag, cursor), writeQueue, out)
  else if (kind === QUERY_SUMMARIES) {
    const names = flag ? [name] : queueNames(jobs, name, cursor)
    writePage(names, (w, each) => writeSummary(w, summaryOf(jobs, each, now)), out)
  } else {
    const [pageAt, state] = [out.length, kind === QUERY_JOBS ? JOB_STATES[r.u8()]! : 'dead']
    let count = 0
    for (const listed of jobsIn(jobs.rows, name, state, cursor, now)) {
      const job = writeJob(jobs, listed.name, flag, now, out)!
      if (kind === QUERY_JOBS) writeDetails(store, job, now, out)
      writeKey(out, listed.cursor)
      if (++count === PAGE || out.length - pageAt >= MAX_PAGE_BYTES) break
    }
  }
  return undefined
}

/** The answer does not depend on the job's claim, so a worker need not wait until it has accepted an offer. */
function writePayload({ payloads }: Jobs, name: Uint8Array, out: Writer): Index {
  const handle = payloads.find(name, 0, name.length)
  out.u8(handle === 0 ? 0 : 1)
  if (handle === 0) return payloads.missingVersion()
  out.u53(payloads.versionOf(handle))
  payloads.writeValue(handle, out)
  return payloads.versionOf(handle)
}

function writeJob(jobs: Jobs, name: Uint8Array, withPayload: boolean, now: Millis, out: Writer): JobRecord | undefined {
  const { rows, payloads } = jobs
  const job = rows.job(name)
  if (job === undefined) return undefined
  const state = stateOf(job, now)
  out.u8(JOB_STATES.indexOf(state))
  out.u32(job.attempt)
  out.u53(state === 'delayed' ? readOrdered(job.place, 0) - now : 0)
  writeKey(out, idOf(name))
  writeKey(out, shownError(job.error, job.attempt > (isClaimed(job) ? 1 : 0)))
  const handle = payloads.find(name, 0, name.length)
  out.u32(withPayload ? payloads.valueLengthOf(handle) : 0)
  if (withPayload) payloads.writeValue(handle, out)
  return job
}

function writeDetails({ sessions }: Readable, job: JobRecord, now: Millis, out: Writer): void {
  out.u53(ageOf(job, now))
  writeKey(out, sessions.nameOf(job.session) ?? EMPTY_BYTES)
}

function writePage<Item>(items: Iterable<Item>, write: (out: Writer, item: Item) => void, out: Writer): void {
  const moreAt = out.length
  out.u8(0)
  let count = 0
  for (const item of items) {
    if (count++ === PAGE) return void (out.buffer[moreAt] = 1)
    write(out, item)
  }
}

/** Yields the names of the queues that have jobs, in byte order. */
export function queueNames(
  { payloads }: Jobs,
  prefix: Uint8Array = EMPTY_BYTES,
  after: Uint8Array = EMPTY_BYTES,
): Generator<Uint8Array> {
  return namesIn(payloads, EMPTY_BYTES, prefix, after)
}

/** Yields the queues of a table whose keys are `head · queue · u8 0 · …`. */
function* namesIn(table: Table, head: Uint8Array, prefix: Uint8Array, after: Uint8Array): Generator<Uint8Array> {
  const wanted = Uint8Array.of(...head, ...prefix)
  let from = after.length === 0 ? wanted : Uint8Array.of(...head, ...after, 1)
  for (;;) {
    let name: Uint8Array | undefined
    table.scan(from, 0, from.length, false, (handle) => {
      if (table.hasPrefix(handle, wanted, 0, wanted.length)) name = queueOf(table.keyOf(handle).subarray(head.length))
      return false
    })
    if (name === undefined) return
    yield name
    from = Uint8Array.of(...head, ...name, 1)
  }
}

/** Yields the queues that have jobs, workers or a limit, in byte order. With `isExact`, only the one named `prefix`. */
export function* queuesIn(
  jobs: Jobs,
  now: Millis,
  prefix: Uint8Array = EMPTY_BYTES,
  isExact = false,
  after: Uint8Array = EMPTY_BYTES,
): Generator<FoundQueue> {
  const worked = jobs.workers.count()
  const withWorkers = [...worked.values()]
    .map(({ queue }) => queue)
    .filter((queue) => beginsWith(queue, 0, queue.length, prefix) && compareKeys(queue, after) > 0)
    .sort(compareKeys)
  const withLimits = namesIn(jobs.rows.table, Uint8Array.of(LIMIT), prefix, after)
  for (const name of merged([queueNames(jobs, prefix, after), withWorkers, withLimits])) {
    if (isExact && name.length > prefix.length) return
    const limit = Limit.of(jobs.rows, name)
    const workers = worked.get(byteName(name))?.workers ?? 0
    yield { ...summaryOf(jobs, name, now), workers, isPaused: limit?.isPaused ?? false, limit: limit?.rule ?? {} }
  }
}

/** An attempt counts as running until it has ended, even if its job has been replaced. */
function summaryOf({ rows }: Jobs, name: Uint8Array, now: Millis): QueueSummary {
  const count = (kinds: readonly number[], below?: number): number =>
    kinds.reduce((sum, kind) => sum + rows.at(kind, name).count(below), 0)
  const ready = count(UNCLAIMED, now + 1)
  const firsts = UNCLAIMED.map((kind) => rows.at(kind, name).first())
  return {
    name,
    ready,
    delayed: count(UNCLAIMED) - ready,
    running: count([...CLAIMED, REPLACED]),
    dead: count([DEAD]),
    oldestReadyMs: now - Math.min(now, ...firsts.map((first) => (first === undefined ? now : readOrdered(first, 0)))),
  }
}
