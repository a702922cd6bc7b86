// Applies the requests of workers, and the end of their sessions (PROTOCOL 9, rules Q4, Q5, Q7 and Q13). A worker reports on its
// jobs and claims ready ones in one request, and waits if there are too few.
import { EMPTY_BYTES, MAX_STORED_REPLY_BYTES, type Index, type Writer } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import { idOf, jobName, MAX_JOB_ID_BYTES, MAX_TRACE_BYTES } from '../../wire/queues/job-names.ts'
import { CHANGE_WORKER_ENDED, JOB_DONE, JOB_GIVEN_UP, JOB_KEPT, JOB_POSTPONED } from '../../wire/queues/work.ts'
import {
  JOB_REFUSED,
  JOB_RELEASED,
  REPLY_COUNTS_STARTS,
  REPLY_EXTENDED,
  REPLY_WAITING,
} from '../../wire/queues/work.ts'
import type { JobReport, WorkRequest } from '../../wire/queues/work.ts'
import { WRITE_OK, WRITE_SESSION_ENDED } from '../../wire/replies/replies.ts'
import { mayBeTentative, type Claimant, type Dispatcher } from './dispatcher.ts'
import type { Jobs } from './jobs.ts'
import { Limit } from './limit.ts'
import { countStart, type Counts } from './queue-counters.ts'
import { CANCELLED, OFFERED, REPLACED, RESERVED, RUNNING, type JobRecord, type QueueRows } from './queue-rows.ts'
import { attemptsOf, type Worker } from './worker-rows.ts'

/** A reply takes payloads up to this size in all, and claims for as long as it can be stored for a retry. */
const MAX_REPLY_PAYLOAD_BYTES = 48 * 1024
const MAX_CLAIM_BYTES = 32 + MAX_JOB_ID_BYTES
const MAX_EXTENDED_CLAIM_BYTES = MAX_CLAIM_BYTES + 16 + MAX_TRACE_BYTES

export class Workers {
  readonly #jobs: Jobs
  readonly #rows: QueueRows
  readonly #dispatcher: Dispatcher

  /** Before each call, the caller must pass the current entry to `jobs.at`. */
  constructor(jobs: Jobs, dispatcher: Dispatcher) {
    this.#jobs = jobs
    this.#rows = jobs.rows
    this.#dispatcher = dispatcher
  }

