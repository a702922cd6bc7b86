// The life of a job (vkv/13 and vkv/14; PROTOCOL 9, rules Q1 to Q4, Q8 and Q9):
//
//   enqueue → pending → [offered or reserved →] running → deleted, when it is completed
//   running → pending    after a failed attempt, with the backoff; or without using an attempt, if it is given back
//   running → dead       after the last attempt; a retry makes it pending again
//   enqueue → blocked    while a former attempt with its id may still run; then → pending
//
// Payloads have a table of their own, by job name, so that a claim does not copy them, and large ones can be in the value
// files. They are not part of the history.
import { backoffMs, EMPTY_BYTES, Writer, type Index, type Millis } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import { ID_BYTES, readOrdered, writeOrdered } from '../../table/expiry-index.ts'
import { Table } from '../../table/table.ts'
import { STREAM_QUEUES } from '../../wire/changes.ts'
import type { StepCursor } from '../../wire/operations/step-cursor.ts'
import { idOf, queueOf, topicOfWorker } from '../../wire/queues/job-names.ts'
import { CHANGE_JOB_REPLACED, CHANGE_JOB_REVOKED, type Retry } from '../../wire/queues/work.ts'
import { endOf } from '../lifetimes/session-table.ts'
import { FormerAttempts, type FormerAttempt } from './former-attempts.ts'
import { asTold, countedErrorBytes, LOSS_MARK, WORKER_ENDED } from './job-errors.ts'
import { countStart, QueueCounters, type Counts } from './queue-counters.ts'
import { APART, APART_LOSSES, BLOCKED, CANCELLED, DEAD, OFFERED, PENDING, REPLACED, RUNNING } from './queue-rows.ts'
import { isClaimed, PLACE_BYTES, QueueRows, type JobRecord } from './queue-rows.ts'
import { WorkerRows } from './worker-rows.ts'

/** The pause after a job's second return, which doubles with each further one. */
const FIRST_RETURN_MS = 1_000
const MAX_RETURN_MS = 3_600_000
const MAX_RETURNS = 255

export class Jobs {
  readonly rows = new QueueRows()
  readonly payloads = new Table()
  readonly workers = new WorkerRows(this.rows)
  readonly formers = new FormerAttempts(this.rows)
  readonly counters = new QueueCounters()
  /** Whether the rules of vkv/14 apply. */
  isExtended = false
  // The context of the entry being applied.
  index: Index = 0
  now: Millis = 0
  #changes!: ChangeSink
  /** The number of places that this entry has given out. */
  #places = 0

  /** Sets the log entry to which the following calls belong. */
  at(index: Index, now: Millis, changes: ChangeSink): this {
    if (index !== this.index) this.#places = 0
    this.index = index
    this.now = now
    this.#changes = changes
    return this
  }

  /** Returns the job's record if this claim on it is still valid. */
  held(name: Uint8Array, session: Index, token: Index): JobRecord | undefined {
    const job = this.rows.job(name)
    return job !== undefined && isClaimed(job) && job.session === session && job.token === token ? job : undefined
  }

