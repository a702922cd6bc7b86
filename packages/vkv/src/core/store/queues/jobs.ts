// The life of a job (vkv/13; PROTOCOL 9, rules Q1, Q2, Q3 and Q4):
//
//   enqueue → pending → [offered →] running → deleted, when it is completed
//   running → pending    after a failed attempt, with the backoff; or in its old place, if its worker releases it
//   running → dead       after the last attempt; a retry makes it pending again
//
// Payloads have a table of their own, by job name, so that a claim does not copy them, and large ones can be in the value
// files. They are not part of the history.
import { EMPTY_BYTES, Writer, type Index, type Millis } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import { ID_BYTES, writeOrdered } from '../../table/expiry-index.ts'
import { Table } from '../../table/table.ts'
import { STREAM_QUEUES } from '../../wire/changes.ts'
import { idOf, queueOf, topicOfWorker } from '../../wire/queues/job-names.ts'
import { CHANGE_JOB_REVOKED, type Claim } from '../../wire/queues/work.ts'
import { endOf } from '../lifetimes/session-table.ts'
import { DEAD, isClaimed, PENDING, PLACE_BYTES, QueueRows, RUNNING, type JobRecord } from './queue-rows.ts'

export class Jobs {
  readonly rows = new QueueRows()
  readonly payloads = new Table()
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

  /** Adds a job, or replaces the one with this name. Its payload is b[start, end). */
  enqueue(name: Uint8Array, delayMs: Millis, b: Uint8Array, start: number, end: number): void {
    const { payloads, index } = this
    const old = this.rows.job(name)
    if (old !== undefined) this.#revoke(name, old)
    this.rows.setJob(index, name, old, unclaimed(PENDING, 0, this.#place(delayMs), EMPTY_BYTES))
    const stored = payloads.store(b, start, end)
    payloads.put(payloads.find(name, 0, name.length), index, name, 0, name.length, b, start, end, stored)
  }

  cancel(name: Uint8Array): void {
    const job = this.rows.job(name)
    if (job === undefined) return
    this.#revoke(name, job)
    this.remove(name, job)
  }

  /** Gives a dead job all its attempts again. */
  retry(name: Uint8Array): void {
    const job = this.rows.job(name)
    if (job?.state === DEAD) this.rows.setJob(this.index, name, job, unclaimed(PENDING, 0, this.#place(0), EMPTY_BYTES))
  }

  remove(name: Uint8Array, job: JobRecord): void {
    this.rows.setJob(this.index, name, job, undefined)
    this.payloads.remove(this.payloads.find(name, 0, name.length), this.index)
  }

  /** Begins the next attempt of a pending job. `state` is OFFERED or RUNNING. */
  handOut(name: Uint8Array, session: Index, state: number): Claim {
    const job = this.rows.job(name)!
    const attempt = job.attempt + 1
    this.rows.setJob(this.index, name, job, {
      state,
      attempt,
      session,
      token: this.index,
      place: job.place,
      error: job.error,
    })
    return { id: idOf(name), attempt, version: this.payloads.versionOf(this.payloads.find(name, 0, name.length)) }
  }

  accept(name: Uint8Array, job: JobRecord): void {
    if (job.state !== RUNNING) this.rows.setJob(this.index, name, job, { ...job, state: RUNNING })
  }

  /** Ends a claim without using an attempt. */
  release(name: Uint8Array, job: JobRecord): void {
    this.rows.setJob(this.index, name, job, unclaimed(PENDING, job.attempt - 1, job.place, job.error))
  }

  /** Ends a claim whose attempt has failed. The job may have `attempts` in all. */
  fail(name: Uint8Array, job: JobRecord, attempts: number, backoffMs: Millis, error: Uint8Array): void {
    const isLast = job.attempt >= attempts
    const place = this.#place(isLast ? 0 : backoffMs)
    this.rows.setJob(this.index, name, job, unclaimed(isLast ? DEAD : PENDING, job.attempt, place, error))
  }

  publish(queue: Uint8Array, session: Index, kind: number, payload: Uint8Array): void {
    const topic = topicOfWorker(queue, session)
    this.#changes.change(STREAM_QUEUES, kind, topic, 0, topic.length, payload, 0, payload.length)
  }

  /** Tells a job's worker, if it has one, that its claim has ended. */
  #revoke(name: Uint8Array, job: JobRecord): void {
    if (!isClaimed(job)) return
    const w = new Writer(8 + name.length)
    w.u53(job.token)
    w.raw(idOf(name))
    this.publish(queueOf(name), job.session, CHANGE_JOB_REVOKED, w.view())
  }

  /** Returns a place behind all others with the same time. */
  #place(delayMs: Millis): Uint8Array {
    const place = new Uint8Array(PLACE_BYTES)
    // The index then overwrites the upper half of the position, which is zero.
    writeOrdered(place, PLACE_BYTES - ID_BYTES, this.#places++)
    writeOrdered(place, ID_BYTES, this.index)
    writeOrdered(place, 0, delayMs === 0 ? this.now : endOf(this.now, delayMs))
    return place
  }
}

function unclaimed(state: number, attempt: number, place: Uint8Array, error: Uint8Array): JobRecord {
  return { state, attempt, session: 0, token: 0, place, error }
}