  /** Applies a worker's request. `isAlive` says whether the caller has such a session. */
  work(request: WorkRequest, isAlive: boolean, out: Writer): void {
    const jobs = this.#jobs
    const { queue, session, reports, extension } = request
    const old = jobs.workers.get(queue, session)
    const policy = request.policy ?? old?.policy
    if (!isAlive || policy === undefined) return out.u8(WRITE_SESSION_ENDED)
    const isExtended = extension !== undefined
    const worker = { waitingAt: 0, policy, isExtended, hasDefaultAttempts: extension?.hasDefaultAttempts ?? false }
    const counts = jobs.counters.of(queue)
    const start = out.length
    out.u8(WRITE_OK)
    out.u53(jobs.index)
    /** The claims that end although their handlers have not started. A rate has not counted the reserved ones. */
    let unused = 0
    for (const report of reports) {
      const name = jobName(queue, report.id)
      const job = jobs.held(name, session, report.token)
      if (job !== undefined) this.#report(name, job, worker, report, counts)
      if (job !== undefined && job.state !== RESERVED && isExtended && report.outcome === JOB_RELEASED) unused++
      out.u8(job !== undefined || this.#reportFormer(name, session, report) ? 1 : 0)
    }
    // The worker has not seen an offer that it does not mention, or cannot take it.
    unused += this.#releaseAll(OFFERED, queue, session, [])
    if (request.policy !== undefined) {
      unused += this.#releaseAll(RUNNING, queue, session, reports)
      this.#releaseAll(RESERVED, queue, session, [])
    }
    this.#endFormers(queue, session, request.policy && reports)
    const limit = Limit.of(this.#rows, queue)
    limit?.onClaims(session, -unused)
    limit?.onStarts(session, extension?.unstarted ?? 0, jobs.now)
    const waitingAt = this.#claim(request, { session, worker, limit }, out, start) ? jobs.index : 0
    if (request.policy !== undefined || waitingAt !== old!.waitingAt || isExtended !== old!.isExtended)
      jobs.workers.set(jobs.index, queue, session, old, { ...worker, waitingAt })
    this.#dispatcher.dispatch(queue)
  }

  /** Takes the jobs from a session that has ended, and returns how many were running. `isClosed` means an orderly end. */
  *endSession(session: Index, isClosed: boolean): Job<number> {
    const jobs = this.#jobs
    let ended = 0
    if (this.#rows.table.count === 0) return ended
    for (const queue of jobs.workers.queuesOf(session)) {
      const worker = jobs.workers.get(queue, session)!
      const { backoffsMs } = worker.policy
      jobs.workers.set(jobs.index, queue, session, worker, undefined)
      for (const state of [OFFERED, RESERVED]) {
        for (const [name, job] of this.#claimsOf(state, queue, session)) {
          if (isClosed) jobs.release(name, job)
          else jobs.takeBack(name, job)
          yield
        }
      }
      this.#endFormers(queue, session, [])
      for (const [name, job] of this.#claimsOf(RUNNING, queue, session)) {
        if (isClosed && jobs.isExtended) jobs.giveBack(name, job)
        else {
          jobs.lose(name, job, attemptsOf(job, worker), backoffsMs[Math.min(job.attempt, backoffsMs.length) - 1]!)
          jobs.counters.of(queue).failed++
        }
        ended++
        yield
      }
      const limit = Limit.of(this.#rows, queue)
      limit?.onStarts(session, 0, jobs.now)
      limit?.save(jobs.index)
      jobs.publish(queue, session, CHANGE_WORKER_ENDED, EMPTY_BYTES)
      this.#dispatcher.dispatch(queue)
    }
    return ended
  }

  #report(name: Uint8Array, job: JobRecord, worker: Worker, { outcome, retry }: JobReport, counts: Counts): void {
    const jobs = this.#jobs
    if (outcome === JOB_DONE) return jobs.complete(name, job, counts)
    if (job.state !== RUNNING && outcome !== JOB_RELEASED) countStart(counts, job, jobs.now)
    if (outcome === JOB_KEPT) jobs.accept(name, job)
    else if (retry === undefined) jobs.release(name, job)
    else if (outcome === JOB_POSTPONED) jobs.postpone(name, job, retry)
    else if (outcome === JOB_REFUSED) jobs.giveBack(name, job, retry.error)
    else {
      jobs.fail(name, job, outcome === JOB_GIVEN_UP ? 0 : attemptsOf(job, worker), retry)
      counts.failed++
    }
  }

  /** Returns whether the attempt may go on. Its outcome has no effect on the job that has its id now. */
  #reportFormer(name: Uint8Array, session: Index, { outcome, token }: JobReport): boolean {
    const jobs = this.#jobs
    const former = jobs.formers.get(name)
    if (former?.session !== session || former.token !== token) return false
    if (outcome === JOB_KEPT) jobs.formers.set(jobs.index, name, former, { ...former, isAccepted: true })
    else jobs.endFormer(name, former)
    return former.state === REPLACED
  }

  /** Releases the worker's jobs of one state, except those with a report in `kept`, and returns their number. */
  #releaseAll(state: number, queue: Uint8Array, session: Index, kept: readonly JobReport[]): number {
    let released = 0
    if (this.#rows.at(state, queue, session).first() === undefined) return released
    const claims = claimsIn(kept)
    for (const [name, job] of this.#claimsOf(state, queue, session)) {
      if (claims.has(claimName(job.token, idOf(name)))) continue
      this.#jobs.release(name, job)
      released++
    }
    return released
  }

  *#claimsOf(state: number, queue: Uint8Array, session: Index): Generator<[name: Uint8Array, job: JobRecord]> {
    for (const id of this.#rows.at(state, queue, session).all()) {
      const name = jobName(queue, id)
      yield [name, this.#rows.job(name)!]
    }
  }

  /** Ends the former attempts that the worker has not accepted, and those that are missing from a list of all that it knows. */
  #endFormers(queue: Uint8Array, session: Index, known: readonly JobReport[] | undefined): void {
    const jobs = this.#jobs
    if (!jobs.formers.areIn(queue)) return
    const claims = known && claimsIn(known)
    for (const state of [REPLACED, CANCELLED]) {
      for (const id of this.#rows.at(state, queue, session).all()) {
        const name = jobName(queue, id)
        const former = jobs.formers.get(name)!
        if (!former.isAccepted || claims?.has(claimName(former.token, id)) === false) jobs.endFormer(name, former)
      }
    }
  }

  /** Completes the reply that begins at `start`. Returns whether the worker wants more jobs than it could get. */
  #claim(request: WorkRequest, to: Claimant, out: Writer, start: number): boolean {
    const { queue, session, wanted, policy, extension } = request
    const { limit } = to
    const most = wanted + (extension?.ahead ?? 0)
    const { payloads, now, index } = this.#jobs
    const dispatcher = this.#dispatcher
    const counts = this.#jobs.counters.of(queue)
    const [share, room] = [dispatcher.shareOf(queue, session, most), limit?.room(now) ?? Infinity]
    const hasJobsApart = dispatcher.hasJobsApart(queue)
    const lastAt = start + MAX_STORED_REPLY_BYTES - (extension ? MAX_EXTENDED_CLAIM_BYTES : MAX_CLAIM_BYTES)
    const flagsAt = out.length
    out.u8(extension ? REPLY_EXTENDED | (limit?.rule.rate ? REPLY_COUNTS_STARTS : 0) : 0)
    let [claimed, isWaiting] = [0, false]
    for (; claimed < most && out.length <= lastAt; claimed++) {
      const name = claimed < room ? dispatcher.nextReady(queue, session, hasJobsApart) : undefined
      isWaiting = name === undefined && claimed < wanted
      if (name === undefined || claimed === share) break
      const job = this.#rows.job(name)!
      if (claimed < wanted) countStart(counts, job, now)
      else if (!mayBeTentative(job, to)) break
      dispatcher.handOut(name, job, to, claimed < wanted ? RUNNING : RESERVED, out)
      const handle = payloads.find(name, 0, name.length)
      const length = payloads.valueLengthOf(handle)
      // A reply is lost with any of its payloads. The request after a lost reply has a policy, and must not meet that again.
      const isIncluded = policy === undefined && out.length - start + length <= MAX_REPLY_PAYLOAD_BYTES
      out.u8(isIncluded ? 1 : 0)
      if (!isIncluded) continue
      out.u32(length)
      payloads.writeValue(handle, out)
    }
    limit?.onClaims(session, claimed)
    limit?.save(index)
    if (isWaiting) out.buffer[flagsAt]! |= REPLY_WAITING
    return isWaiting
  }
}

const claimName = (token: Index, id: Uint8Array): string => `${token} ${id.join()}`
const claimsIn = (reports: readonly JobReport[]): Set<string> =>
  new Set(reports.map(({ token, id }) => claimName(token, id)))