  /** Adds the job of the current step, or replaces the one with this name. */
  enqueue(name: Uint8Array, step: StepCursor, b: Uint8Array): void {
    const { payloads, index } = this
    const old = this.rows.job(name)
    if (step.ifAbsent && old !== undefined && old.state !== DEAD) return
    if (old !== undefined && isClaimed(old)) {
      if (!this.isExtended) this.#tell(CHANGE_JOB_REVOKED, name, old)
      else this.formers.set(index, name, undefined, formerOf(old))
      if (this.#hasExtendedWorker(name, old)) this.#tell(CHANGE_JOB_REPLACED, name, old)
    }
    const keepsPlace = this.isExtended && step.delayMs === 0 && old !== undefined && this.#isReady(old)
    const losses = old?.losses ?? 0
    this.#set(name, old, {
      state: this.isExtended && this.formers.get(name) !== undefined ? BLOCKED : pendingState(losses),
      attempt: 0,
      session: 0,
      token: 0,
      place: keepsPlace ? old.place : this.#place(step.delayMs),
      error: EMPTY_BYTES,
      since: this.#since,
      attempts: step.attempts,
      returns: 0,
      losses,
      trace: step.trace,
    })
    const stored = payloads.store(b, step.valueStart, step.valueEnd)
    const handle = payloads.find(name, 0, name.length)
    payloads.put(handle, index, name, 0, name.length, b, step.valueStart, step.valueEnd, stored)
  }

  cancel(name: Uint8Array): void {
    const job = this.rows.job(name)
    const former = this.formers.get(name)
    const running = job !== undefined && isClaimed(job) ? formerOf(job) : former
    if (job !== undefined) this.remove(name, job)
    if (running?.state !== REPLACED) return
    this.#tell(CHANGE_JOB_REVOKED, name, running)
    // Other workers do not report the end of an attempt that they have lost.
    const reportsEnd = this.#hasExtendedWorker(name, running)
    this.formers.set(this.index, name, former, reportsEnd ? { ...running, state: CANCELLED } : undefined)
  }

  /** Gives a dead job all its attempts again. */
  retry(name: Uint8Array): void {
    const job = this.rows.job(name)
    if (job?.state === DEAD)
      this.#set(name, job, { ...this.#unclaimed(job, 0, this.#place(0)), error: EMPTY_BYTES, returns: 0 })
  }

  remove(name: Uint8Array, job: JobRecord): void {
    this.#set(name, job, undefined)
    this.payloads.remove(this.payloads.find(name, 0, name.length), this.index)
  }

  /** Removes a claimed job whose attempt has succeeded. */
  complete(name: Uint8Array, job: JobRecord, counts: Counts): void {
    if (job.state !== RUNNING) countStart(counts, job, this.now)
    this.remove(name, job)
    counts.completed++
  }

  /** Begins the next attempt of a pending job. `state` is one of CLAIMED. */
  handOut(name: Uint8Array, job: JobRecord, session: Index, state: number): void {
    this.#set(name, job, { ...job, state, attempt: job.attempt + 1, session, token: this.index, since: this.#since })
  }

  accept(name: Uint8Array, job: JobRecord): void {
    if (job.state !== RUNNING) this.#set(name, job, { ...job, state: RUNNING })
  }

  /** Ends a claim whose handler has not started. */
  release(name: Uint8Array, job: JobRecord): void {
    this.#set(name, job, this.#unclaimed(job, job.attempt - 1, job.place))
  }

  /** Ends a claim that a dead worker has not accepted. The job may have killed that worker, so it is never tentative again. */
  takeBack(name: Uint8Array, job: JobRecord): void {
    const losses = this.isExtended ? Math.max(job.losses, 1) : 0
    this.#set(name, job, { ...this.#unclaimed(job, job.attempt - 1, job.place), losses })
  }

  /**
   * Ends a claim without using an attempt. A job that comes back again and again waits longer each time. After a `refusal` of
   * its completion, it waits even the first time.
   */
  giveBack(name: Uint8Array, job: JobRecord, refusal?: Uint8Array): void {
    const returns = Math.max(job.returns, refusal === undefined ? 0 : 1)
    const place = returns === 0 ? job.place : this.#place(backoffMs(returns - 1, FIRST_RETURN_MS, MAX_RETURN_MS))
    const next = this.#unclaimed(job, job.attempt - 1, place)
    this.#set(name, job, {
      ...next,
      error: refusal?.length ? refusal : asTold(job.error),
      returns: Math.min(returns + 1, MAX_RETURNS),
    })
  }

  postpone(name: Uint8Array, job: JobRecord, { pauseMs, earlierMs }: Retry): void {
    if (pauseMs === 0) return this.giveBack(name, job)
    const next = this.#unclaimed(job, job.attempt - 1, this.#place(pauseMs, earlierMs))
    this.#set(name, job, { ...next, error: asTold(job.error) })
  }

  /** Ends a claim whose attempt has failed. The job may have `attempts` in all. */
  fail(name: Uint8Array, job: JobRecord, attempts: number, retry: Retry, losses = job.losses): void {
    const isLast = job.attempt >= attempts
    const next = this.#unclaimed(
      job,
      job.attempt,
      isLast ? this.#place(0) : this.#place(retry.pauseMs, retry.earlierMs),
    )
    this.#set(name, job, { ...next, state: isLast ? DEAD : pendingState(losses), error: retry.error, losses })
  }

  /** Fails the attempt of a worker that has died. */
  lose(name: Uint8Array, job: JobRecord, attempts: number, pauseMs: Millis): void {
    if (!this.isExtended) return this.fail(name, job, attempts, { pauseMs, error: WORKER_ENDED, earlierMs: 0 })
    const losses = job.attempt + 1 === attempts ? APART_LOSSES : Math.min(job.losses + 1, APART_LOSSES)
    this.fail(name, job, attempts, { pauseMs, error: LOSS_MARK, earlierMs: 0 }, losses)
  }

  /** Lets the job that has waited for this attempt start. */
  endFormer(name: Uint8Array, former: FormerAttempt): void {
    this.formers.set(this.index, name, former, undefined)
    const job = this.rows.job(name)
    if (job !== undefined) this.#set(name, job, { ...job, state: pendingState(job.losses) })
  }

  /** The bytes that the job's error counts towards quotas. */
  errorBytesOf(name: Uint8Array): number {
    return countedErrorBytes(this.rows.job(name)?.error ?? EMPTY_BYTES)
  }

  publish(queue: Uint8Array, session: Index, kind: number, payload: Uint8Array): void {
    const topic = topicOfWorker(queue, session)
    this.#changes.change(STREAM_QUEUES, kind, topic, 0, topic.length, payload, 0, payload.length)
  }

  get #since(): Millis | undefined {
    return this.isExtended ? this.now : undefined
  }

  #isReady(job: JobRecord): boolean {
    return job.state !== DEAD && !isClaimed(job) && readOrdered(job.place, 0) <= this.now
  }

  #set(name: Uint8Array, old: JobRecord | undefined, next: JobRecord | undefined): void {
    this.rows.setJob(this.index, name, old, next)
    const growth = countedErrorBytes(next?.error ?? EMPTY_BYTES) - countedErrorBytes(old?.error ?? EMPTY_BYTES)
    if (growth !== 0) this.payloads.onResize?.(name, 0, name.length, 0, growth)
  }

  #unclaimed(job: JobRecord, attempt: number, place: Uint8Array): JobRecord {
    return { ...job, state: pendingState(job.losses), attempt, session: 0, token: 0, place, since: this.#since }
  }

  #hasExtendedWorker(name: Uint8Array, { session }: Pick<JobRecord, 'session'>): boolean {
    return this.workers.get(queueOf(name), session)!.isExtended
  }

  /** Tells a worker that its claim has ended. */
  #tell(kind: number, name: Uint8Array, { session, token }: Pick<JobRecord, 'session' | 'token'>): void {
    const w = new Writer(8 + name.length)
    w.u53(token)
    w.raw(idOf(name))
    this.publish(queueOf(name), session, kind, w.view())
  }

  /** Returns a place behind all others with the same time. */
  #place(delayMs: Millis, earlierMs: Millis = 0): Uint8Array {
    const place = new Uint8Array(PLACE_BYTES)
    const from = Math.max(0, this.now - earlierMs)
    // The index then overwrites the upper half of the position, which is zero.
    writeOrdered(place, PLACE_BYTES - ID_BYTES, this.#places++)
    writeOrdered(place, ID_BYTES, this.index)
    writeOrdered(place, 0, delayMs === 0 ? from : endOf(from, delayMs))
    return place
  }
}

const pendingState = (losses: number): number => (losses === APART_LOSSES ? APART : PENDING)

function formerOf({ state, session, token }: JobRecord): FormerAttempt {
  return { state: REPLACED, isAccepted: state !== OFFERED, session, token }
}
