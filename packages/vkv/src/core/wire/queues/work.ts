// The operation by which a worker reports on its jobs and claims more, and the changes that the store sends to a worker
// (PROTOCOL 9). A worker is a session. A claim is named by its token, the index of the entry that handed out the job.
// The parts in braces belong to the extended form, which needs vkv/14.
//
//   work:     u8 92 · u8 flags · u53 session · u16 n · queue · u16 wanted · [policy] · u16 n · n × report
//             · {u16 unstarted · u16 ahead}
//   policy:   u32 attempts · u8 n · n × u53 backoffMs
//   report:   u8 outcome · u53 token · u16 n · id · [u53 pauseMs · u16 n · error · {u53 earlierMs}]
//   reply:    u8 0 · u53 index · n × u8 was held · u8 flags · (claim · u8 has payload · [u32 n · payload]) …
//             |  u8 4 (the session has ended)
//   claim:    u32 attempt · u53 version of the payload · u16 n · id · {u32 attempts · u8 flags · u53 waitedMs · u8 n · trace}
//   changes:  offered: claim · revoked, replaced: u53 token · id · worker ended: no payload
import { EMPTY_BYTES, MAX_TTL_MS, Reader, readU32, readU53, Writer, type Index, type Millis } from '@coppice/protocol'
import { keyEnd, readU16, writeKey, writeU16 } from '../operation-parts.ts'
import { WRITE_OK } from '../replies/replies.ts'
import { wholeNumber } from '../whole-number.ts'
import { MAX_BACKOFFS, MAX_CONCURRENCY, MAX_JOB_ERROR_BYTES, MAX_JOB_ID_BYTES, queueNameEnd } from './job-names.ts'

export const OP_WORK = 92

const FLAG_POLICY = 1
/** A pause counts from the log time, or the request tells of starts that count towards a rate. */
const FLAG_TIMED = 2
const FLAG_EXTENDED = 4
const FLAG_DEFAULT_ATTEMPTS = 8

const CLAIM_FOLLOWS_LOSS = 1
const CLAIM_TENTATIVE = 2

export const REPLY_WAITING = 1
export const REPLY_EXTENDED = 2
export const REPLY_COUNTS_STARTS = 4

/** The worker runs the job. This accepts an offer or a reserved job. */
export const JOB_KEPT = 0
export const JOB_DONE = 1
export const JOB_FAILED = 2
/** The worker gives back a job that it has not started, and the attempt does not count. */
export const JOB_RELEASED = 3
/** The handler has run, but the attempt does not count. Without a pause, the store paces the job. */
export const JOB_POSTPONED = 4
/** The attempt has failed, and must be the last. */
export const JOB_GIVEN_UP = 5
/** The store had no space for the completion. The attempt does not count, and the store paces the job. */
export const JOB_REFUSED = 6

/** Queue change: the store has handed a job to this waiting worker. The index of the change is the token. */
export const CHANGE_JOB_OFFERED = 0
/** Queue change: a job of this worker was cancelled. Before vkv/14, a replacement also has this effect. */
export const CHANGE_JOB_REVOKED = 1
/** Queue change: the worker's session has ended, and with it all its claims. */
export const CHANGE_WORKER_ENDED = 2
/** Queue change, after an extended request: a job of this worker was replaced. Its attempt may go on. */
export const CHANGE_JOB_REPLACED = 3

export interface RetryPolicy {
  readonly attempts: number
  /** The pauses after the first attempts, for the case that the worker dies. */
  readonly backoffsMs: readonly Millis[]
}

/** When and why a job runs again. */
export interface Retry {
  readonly pauseMs: Millis
  /** Empty for a postponement, and if the store has no room for it. */
  readonly error: Uint8Array
  /** The pause began this long ago. Only a test that skips time has a use for it. */
  readonly earlierMs: Millis
}

export interface JobReport {
  readonly outcome: number
  readonly token: Index
  readonly id: Uint8Array
  /** Present for a failure, a postponement and a refusal. */
  readonly retry?: Retry | undefined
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
  /** A worker that sends this also reports the end of an attempt whose job was cancelled. */
  readonly extension?: WorkExtension | undefined
}

export interface WorkExtension {
  /** Whether a job's own limit of attempts may exceed that of the policy. */
  readonly hasDefaultAttempts: boolean
  /** The number of claims whose handlers have yet to be called. */
  readonly unstarted: number
  /** The number of jobs to reserve after the wanted ones. The worker does not wait for them. */
  readonly ahead: number
}

export interface Claim {
  readonly id: Uint8Array
  readonly attempt: number
  /** The index of the entry that enqueued the job. */
  readonly version: Index
  /** Undefined if the worker must read it. */
  readonly payload?: Uint8Array | undefined
  readonly extension?: ClaimExtension | undefined
}

