// Decides which job a worker gets, and how many (PROTOCOL 9, rules Q2, Q6, Q9, Q10 and Q13). The entry that makes a job ready
// offers it to the worker that has waited longest, which saves that worker a round trip through the log.
//
// A waiting worker may be dead. It therefore gets only one offer, and the offer uses no attempt until it is accepted.
import { readU53, Writer, type Index, type Millis } from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'
import { EXPIRY_QUEUE, ID_BYTES, readOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import { idOf, jobName } from '../../wire/queues/job-names.ts'
import { CHANGE_JOB_OFFERED, writeClaim } from '../../wire/queues/work.ts'
import { isUntoldLoss } from './job-errors.ts'
import type { Jobs } from './jobs.ts'
import { Limit } from './limit.ts'
import { APART, OFFERED, PENDING, PLACE_BYTES, RESERVED, RUNNING, RUNS_APART, WAITING, WAKE_UP } from './queue-rows.ts'
import type { JobRecord, QueueRows } from './queue-rows.ts'
import { attemptsOf, type Worker } from './worker-rows.ts'

/** One entry makes at most this many offers for a queue. A tick continues with the rest. */
const MAX_OFFERS = 256
/** A claim leaves shares for at most this many other workers. */
const MAX_SHARES = 32

/** The place and the id of a job, as in its row. */
type Next = Uint8Array

const timeOf = (next: Next | undefined): Millis => (next === undefined ? Infinity : readOrdered(next, 0))

export interface Claimant {
  readonly session: Index
  readonly worker: Worker
  /** The limit of the worker's queue. */
  readonly limit: Limit | undefined
}

/**
 * Whether a pending job may start before the store hears of that. If its worker dies meanwhile, the attempt does not count.
 * That must not happen to a last attempt, nor again and again to a job that kills its workers. A limit counts each start.
 */
export function mayBeTentative(job: JobRecord, { worker, limit }: Claimant): boolean {
  return limit === undefined && job.losses === 0 && job.attempt + 1 < attemptsOf(job, worker)
}

export class Dispatcher {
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

  /**
   * Offers ready jobs to waiting workers, and returns how many. Must follow every change of a queue's pending jobs, its
   * waiting workers, or the room under its limit.
   */
  dispatch(queue: Uint8Array): number {
    const jobs = this.#jobs
    let waiter = this.#nextWaiter(queue)
    const limit = waiter?.next && Limit.of(this.#rows, queue)
    const room = limit?.room(jobs.now) ?? Infinity
    let offers = 0
    for (; offers < Math.min(room, MAX_OFFERS) && timeOf(waiter?.next) <= jobs.now; offers++) {
      this.#offer(queue, waiter!.session, waiter!.next!, limit)
      limit?.onClaims(waiter!.session, 1)
      waiter = this.#nextWaiter(queue)
    }
    limit?.save(jobs.index)
    this.#wakeAt(queue, Math.max(timeOf(waiter?.next), offers < room ? 0 : limit!.opensAt(), jobs.now + 1))
    return offers
  }

  hasJobsApart(queue: Uint8Array): boolean {
    return this.#rows.at(APART, queue).first() !== undefined
  }

  /** Returns the name of the ready job that the worker would get. */
  nextReady(queue: Uint8Array, session: Index, hasJobsApart: boolean): Uint8Array | undefined {
    const next = this.#nextFor(queue, session, hasJobsApart)
    return timeOf(next) > this.#jobs.now ? undefined : jobName(queue, next!, PLACE_BYTES)
  }

  /**
   * Returns how many of the `wanted` jobs a worker may claim: those that level it with the workers that are about to accept
   * an offer, and then claim theirs. It may always claim one, so a dead worker's share does not wait.
   */
  shareOf(queue: Uint8Array, session: Index, wanted: number): number {
    const rows = this.#rows
    if (wanted < 2 || !this.#jobs.isExtended || rows.at(OFFERED, queue).first() === undefined) return wanted
    let [workers, held] = [1, 0]
    for (const offer of rows.at(OFFERED, queue).all()) {
      held += 1 + this.#heldBy(queue, readOrdered(offer, 0))
      if (workers++ === MAX_SHARES) break
    }
    const own = this.#heldBy(queue, session)
    const ready = rows.at(PENDING, queue).countUpTo(workers * (own + wanted), this.#jobs.now + 1)
    return Math.max(1, Math.min(wanted, Math.ceil((ready + held + own) / workers) - own))
  }

  /** Begins the next attempt of a pending job, and writes the claim. `state` is one of CLAIMED. */
  handOut(name: Uint8Array, job: JobRecord, to: Claimant, state: number, out: Writer): void {
    const { payloads, now } = this.#jobs
    const { session, worker } = to
    this.#jobs.handOut(name, job, session, state)
    writeClaim(out, {
      id: idOf(name),
      attempt: job.attempt + 1,
      version: payloads.versionOf(payloads.find(name, 0, name.length)),
      extension: worker.isExtended
        ? {
            attempts: attemptsOf(job, worker),
            followsLoss: isUntoldLoss(job.error),
            isTentative: state !== RUNNING && mayBeTentative(job, to),
            waitedMs: now - readOrdered(job.place, 0),
            trace: job.trace,
          }
        : undefined,
    })
  }

  #heldBy(queue: Uint8Array, session: Index): number {
    return this.#rows.at(RUNNING, queue, session).count() + this.#rows.at(RESERVED, queue, session).count()
  }

  #offer(queue: Uint8Array, session: Index, next: Next, limit: Limit | undefined): void {
    const jobs = this.#jobs
    const worker = jobs.workers.get(queue, session)!
    jobs.workers.set(jobs.index, queue, session, worker, { ...worker, waitingAt: 0 })
    const w = this.#value
    w.reset()
    const name = jobName(queue, next, PLACE_BYTES)
    this.handOut(name, this.#rows.job(name)!, { session, worker, limit }, OFFERED, w)
    jobs.publish(queue, session, CHANGE_JOB_OFFERED, w.view())
  }

  /** Returns the waiting worker that gets the next offer, and its job, which may be delayed. */
  #nextWaiter(queue: Uint8Array): { readonly session: Index; readonly next: Next | undefined } | undefined {
    const row = this.#rows.at(WAITING, queue).first()
    if (row === undefined) return undefined
    const [session, hasJobsApart] = [readOrdered(row, ID_BYTES), this.hasJobsApart(queue)]
    const first = { session, next: this.#nextFor(queue, session, hasJobsApart) }
    if (!hasJobsApart || timeOf(first.next) <= this.#jobs.now) return first
    for (const each of this.#rows.at(WAITING, queue).all()) {
      const other = readOrdered(each, ID_BYTES)
      if (!this.#runsOneApart(queue, other)) return { session: other, next: this.#nextFor(queue, other, true) }
    }
    return first
  }

  #nextFor(queue: Uint8Array, session: Index, hasJobsApart: boolean): Next | undefined {
    const plain = this.#rows.at(PENDING, queue).first()
    const apart = hasJobsApart && !this.#runsOneApart(queue, session) ? this.#rows.at(APART, queue).first() : undefined
    if (apart === undefined || plain === undefined) return apart ?? plain
    return compareBytes(apart, 0, PLACE_BYTES, plain, 0, PLACE_BYTES) < 0 ? apart : plain
  }

  #runsOneApart(queue: Uint8Array, session: Index): boolean {
    return this.#rows.at(RUNS_APART, queue, session).first() !== undefined
  }

  /** Schedules the one tick that a queue needs, or none if `at` is Infinity. */
  #wakeAt(queue: Uint8Array, at: Millis): void {
    const { index } = this.#jobs
    const row = this.#rows.at(WAKE_UP, queue).get()
    const before = row === undefined ? Infinity : readU53(row, 0)
    if (before === at) return
    if (before < Infinity) this.#expiries.remove(index, before, EXPIRY_QUEUE, queue, 0, queue.length)
    if (at === Infinity) return this.#rows.remove(index)
    this.#expiries.add(index, at, EXPIRY_QUEUE, queue, 0, queue.length)
    this.#value.reset()
    this.#value.u53(at)
    this.#rows.put(index, this.#value.view())
  }
}
