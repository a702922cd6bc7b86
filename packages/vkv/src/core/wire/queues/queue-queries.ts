// The queries of queues, and their replies (PROTOCOL 9). Only clients of wire version 16 ask for dead jobs, and for more than
// one summary.
//
//   payload:    u8 31 · u16 n · job name                     reply: that of a get
//   job:        u8 32 · u16 n · job name                     reply: nothing | job · details
//   summaries:  u8 33 · u16 n · prefix · u8 is exact · u16 n · the queue to continue after      reply: u8 more · summary …
//   dead jobs:  u8 34 · u16 n · queue · u8 with payloads · u16 n · cursor                       reply: (job · u16 n · cursor) …
//   queues:     u8 35 · like 33                              reply: u8 more · (summary · u32 workers · u8 is paused · limit) …
//   jobs:       u8 36 · u16 n · queue · u8 with payloads · u16 n · cursor · u8 state            reply: (job · details · u16 n · cursor) …
//
//   job:        u8 state · u32 attempt · u53 ms until it is ready · u16 n · id · u16 n · error · u32 n · payload
//   details:    u53 ms in that state · u16 n · name of its worker
//   summary:    u16 n · queue · u53 ready · u53 delayed · u53 running · u53 dead · u53 age of the oldest ready job in ms
import { EMPTY_BYTES, Reader, Writer, type Millis } from '@coppice/protocol'
import { keyEnd, writeKey } from '../operation-parts.ts'
import { JOB_STATES, jobNameProblem, queueNameEnd, type JobState } from './job-names.ts'
import { readLimit, writeLimit, type StoredLimit } from './queue-operations.ts'
import { readName } from './work.ts'

export const QUERY_PAYLOAD = 31
export const QUERY_JOB = 32
export const QUERY_SUMMARIES = 33
export const QUERY_DEAD_JOBS = 34
export const QUERY_QUEUES = 35
export const QUERY_JOBS = 36

export interface FoundJob {
  readonly state: JobState
  readonly attempt: number
  readonly readyInMs: Millis
  readonly id: Uint8Array
  readonly error: Uint8Array
  /** Empty unless the query has asked for it. */
  readonly payload: Uint8Array
  /** The time that the job has spent in its state. */
  readonly ageMs: Millis
  /** The name of the session that runs it. */
  readonly worker: Uint8Array
}

export interface QueueSummary {
  readonly name: Uint8Array
  readonly ready: number
  readonly delayed: number
  readonly running: number
  readonly dead: number
  readonly oldestReadyMs: Millis
}

export interface FoundQueue extends QueueSummary {
  readonly workers: number
  /** True after a pause, and with a limit of no running jobs. */
  readonly isPaused: boolean
  readonly limit: StoredLimit
}

export const isQueueQuery = (kind: number): boolean => kind >= QUERY_PAYLOAD && kind <= QUERY_JOBS

/** Encodes a query. `flag`, `cursor` and `state` are given for the kinds that have them. */
export function encodeQueueQuery(
  kind: number,
  name: Uint8Array,
  flag?: boolean,
  cursor?: Uint8Array,
  state?: JobState,
): Uint8Array {
  const w = new Writer(7 + name.length + (cursor?.length ?? 0))
  w.u8(kind)
  writeKey(w, name)
  if (flag !== undefined) w.u8(flag ? 1 : 0)
  if (cursor !== undefined) writeKey(w, cursor)
  if (state !== undefined) w.u8(JOB_STATES.indexOf(state))
  return w.view()
}

/** Returns why the query in [start, end) is invalid, or undefined if it is valid. */
export function queueQueryProblem(b: Uint8Array, start: number, end: number): string | undefined {
  const kind = b[start]!
  const isOfJob = kind <= QUERY_JOB
  let at = isOfJob
    ? keyEnd(b, start + 1, end, 'name of a job')
    : queueNameEnd(b, start + 1, end, 'a query', kind === QUERY_SUMMARIES || kind === QUERY_QUEUES)
  if (typeof at === 'string') return at
  const problem = isOfJob ? jobNameProblem(b.subarray(start + 3, at), false) : undefined
  if (problem !== undefined) return problem
  if (!isOfJob && (at === end || b[at++]! > 1)) return 'a query of a queue is truncated, or has unknown flags'
  if (!isOfJob) at = keyEnd(b, at, end, 'cursor', true)
  if (typeof at === 'string') return at
  if (kind === QUERY_JOBS && (at === end || b[at++]! >= JOB_STATES.length)) return 'a query of jobs has no valid state'
  return at === end ? undefined : `a query of a queue has ${end - at} unexpected trailing bytes`
}

/** A server of the previous release sends no details. */
function readJob(r: Reader): FoundJob {
  const head = { state: JOB_STATES[r.u8()]!, attempt: r.u32(), readyInMs: r.u53() }
  const job = { ...head, id: readName(r), error: readName(r), payload: r.bytes() }
  return r.at === r.end ? { ...job, ageMs: 0, worker: EMPTY_BYTES } : { ...job, ageMs: r.u53(), worker: readName(r) }
}

export function decodeJob(reply: Uint8Array): FoundJob | undefined {
  return reply.length === 0 ? undefined : readJob(new Reader(reply))
}

/** An empty page is the last one. */
export function decodeJobs(reply: Uint8Array): (FoundJob & { readonly cursor: Uint8Array })[] {
  const jobs = []
  for (const r = new Reader(reply); r.at < r.end;) jobs.push({ ...readJob(r), cursor: readName(r) })
  return jobs
}

export function writeSummary(w: Writer, { name, ready, delayed, running, dead, oldestReadyMs }: QueueSummary): void {
  writeKey(w, name)
  for (const number of [ready, delayed, running, dead, oldestReadyMs]) w.u53(number)
}

export function writeQueue(w: Writer, queue: FoundQueue): void {
  writeSummary(w, queue)
  w.u32(queue.workers)
  w.u8(queue.isPaused ? 1 : 0)
  writeLimit(w, queue.limit)
}

function readSummary(r: Reader): QueueSummary {
  const name = readName(r)
  return { name, ready: r.u53(), delayed: r.u53(), running: r.u53(), dead: r.u53(), oldestReadyMs: r.u53() }
}

/** Decodes the reply to an exact query. */
export const decodeSummary = (reply: Uint8Array): QueueSummary => readSummary(new Reader(reply, 1))

export function decodeQueues(reply: Uint8Array): { readonly more: boolean; readonly queues: FoundQueue[] } {
  const r = new Reader(reply)
  const more = r.u8() === 1
  const queues: FoundQueue[] = []
  while (r.at < r.end) queues.push({ ...readSummary(r), workers: r.u32(), isPaused: r.u8() === 1, limit: readLimit(r) })
  return { more, queues }
}
