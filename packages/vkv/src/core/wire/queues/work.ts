// The operation by which a worker reports on its jobs and claims more, and the changes that the store sends to a worker
// (PROTOCOL 9). A worker is a session. A claim is named by its token, the index of the entry that handed out the job.
//
//   work:     u8 92 · u8 flags · u53 session · u16 n · queue · u16 wanted · [policy] · u16 n · n × report
//   policy:   u32 attempts · u8 n · n × u53 backoffMs
//   report:   u8 outcome · u53 token · u16 n · id · [u53 backoffMs · u16 n · error]        the last two for a failure
//   reply:    u8 0 · u53 index · n × u8 was held · u8 is waiting · (claim · u8 has payload · [u32 n · payload]) …
//             |  u8 4 (the session has ended)
//   claim:    u32 attempt · u53 version of the payload · u16 n · id
//   changes:  offered: claim · revoked: u53 token · id · worker ended: no payload
import { MAX_TTL_MS, Reader, readU32, readU53, Writer, type Index, type Millis } from '@coppice/protocol'
import { keyEnd, readU16, writeKey, writeU16 } from '../operation-parts.ts'
import { WRITE_OK } from '../replies/replies.ts'
import { wholeNumber } from '../whole-number.ts'
import { MAX_BACKOFFS, MAX_CONCURRENCY, MAX_JOB_ERROR_BYTES, MAX_JOB_ID_BYTES, queueNameEnd } from './job-names.ts'

export const OP_WORK = 92

const FLAG_POLICY = 1
/** Some report is a failure, whose backoff counts from the log time. */
const FLAG_TIMED = 2

/** The worker runs the job. This accepts an offer. */
export const JOB_KEPT = 0
export const JOB_DONE = 1
export const JOB_FAILED = 2
/** The worker gives the job back, and the attempt does not count. */
export const JOB_RELEASED = 3

/** Queue change: the store has handed a job to this waiting worker. The index of the change is the token. */
export const CHANGE_JOB_OFFERED = 0
/** Queue change: a job of this worker was cancelled or replaced. */
export const CHANGE_JOB_REVOKED = 1
/** Queue change: the worker's session has ended, and with it all its claims. */
export const CHANGE_WORKER_ENDED = 2

export interface RetryPolicy {
  readonly attempts: number
  /** The pauses after the first attempts, for the case that the worker dies. */
  readonly backoffsMs: readonly Millis[]
}

export interface JobReport {
  readonly outcome: number
  readonly token: Index
  readonly id: Uint8Array
  /** Present if the outcome is JOB_FAILED. */
  readonly failure?: { readonly backoffMs: Millis; readonly error: Uint8Array } | undefined
}

export interface WorkRequest {
  readonly session: Index
  readonly queue: Uint8Array
  /** The number of jobs to claim. If fewer are ready, the worker waits for an offer. */
  readonly wanted: number
  /**
   * Present in a worker's first request, and whenever it may have missed a reply or a change. Such a request reports on
   * all jobs that the worker knows of, and the store releases its other ones.
   */
  readonly policy?: RetryPolicy | undefined
  readonly reports: readonly JobReport[]
}

export interface Claim {
  readonly id: Uint8Array
  readonly attempt: number
  /** The index of the entry that enqueued the job. */
  readonly version: Index
  /** Undefined if the worker must read it. */
  readonly payload?: Uint8Array | undefined
}

export interface WorkReply {
  /** The token of the claims. */
  readonly index: Index
  /** For each report, whether the worker still held that job. */
  readonly wasHeld: readonly boolean[]
  readonly isWaiting: boolean
  readonly claims: readonly Claim[]
}

export function encodeWork({ session, queue, wanted, policy, reports }: WorkRequest): Uint8Array {
  const w = new Writer(32 + queue.length + 32 * reports.length)
  w.u8(OP_WORK)
  w.u8((policy ? FLAG_POLICY : 0) | (reports.some(({ failure }) => failure) ? FLAG_TIMED : 0))
  w.u53(session)
  writeKey(w, queue)
  writeU16(w, wanted)
  if (policy) writePolicy(w, policy)
  writeU16(w, reports.length)
  for (const { outcome, token, id, failure } of reports) {
    w.u8(outcome)
    w.u53(token)
    writeKey(w, id)
    if (failure === undefined) continue
    w.u53(failure.backoffMs)
    writeKey(w, failure.error)
  }
  return w.view()
}

