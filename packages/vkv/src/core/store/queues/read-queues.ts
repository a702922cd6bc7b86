// Answers the queries of queues (PROTOCOL 9). Their encoding is in wire/queues/queue-queries.ts.
import { EMPTY_BYTES, MAX_PAGE_BYTES, Reader, type Index, type Millis, type Writer } from '@coppice/protocol'
import { readOrdered } from '../../table/expiry-index.ts'
import { writeKey } from '../../wire/operation-parts.ts'
import { idOf, jobName, queueOf } from '../../wire/queues/job-names.ts'
import { JOB_STATES, QUERY_JOB, QUERY_PAYLOAD, QUERY_QUEUES, writeSummary } from '../../wire/queues/queue-queries.ts'
import type { FoundJob, QueueSummary } from '../../wire/queues/queue-queries.ts'
import { readName } from '../../wire/queues/work.ts'
import type { Jobs } from './jobs.ts'
import { DEAD, isClaimed, OFFERED, PENDING, PLACE_BYTES, RUNNING, type JobRecord } from './queue-rows.ts'

/** The maximum number of queues or dead jobs in a page. */
const PAGE = 100

/** Answers the valid query at `start`. Returns the index on which the answer depends, or undefined for the last one. */
export function readQueues(jobs: Jobs, b: Uint8Array, start: number, now: Millis, out: Writer): Index | undefined {
  const r = new Reader(b, start)
  const kind = r.u8()
  const name = readName(r)
  if (kind === QUERY_PAYLOAD) return writePayload(jobs, name, out)
  if (kind === QUERY_JOB) writeJob(jobs, name, true, now, out)
  else if (kind === QUERY_QUEUES) writeQueues(jobs, name, r.u8() === 1, readName(r), now, out)
  else writeDeadJobs(jobs, name, r.u8() === 1, readName(r), out)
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

function writeJob({ rows, payloads }: Jobs, name: Uint8Array, withPayload: boolean, now: Millis, out: Writer): void {
  const job = rows.job(name)
  if (job === undefined) return
  const state = stateOf(job, now)
  out.u8(JOB_STATES.indexOf(state))
  out.u32(job.attempt)
  out.u53(state === 'delayed' ? readOrdered(job.place, 0) - now : 0)
  writeKey(out, idOf(name))
  writeKey(out, job.error)
  const handle = payloads.find(name, 0, name.length)
  out.u32(withPayload ? payloads.valueLengthOf(handle) : 0)
  if (withPayload) payloads.writeValue(handle, out)
}

function stateOf(job: JobRecord, now: Millis): FoundJob['state'] {
  if (job.state === PENDING) return readOrdered(job.place, 0) <= now ? 'ready' : 'delayed'
  return isClaimed(job) ? 'running' : 'dead'
}

function writeDeadJobs(jobs: Jobs, queue: Uint8Array, withPayloads: boolean, cursor: Uint8Array, out: Writer): void {
  const start = out.length
  let count = 0
  for (const rest of jobs.rows.at(DEAD, queue).all(Uint8Array.of(...cursor, 0))) {
    writeJob(jobs, jobName(queue, rest, PLACE_BYTES), withPayloads, 0, out)
    writeKey(out, rest)
    if (++count === PAGE || out.length - start >= MAX_PAGE_BYTES) return
  }
}

function writeQueues(
  jobs: Jobs,
  prefix: Uint8Array,
  isExact: boolean,
  after: Uint8Array,
  now: Millis,
  out: Writer,
): void {
  const moreAt = out.length
  out.u8(0)
  let count = 0
  for (const name of isExact ? [prefix] : queueNames(jobs, prefix, after)) {
    if (count++ === PAGE) return void (out.buffer[moreAt] = 1)
    writeSummary(out, summaryOf(jobs, name, now))
  }
}

/** Yields the names of the queues that have jobs, in byte order. */
export function* queueNames(
  { payloads }: Jobs,
  prefix: Uint8Array = EMPTY_BYTES,
  after: Uint8Array = EMPTY_BYTES,
): Generator<Uint8Array> {
  let from = after.length === 0 ? prefix : Uint8Array.of(...after, 1)
  for (;;) {
    let name: Uint8Array | undefined
    payloads.scan(from, 0, from.length, false, (handle) => {
      if (payloads.hasPrefix(handle, prefix, 0, prefix.length)) name = queueOf(payloads.keyOf(handle))
      return false
    })
    if (name === undefined) return
    yield name
    from = Uint8Array.of(...name, 1)
  }
}

export function summaryOf({ rows }: Jobs, name: Uint8Array, now: Millis): QueueSummary {
  const ready = rows.at(PENDING, name).count(now + 1)
  return {
    name,
    ready,
    delayed: rows.at(PENDING, name).count() - ready,
    running: rows.at(OFFERED, name).count() + rows.at(RUNNING, name).count(),
    dead: rows.at(DEAD, name).count(),
    oldestReadyMs: ready === 0 ? 0 : now - readOrdered(rows.at(PENDING, name).first()!, 0),
  }
}