export interface ClaimExtension {
  /** The number of the last attempt that the job may have. */
  readonly attempts: number
  /** Whether the previous attempt was lost with its worker. */
  readonly followsLoss: boolean
  /** Whether the job may start before the store hears of that. In a reply, this marks the reserved jobs. */
  readonly isTentative: boolean
  /** How long the job has been ready. */
  readonly waitedMs: Millis
  /** The trace context of the enqueue, or nothing. */
  readonly trace: Uint8Array
}

export interface WorkReply {
  /** The token of the claims. */
  readonly index: Index
  /** For each report, whether the worker still held that job. */
  readonly wasHeld: readonly boolean[]
  readonly isWaiting: boolean
  /** Whether the queue has a rate, so that the store must learn of each start. */
  readonly countsStarts: boolean
  readonly claims: readonly Claim[]
}

const hasRetry = (outcome: number): boolean => outcome === JOB_FAILED || outcome >= JOB_POSTPONED

/** With `isTimed`, the entry's time is no earlier than the request's arrival. */
export function encodeWork(request: WorkRequest, isTimed = false): Uint8Array {
  const { session, queue, wanted, policy, reports, extension } = request
  const w = new Writer(32 + queue.length + 32 * reports.length)
  w.u8(OP_WORK)
  w.u8(
    (policy ? FLAG_POLICY : 0) |
      (isTimed || reports.some(({ retry }) => retry) ? FLAG_TIMED : 0) |
      (extension ? FLAG_EXTENDED : 0) |
      (extension?.hasDefaultAttempts ? FLAG_DEFAULT_ATTEMPTS : 0),
  )
  w.u53(session)
  writeKey(w, queue)
  writeU16(w, wanted)
  if (policy) writePolicy(w, policy)
  writeU16(w, reports.length)
  for (const { outcome, token, id, retry } of reports) {
    w.u8(outcome)
    w.u53(token)
    writeKey(w, id)
    if (retry === undefined) continue
    w.u53(retry.pauseMs)
    writeKey(w, retry.error)
    if (extension) w.u53(retry.earlierMs)
  }
  if (extension) {
    writeU16(w, extension.unstarted)
    writeU16(w, extension.ahead)
  }
  return w.view()
}

export const workReadsTime = (b: Uint8Array, start: number): boolean => (b[start + 1]! & FLAG_TIMED) !== 0
export const isExtendedWork = (b: Uint8Array, start: number): boolean => (b[start + 1]! & FLAG_EXTENDED) !== 0

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function workProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (wholeNumber(b, start + 2, end) < 1) return 'work: the session is not a valid id'
  const flags = b[start + 1]!
  const isExtended = isExtendedWork(b, start)
  if (flags >= (isExtended ? 2 * FLAG_DEFAULT_ATTEMPTS : FLAG_EXTENDED)) return `work has unknown flags ${flags}`
  let at = queueNameEnd(b, start + 10, end, 'work')
  if (typeof at === 'string') return at
  if (at + 4 > end || readU16(b, at) > MAX_CONCURRENCY) return 'work is truncated, or claims too many jobs'
  at = (flags & FLAG_POLICY) === 0 ? at + 2 : policyEnd(b, at + 2, end)
  if (typeof at === 'string') return at
  if (at + 2 > end || readU16(b, at) > MAX_CONCURRENCY) return 'work is truncated, or has too many reports'
  const reports = readU16(b, at)
  at += 2
  for (let i = 0; i < reports; i++) {
    at = reportEnd(b, at, end, (flags & FLAG_TIMED) !== 0, isExtended)
    if (typeof at === 'string') return at
  }
  if (at + (isExtended ? 4 : 0) !== end) return 'work is truncated, or has unexpected trailing bytes'
  return isExtended && readU16(b, at + 2) > MAX_CONCURRENCY ? 'work reserves too many jobs' : undefined
}

function policyEnd(b: Uint8Array, at: number, end: number): number | string {
  const count = b[at + 4]!
  const isValid = at + 5 <= end && readU32(b, at) > 0 && count > 0 && count <= MAX_BACKOFFS
  if (!isValid) return 'work: the number of attempts or backoffs is not valid'
  for (let i = 0; i < count; i++) if (!isPause(b, at + 5 + 8 * i, end)) return 'work: a backoff is not valid'
  return at + 5 + 8 * count
}

function reportEnd(b: Uint8Array, at: number, end: number, isTimed: boolean, isExtended: boolean): number | string {
  if (wholeNumber(b, at + 1, end) < 1 || b[at]! > (isExtended ? JOB_REFUSED : JOB_RELEASED))
    return 'work: a report is not valid'
  const idEnd = keyEnd(b, at + 9, end, 'work: id of a job')
  if (typeof idEnd === 'string') return idEnd
  if (idEnd - at - 11 > MAX_JOB_ID_BYTES) return 'work: the id of a job is too long'
  if (!hasRetry(b[at]!)) return idEnd
  if (!isTimed || !isPause(b, idEnd, end)) return 'work: the backoff of a failure is not valid'
  const errorEnd = keyEnd(b, idEnd + 8, end, 'work: error', true)
  if (typeof errorEnd === 'string') return errorEnd
  if (errorEnd - idEnd - 10 > MAX_JOB_ERROR_BYTES) return 'work: an error is too long'
  if (!isExtended) return errorEnd
  return wholeNumber(b, errorEnd, end) < 0 ? 'work: the start of a pause is not valid' : errorEnd + 8
}