export const workReadsTime = (b: Uint8Array, start: number): boolean => (b[start + 1]! & FLAG_TIMED) !== 0

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function workProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (wholeNumber(b, start + 2, end) < 1) return 'work: the session is not a valid id'
  const flags = b[start + 1]!
  if (flags > (FLAG_POLICY | FLAG_TIMED)) return `work has unknown flags ${flags}`
  let at = queueNameEnd(b, start + 10, end, 'work')
  if (typeof at === 'string') return at
  if (at + 4 > end || readU16(b, at) > MAX_CONCURRENCY) return 'work is truncated, or claims too many jobs'
  at = (flags & FLAG_POLICY) === 0 ? at + 2 : policyEnd(b, at + 2, end)
  if (typeof at === 'string') return at
  if (at + 2 > end || readU16(b, at) > MAX_CONCURRENCY) return 'work is truncated, or has too many reports'
  const reports = readU16(b, at)
  at += 2
  for (let i = 0; i < reports; i++) {
    at = reportEnd(b, at, end, (flags & FLAG_TIMED) !== 0)
    if (typeof at === 'string') return at
  }
  return at === end ? undefined : `work: ${end - at} unexpected trailing bytes`
}

function policyEnd(b: Uint8Array, at: number, end: number): number | string {
  const count = b[at + 4]!
  const isValid = at + 5 <= end && readU32(b, at) > 0 && count > 0 && count <= MAX_BACKOFFS
  if (!isValid) return 'work: the number of attempts or backoffs is not valid'
  for (let i = 0; i < count; i++) if (!isBackoff(b, at + 5 + 8 * i, end)) return 'work: a backoff is not valid'
  return at + 5 + 8 * count
}

function reportEnd(b: Uint8Array, at: number, end: number, isTimed: boolean): number | string {
  if (wholeNumber(b, at + 1, end) < 1 || b[at]! > JOB_RELEASED) return 'work: a report is not valid'
  const idEnd = keyEnd(b, at + 9, end, 'work: id of a job')
  if (typeof idEnd === 'string') return idEnd
  if (idEnd - at - 11 > MAX_JOB_ID_BYTES) return 'work: the id of a job is too long'
  if (b[at] !== JOB_FAILED) return idEnd
  if (!isTimed || !isBackoff(b, idEnd, end)) return 'work: the backoff of a failure is not valid'
  const errorEnd = keyEnd(b, idEnd + 8, end, 'work: error', true)
  return typeof errorEnd === 'number' && errorEnd - idEnd - 10 > MAX_JOB_ERROR_BYTES
    ? 'work: an error is too long'
    : errorEnd
}

function isBackoff(b: Uint8Array, at: number, end: number): boolean {
  const ms = wholeNumber(b, at, end)
  return ms >= 0 && ms <= MAX_TTL_MS
}

/** Returns the queue of the valid operation at `start`. */
export function queueOfWork(b: Uint8Array, start: number): Uint8Array {
  return b.subarray(start + 12, start + 12 + readU16(b, start + 10))
}

/** Decodes the valid operation at `start`. The bytes of the result are views into `b`. */
export function decodeWork(b: Uint8Array, start: number): WorkRequest {
  const r = new Reader(b, start + 10)
  const queue = readName(r)
  const wanted = readU16(b, r.skip(2))
  const policy = (b[start + 1]! & FLAG_POLICY) === 0 ? undefined : readPolicy(r)
  const reports: JobReport[] = []
  for (let n = readU16(b, r.skip(2)); n > 0; n--) {
    const [outcome, token, id] = [r.u8(), r.u53(), readName(r)]
    const failure = outcome === JOB_FAILED ? { backoffMs: r.u53(), error: readName(r) } : undefined
    reports.push({ outcome, token, id, failure })
  }
  return { session: readU53(b, start + 2), queue, wanted, policy, reports }
}

export function writePolicy(w: Writer, { attempts, backoffsMs }: RetryPolicy): void {
  w.u32(attempts)
  w.u8(backoffsMs.length)
  for (const ms of backoffsMs) w.u53(ms)
}

export function readPolicy(r: Reader): RetryPolicy {
  return { attempts: r.u32(), backoffsMs: Array.from({ length: r.u8() }, () => r.u53()) }
}

export function writeClaim(w: Writer, { id, attempt, version }: Claim): void {
  w.u32(attempt)
  w.u53(version)
  writeKey(w, id)
}

export function readClaim(r: Reader): Claim {
  return { attempt: r.u32(), version: r.u53(), id: readName(r) }
}

/** Decodes the reply to a request with this many reports. Returns undefined if the worker's session has ended. */
export function decodeWorkReply(bytes: Uint8Array, reports: number): WorkReply | undefined {
  const r = new Reader(bytes)
  if (r.u8() !== WRITE_OK) return undefined
  const index = r.u53()
  const wasHeld = Array.from({ length: reports }, () => r.u8() === 1)
  const isWaiting = r.u8() === 1
  const claims: Claim[] = []
  while (r.at < r.end) {
    const { id, attempt, version } = readClaim(r)
    claims.push({ id, attempt, version, payload: r.u8() === 1 ? r.bytes() : undefined })
  }
  return { index, wasHeld, isWaiting, claims }
}

/** Reads bytes that follow their two-byte length. */
export function readName(r: Reader): Uint8Array {
  const start = r.skip(readU16(r.buffer, r.skip(2)))
  return r.buffer.subarray(start, r.at)
}
