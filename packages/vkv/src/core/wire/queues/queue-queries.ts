// The queries of queues, and their replies (PROTOCOL 9).
//
//   payload:    u8 31 · u16 n · job name                     reply: that of a get
//   job:        u8 32 · u16 n · job name                     reply: nothing | job
//   queues:     u8 33 · u16 n · prefix · u8 is exact · u16 n · the queue to continue after      reply: u8 more · summary …
//   dead jobs:  u8 34 · u16 n · queue · u8 with payloads · u16 n · cursor                       reply: (job · u16 n · cursor) …
//
//   job:        u8 state · u32 attempt · u53 ms until it is ready · u16 n · id · u16 n · error · u32 n · payload
//   summary:    u16 n · queue · u53 ready · u53 delayed · u53 running · u53 dead · u53 age of the oldest ready job in ms
import { Reader, Writer, type Millis } from '@coppice/protocol'
import { keyEnd, writeKey } from '../operation-parts.ts'
import { jobNameProblem, queueNameEnd } from './job-names.ts'
import { readName } from './work.ts'

export const QUERY_PAYLOAD = 31
export const QUERY_JOB = 32
export const QUERY_QUEUES = 33
export const QUERY_DEAD_JOBS = 34

export const JOB_STATES = ['ready', 'delayed', 'running', 'dead'] as const

export interface FoundJob {
  readonly state: (typeof JOB_STATES)[number]
  readonly attempt: number
  readonly readyInMs: Millis
  readonly id: Uint8Array
  readonly error: Uint8Array
  /** Empty unless the query has asked for it. */
  readonly payload: Uint8Array
}

export interface QueueSummary {
  readonly name: Uint8Array
  readonly ready: number
  readonly delayed: number
  readonly running: number
  readonly dead: number
  readonly oldestReadyMs: Millis
}

export const isQueueQuery = (kind: number): boolean => kind >= QUERY_PAYLOAD && kind <= QUERY_DEAD_JOBS

/** Encodes a query. `flag` and `cursor` are given for the kinds that have them. */
export function encodeQueueQuery(kind: number, name: Uint8Array, flag?: boolean, cursor?: Uint8Array): Uint8Array {
  const w = new Writer(6 + name.length + (cursor?.length ?? 0))
  w.u8(kind)
  writeKey(w, name)
  if (flag !== undefined) w.u8(flag ? 1 : 0)
  if (cursor !== undefined) writeKey(w, cursor)
  return w.view()
}

/** Returns why the query in [start, end) is invalid, or undefined if it is valid. */
export function queueQueryProblem(b: Uint8Array, start: number, end: number): string | undefined {
  const kind = b[start]!
  const isOfJob = kind <= QUERY_JOB
  let at = isOfJob
    ? keyEnd(b, start + 1, end, 'name of a job')
    : queueNameEnd(b, start + 1, end, 'a query', kind === QUERY_QUEUES)
  if (typeof at === 'string') return at
  const problem = isOfJob ? jobNameProblem(b.subarray(start + 3, at), false) : undefined
  if (problem !== undefined) return problem
  if (!isOfJob && (at === end || b[at++]! > 1)) return 'a query of a queue is truncated, or has unknown flags'
  if (!isOfJob) at = keyEnd(b, at, end, 'cursor', true)
  if (typeof at === 'string') return at
  return at === end ? undefined : `a query of a queue has ${end - at} unexpected trailing bytes`
}

function readJob(r: Reader): FoundJob {
  const head = { state: JOB_STATES[r.u8()]!, attempt: r.u32(), readyInMs: r.u53() }
  return { ...head, id: readName(r), error: readName(r), payload: r.bytes() }
}

export function decodeJob(reply: Uint8Array): FoundJob | undefined {
  return reply.length === 0 ? undefined : readJob(new Reader(reply))
}

/** An empty page is the last one. */
export function decodeDeadJobs(reply: Uint8Array): (FoundJob & { readonly cursor: Uint8Array })[] {
  const jobs = []
  for (const r = new Reader(reply); r.at < r.end;) jobs.push({ ...readJob(r), cursor: readName(r) })
  return jobs
}

export function writeSummary(w: Writer, { name, ready, delayed, running, dead, oldestReadyMs }: QueueSummary): void {
  writeKey(w, name)
  for (const number of [ready, delayed, running, dead, oldestReadyMs]) w.u53(number)
}

export function decodeQueues(reply: Uint8Array): { readonly more: boolean; readonly queues: QueueSummary[] } {
  const r = new Reader(reply)
  const more = r.u8() === 1
  const queues: QueueSummary[] = []
  while (r.at < r.end)
    queues.push({
      name: readName(r),
      ready: r.u53(),
      delayed: r.u53(),
      running: r.u53(),
      dead: r.u53(),
      oldestReadyMs: r.u53(),
    })
  return { more, queues }
}