export function isPause(b: Uint8Array, at: number, end: number): boolean {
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
  const flags = b[start + 1]!
  const isExtended = isExtendedWork(b, start)
  const queue = readName(r)
  const wanted = readU16(b, r.skip(2))
  const policy = (flags & FLAG_POLICY) === 0 ? undefined : readPolicy(r)
  const reports: JobReport[] = []
  for (let n = readU16(b, r.skip(2)); n > 0; n--) {
    const [outcome, token, id] = [r.u8(), r.u53(), readName(r)]
    const retry = hasRetry(outcome)
      ? { pauseMs: r.u53(), error: readName(r), earlierMs: isExtended ? r.u53() : 0 }
      : undefined
    reports.push({ outcome, token, id, retry })
  }
  const hasDefaultAttempts = (flags & FLAG_DEFAULT_ATTEMPTS) !== 0
  const extension = isExtended
    ? { hasDefaultAttempts, unstarted: readU16(b, r.skip(2)), ahead: readU16(b, r.skip(2)) }
    : undefined
  return { session: readU53(b, start + 2), queue, wanted, policy, reports, extension }
}

export function writePolicy(w: Writer, { attempts, backoffsMs }: RetryPolicy): void {
  w.u32(attempts)
  w.u8(backoffsMs.length)
  for (const ms of backoffsMs) w.u53(ms)
}

export function readPolicy(r: Reader): RetryPolicy {
  const attempts = r.u32()
  const backoffsMs: Millis[] = []
  for (let n = r.u8(); n > 0; n--) backoffsMs.push(r.u53())
  return { attempts, backoffsMs }
}

export function writeClaim(w: Writer, { id, attempt, version, extension }: Claim): void {
  w.u32(attempt)
  w.u53(version)
  writeKey(w, id)
  if (extension === undefined) return
  w.u32(extension.attempts)
  w.u8((extension.followsLoss ? CLAIM_FOLLOWS_LOSS : 0) | (extension.isTentative ? CLAIM_TENTATIVE : 0))
  w.u53(extension.waitedMs)
  writeTrace(w, extension.trace)
}

/** Decodes the payload of an offer. */
export function readClaim(r: Reader): Claim {
  const [attempt, version, id] = [r.u32(), r.u53(), readName(r)]
  return { id, attempt, version, payload: undefined, extension: r.at < r.end ? readExtension(r) : undefined }
}

function readExtension(r: Reader): ClaimExtension {
  const [attempts, flags] = [r.u32(), r.u8()]
  const [followsLoss, isTentative] = [(flags & CLAIM_FOLLOWS_LOSS) !== 0, (flags & CLAIM_TENTATIVE) !== 0]
  return { attempts, followsLoss, isTentative, waitedMs: r.u53(), trace: readTrace(r) }
}

/** Decodes the reply to a request with this many reports. Returns undefined if the worker's session has ended. */
export function decodeWorkReply(bytes: Uint8Array, reports: number): WorkReply | undefined {
  const r = new Reader(bytes)
  if (r.u8() !== WRITE_OK) return undefined
  const index = r.u53()
  const wasHeld: boolean[] = []
  for (let n = reports; n > 0; n--) wasHeld.push(r.u8() === 1)
  const flags = r.u8()
  const claims: Claim[] = []
  while (r.at < r.end) {
    const [attempt, version, id] = [r.u32(), r.u53(), readName(r)]
    const extension = (flags & REPLY_EXTENDED) === 0 ? undefined : readExtension(r)
    claims.push({ id, attempt, version, payload: r.u8() === 1 ? r.bytes() : undefined, extension })
  }
  const isWaiting = (flags & REPLY_WAITING) !== 0
  return { index, wasHeld, isWaiting, countsStarts: (flags & REPLY_COUNTS_STARTS) !== 0, claims }
}

/** Reads bytes that follow their two-byte length. */
export function readName(r: Reader): Uint8Array {
  const start = r.skip(readU16(r.buffer, r.skip(2)))
  return r.buffer.subarray(start, r.at)
}

export function writeTrace(w: Writer, trace: Uint8Array): void {
  w.u8(trace.length)
  w.rawRange(trace, 0, trace.length)
}

function readTrace(r: Reader): Uint8Array {
  const length = r.u8()
  return length === 0 ? EMPTY_BYTES : r.buffer.subarray(r.skip(length), r.at)
}
