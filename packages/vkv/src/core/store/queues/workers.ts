// Hands the jobs of queues to workers (vkv/13; PROTOCOL 9, rules Q5, Q6 and Q7). A worker is a session. It claims ready jobs
// in its requests, and waits if there are too few. The entry that makes a job ready then offers it to the worker that has
// waited longest, which saves that worker a round trip through the log.
//
// A waiting worker may be dead. It therefore gets only one offer, and the offer uses no attempt until it is accepted.
import {
  EMPTY_BYTES,
  MAX_STORED_REPLY_BYTES,
  Reader,
  readU53,
  Writer,
  type Index,
  type Millis,
} from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import { EXPIRY_QUEUE, ID_BYTES, readOrdered, writeOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import { ascii } from '../../wire/etcd/reserved-keys.ts'
import { jobName, MAX_JOB_ID_BYTES } from '../../wire/queues/job-names.ts'
import { CHANGE_JOB_OFFERED, CHANGE_WORKER_ENDED, JOB_DONE, JOB_KEPT } from '../../wire/queues/work.ts'
import { readPolicy, writeClaim, writePolicy } from '../../wire/queues/work.ts'
import type { JobReport, RetryPolicy, WorkRequest } from '../../wire/queues/work.ts'
import { WRITE_OK, WRITE_SESSION_ENDED } from '../../wire/replies/replies.ts'
import type { Jobs } from './jobs.ts'
import { OFFERED, PENDING, PLACE_BYTES, RUNNING, WAITING, WAKE_UP, WORKER, type QueueRows } from './queue-rows.ts'

/** One entry makes at most this many offers for a queue. A tick continues with the rest. */
const MAX_OFFERS = 256
/** A reply takes payloads up to this size in all, and claims for as long as it can be stored for a retry. */
const MAX_REPLY_PAYLOAD_BYTES = 48 * 1024
const MAX_CLAIM_BYTES = 32 + MAX_JOB_ID_BYTES
const WORKER_ENDED = ascii('the worker ended or fell silent while it ran the job')

interface Worker {
  /** The index of the entry at which it began to wait, or 0. */
  readonly waitingAt: Index
  readonly policy: RetryPolicy
}

export class Workers {
  readonly #jobs: Jobs
  readonly #rows: QueueRows
  readonly #expiries: ExpiryIndex
  readonly #value = new Writer(128)

  /** Before each call, the caller must pass the current entry to `jobs.at`. */
  constructor(jobs: Jobs, expiries: ExpiryIndex) {
    this.#jobs = jobs
    this.#rows = jobs.rows
    this.#expiries = expiries
  }

  /** Applies a worker's request. `isAlive` says whether the caller has such a session. */
  work(request: WorkRequest, isAlive: boolean, out: Writer): void {
    const { queue, session, reports } = request
    const old = this.#load(queue, session)
    const policy = request.policy ?? old?.policy
    if (!isAlive || policy === undefined) return out.u8(WRITE_SESSION_ENDED)
    const start = out.length
    out.u8(WRITE_OK)
    out.u53(this.#jobs.index)
    for (const report of reports) out.u8(this.#report(request, policy, report) ? 1 : 0)
    // The worker has not seen an offer that it does not mention, or cannot take it.
    this.#releaseAll(OFFERED, queue, session, [])
    if (request.policy !== undefined) this.#releaseAll(RUNNING, queue, session, reports)
    const isWaiting = this.#claim(request, out, start)
    const waitingAt = isWaiting ? this.#jobs.index : 0
    if (request.policy !== undefined || waitingAt !== old!.waitingAt)
      this.#save(queue, session, old, { waitingAt, policy })
    this.dispatch(queue)
  }

  /** Offers ready jobs to waiting workers, and returns how many. Must follow every change of a queue's pending jobs or waiting workers. */
  dispatch(queue: Uint8Array): number {
    const jobs = this.#jobs
    for (let offers = 0; ; offers++) {
      const waiter = this.#rows.at(WAITING, queue).first()
      const next = waiter && this.#rows.at(PENDING, queue).first()
      if (next === undefined || readOrdered(next, 0) > jobs.now || offers === MAX_OFFERS) {
        this.#wakeAt(queue, next === undefined ? 0 : Math.max(readOrdered(next, 0), jobs.now + 1))
        return offers
      }
      const session = readOrdered(waiter!, ID_BYTES)
      const worker = this.#load(queue, session)!
      this.#save(queue, session, worker, { ...worker, waitingAt: 0 })
      const w = this.#value
      w.reset()
      writeClaim(w, jobs.handOut(jobName(queue, next, PLACE_BYTES), session, OFFERED))
      jobs.publish(queue, session, CHANGE_JOB_OFFERED, w.view())
    }
  }

  /** Takes the jobs from a session that has ended, and returns how many were running. */
  *endSession(session: Index): Job<number> {
    const jobs = this.#jobs
    let failed = 0
    if (this.#rows.table.count === 0) return failed
    for (const queue of this.#rows.at(WORKER, EMPTY_BYTES, session).all()) {
      const worker = this.#load(queue, session)!
      const { attempts, backoffsMs } = worker.policy
      this.#save(queue, session, worker, undefined)
      this.#releaseAll(OFFERED, queue, session, [])
      for (const id of this.#rows.at(RUNNING, queue, session).all()) {
        const name = jobName(queue, id)
        const job = this.#rows.job(name)!
        jobs.fail(name, job, attempts, backoffsMs[Math.min(job.attempt, backoffsMs.length) - 1]!, WORKER_ENDED)
        failed++
        yield
      }
      jobs.publish(queue, session, CHANGE_WORKER_ENDED, EMPTY_BYTES)
      this.dispatch(queue)
    }
    return failed
  }

  /** Returns whether the worker held the job. */
  #report({ queue, session }: WorkRequest, { attempts }: RetryPolicy, report: JobReport): boolean {
    const jobs = this.#jobs
    const { outcome, failure } = report
    const name = jobName(queue, report.id)
    const job = jobs.held(name, session, report.token)
    if (job === undefined) return false
    if (failure !== undefined) jobs.fail(name, job, attempts, failure.backoffMs, failure.error)
    else if (outcome === JOB_DONE) jobs.remove(name, job)
    else if (outcome === JOB_KEPT) jobs.accept(name, job)
    else jobs.release(name, job)
    return true
  }

  /** Releases the worker's jobs of one state, except those with a report in `kept`. */
  #releaseAll(state: number, queue: Uint8Array, session: Index, kept: readonly JobReport[]): void {
    if (this.#rows.at(state, queue, session).first() === undefined) return
    const claims = new Set(kept.map(({ token, id }) => `${token} ${id.join()}`))
    for (const id of this.#rows.at(state, queue, session).all()) {
      const name = jobName(queue, id)
      const job = this.#rows.job(name)!
      if (!claims.has(`${job.token} ${id.join()}`)) this.#jobs.release(name, job)
    }
  }

  /** Completes the reply that begins at `start`. Returns whether the worker wants more jobs than are ready. */
  #claim({ queue, session, wanted, policy }: WorkRequest, out: Writer, start: number): boolean {
    const { payloads, now } = this.#jobs
    const flagAt = out.length
    out.u8(0)
    for (
      let claimed = 0;
      claimed < wanted && out.length - start + MAX_CLAIM_BYTES <= MAX_STORED_REPLY_BYTES;
      claimed++
    ) {
      const next = this.#rows.at(PENDING, queue).first()
      if (next === undefined || readOrdered(next, 0) > now) {
        out.buffer[flagAt] = 1
        return true
      }
      const name = jobName(queue, next, PLACE_BYTES)
      writeClaim(out, this.#jobs.handOut(name, session, RUNNING))
      const handle = payloads.find(name, 0, name.length)
      const length = payloads.valueLengthOf(handle)
      // A reply is lost with any of its payloads. The request after a lost reply has a policy, and must not meet that again.
      const isIncluded = policy === undefined && out.length - start + length <= MAX_REPLY_PAYLOAD_BYTES
      out.u8(isIncluded ? 1 : 0)
      if (!isIncluded) continue
      out.u32(length)
      payloads.writeValue(handle, out)
    }
    return false
  }

  /** Schedules the one tick that a queue needs, or none if `at` is 0. */
  #wakeAt(queue: Uint8Array, at: Millis): void {
    const { index } = this.#jobs
    const row = this.#rows.at(WAKE_UP, queue).get()
    const before = row === undefined ? 0 : readU53(row, 0)
    if (before === at) return
    if (before !== 0) this.#expiries.remove(index, before, EXPIRY_QUEUE, queue, 0, queue.length)
    if (at === 0) return this.#rows.remove(index)
    this.#expiries.add(index, at, EXPIRY_QUEUE, queue, 0, queue.length)
    this.#value.reset()
    this.#value.u53(at)
    this.#rows.put(index, this.#value.view())
  }

  #load(queue: Uint8Array, session: Index): Worker | undefined {
    const row = this.#rows.at(WORKER, EMPTY_BYTES, session, queue).get()
    return row && { waitingAt: readU53(row, 0), policy: readPolicy(new Reader(row, 8)) }
  }

  #save(queue: Uint8Array, session: Index, old: Worker | undefined, next: Worker | undefined): void {
    const { index } = this.#jobs
    const id = new Uint8Array(ID_BYTES)
    writeOrdered(id, 0, session)
    if (old?.waitingAt) this.#rows.at(WAITING, queue, old.waitingAt, id).remove(index)
    if (next?.waitingAt) this.#rows.at(WAITING, queue, next.waitingAt, id).put(index)
    const row = this.#rows.at(WORKER, EMPTY_BYTES, session, queue)
    if (next === undefined) return row.remove(index)
    const w = this.#value
    w.reset()
    w.u53(next.waitingAt)
    writePolicy(w, next.policy)
    row.put(index, w.view())
  }
}
