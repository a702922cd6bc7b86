// The rules of one queue (PROTOCOL 9, rules Q1 to Q11, and Q13), on plain lists that are searched for each question.
import type { Index, Millis } from '@coppice/protocol'
import * as wire from '@coppice/vkv/internal'

interface Held {
  readonly id: string
  session: Index
  token: Index
}

export interface Job extends Held {
  state: 'pending' | 'offered' | 'reserved' | 'running' | 'dead'
  attempt: number
  readyAt: Millis
  /** Orders the jobs with the same `readyAt`. */
  order: number
  /** The time of its latest change of state. */
  since: Millis
  readonly attempts: number
  returns: number
  losses: number
}

/** An attempt whose job was replaced or cancelled. */
interface Former extends Held {
  isAccepted: boolean
  isCancelled: boolean
}

interface Worker {
  readonly policy: wire.RetryPolicy
  readonly extension: wire.WorkRequest['extension']
  /** The entry at which it began to wait, or Infinity. */
  waitsSince: Index
}

const isClaimed = (job: Job): boolean => job.state !== 'pending' && job.state !== 'dead'
const isApart = (job: Job): boolean => job.losses >= 2

export class PlainQueue {
  readonly jobs = new Map<string, Job>()
  readonly workers = new Map<Index, Worker>()
  readonly #formers = new Map<string, Former>()
  readonly #entry: { readonly index: Index; readonly now: Millis }
  #order = 0
  #limit: wire.StoredLimit = {}
  #isPaused = false
  /** The claims that count towards the rate. `until` is Infinity until the worker has told of the start. */
  #starts: { readonly session: Index; until: Millis }[] = []

  constructor(entry: { readonly index: Index; readonly now: Millis }) {
    this.#entry = entry
  }

  enqueue(id: string, delayMs: Millis, attempts: number): void {
    const { now } = this.#entry
    const old = this.jobs.get(id)
    const place = this.#placeAfter(delayMs)
    const keepsPlace = delayMs === 0 && old?.state === 'pending' && old.readyAt <= now
    const fresh = { id, attempt: 0, session: 0, token: 0, attempts, returns: 0, losses: old?.losses ?? 0, ...place }
    this.jobs.set(id, keepsPlace ? { ...fresh, readyAt: old.readyAt, order: old.order } : fresh)
    if (old !== undefined && isClaimed(old))
      this.#formers.set(id, { ...old, isAccepted: old.state !== 'offered', isCancelled: false })
  }

  /** Returns the claim of whose end a worker must be told. */
  cancel(id: string): Held | undefined {
    const old = this.jobs.get(id)
    this.jobs.delete(id)
    if (old !== undefined && isClaimed(old))
      this.#formers.set(id, { ...old, isAccepted: old.state !== 'offered', isCancelled: false })
    const former = this.#formers.get(id)
    if (former === undefined || former.isCancelled) return undefined
    former.isCancelled = true
    if (this.workers.get(former.session)!.extension === undefined) this.#formers.delete(id)
    return former
  }

  retry(id: string): void {
    const job = this.jobs.get(id)
    if (job?.state === 'dead') Object.assign(job, { attempt: 0, returns: 0, ...this.#placeAfter(0) })
  }

  /** The workload clears no more jobs than one entry visits. */
  clear(state: string, minAgeMs: Millis): number {
    const { now } = this.#entry
    const cleared = [...this.jobs.values()].filter((job) => {
      const isDelayed = job.state === 'pending' && job.readyAt > now
      const shown = isDelayed ? 'delayed' : job.state === 'pending' ? 'ready' : job.state
      return shown === state && now - Math.max(job.since, isDelayed ? 0 : job.readyAt) >= minAgeMs
    })
    for (const { id } of cleared) this.jobs.delete(id)
    return cleared.length
  }

  /** The workload does not change the period of a rate. */
  changeLimit(change: wire.StoredLimit | 'remove' | 'pause' | 'resume'): void {
    if (typeof change === 'object') this.#limit = change
    else this.#isPaused = change === 'pause'
    const { running, rate } = this.#limit
    if (change === 'remove') this.#limit = {}
    if (change === 'resume' && running === 0) this.#limit = rate === undefined ? {} : { rate }
    if (this.#limit.rate === undefined) this.#starts = []
  }

  held(id: string, session: Index, token: Index): Job | undefined {
    return this.#claimsOf(session).find((job) => job.id === id && job.token === token)
  }

  /** Returns whether the worker's attempt may go on. */
  report(session: Index, id: string, { token, outcome, retry }: wire.JobReport): boolean {
    const former = this.#formers.get(id)
    if (former?.session === session && former.token === token) {
      former.isAccepted = true
      if (outcome !== wire.JOB_KEPT) this.#formers.delete(id)
      return !former.isCancelled
    }
    const job = this.held(id, session, token)
    if (job === undefined) return false
    if (outcome === wire.JOB_KEPT) job.state = 'running'
    else if (outcome === wire.JOB_DONE) this.jobs.delete(id)
    else if (outcome === wire.JOB_RELEASED) this.#takeUnstarted(job)
    else if (outcome === wire.JOB_FAILED) this.#fail(job, retry!.pauseMs)
    else if (outcome === wire.JOB_GIVEN_UP) Object.assign(job, this.#placeAfter(0), { state: 'dead' })
    else if (outcome === wire.JOB_REFUSED) this.#giveBack(Object.assign(job, { returns: job.returns || 1 }))
    else if (retry!.pauseMs === 0) this.#giveBack(job)
    else Object.assign(job, this.#placeAfter(retry!.pauseMs), { attempt: job.attempt - 1 })
    return true
  }

  /** Ends the offers that a worker has not accepted, and the claims that it does not know. */
  takeBack(session: Index, isKnown: (claim: Held) => boolean): void {
    for (const job of this.#claimsOf(session)) if (job.state === 'offered' || !isKnown(job)) this.#takeUnstarted(job)
    for (const former of this.#formers.values())
      if (former.session === session && !(former.isAccepted && isKnown(former))) this.#formers.delete(former.id)
  }

  endWorker(session: Index, isClosed: boolean): void {
    const { backoffsMs } = this.workers.get(session)!.policy
    for (const job of this.#claimsOf(session).sort((a, b) => (a.id < b.id ? -1 : 1))) {
      if (job.state !== 'running') this.#release(Object.assign(job, { losses: job.losses || (isClosed ? 0 : 1) }))
      else if (isClosed) this.#giveBack(job)
      else {
        job.losses += job.attempt + 1 === this.#attemptsOf(job) ? 2 : 1
        this.#fail(job, backoffsMs[job.attempt - 1] ?? backoffsMs.at(-1)!)
      }
    }
    this.takeBack(session, () => false)
    this.countStarts(session, 0)
    this.workers.delete(session)
  }

  /** A start counts from the next fiftieth of the period on. */
  countStarts(session: Index, unstarted: number): void {
    const { now } = this.#entry
    const perMs = this.#limit.rate?.perMs ?? 0
    const stepMs = Math.ceil(perMs / 50)
    const open = this.#starts.filter((start) => start.session === session && start.until === Infinity)
    for (const start of open.slice(unstarted)) start.until = Math.ceil((now + 1) / stepMs) * stepMs + perMs
    this.#starts = this.#starts.filter(({ until }) => until > now - perMs)
  }

  /** The most jobs that a worker gets: those that level it with the workers that have an offer, and at least one. */
  shareOf(session: Index, wanted: number): number {
    const jobs = [...this.jobs.values()]
    const others = jobs.filter(({ state }) => state === 'offered').map((job) => job.session)
    if (others.length === 0) return wanted
    const ready = this.#ready(this.#entry.now).filter((job) => !isApart(job))
    const held = [session, ...others].flatMap((each) => this.#claimsOf(each))
    const level = Math.ceil((ready.length + held.length) / (others.length + 1))
    return Math.min(wanted, Math.max(1, level - this.#claimsOf(session).length))
  }

  /** The job that a worker would get at that time. */
  nextFor(session: Index, time: Millis): Job | undefined {
    const { running = Infinity, rate } = this.#limit
    const attempts = [...this.jobs.values()].filter(isClaimed).length + this.#formers.size
    const starts = this.#starts.filter(({ until }) => until > time).length
    if (this.#isPaused || attempts >= running || starts >= (rate?.max ?? Infinity)) return undefined
    const runsOneApart = this.#claimsOf(session).some(isApart)
    return this.#ready(time).find((job) => !(runsOneApart && isApart(job)))
  }

  /** The worker that has waited longest, of those that could get a job at that time. */
  nextWaiter(time: Millis): Index | undefined {
    return [...this.workers]
      .filter(([session, { waitsSince }]) => waitsSince < Infinity && this.nextFor(session, time) !== undefined)
      .sort(([, a], [, b]) => a.waitsSince - b.waitsSince)[0]?.[0]
  }

  /** Whether the pending job may start before its worker has accepted it. */
  mayBeTentative(job: Job, session: Index): boolean {
    const isLimited = this.#isPaused || this.#limit.running !== undefined || this.#limit.rate !== undefined
    return !isLimited && job.losses === 0 && job.attempt + 1 < this.#attemptsOf({ ...job, session })
  }

  handOut(job: Job, session: Index, state: Job['state']): Job {
    if (this.#limit.rate !== undefined) this.#starts.push({ session, until: Infinity })
    return Object.assign(job, { state, session, token: this.#entry.index, attempt: job.attempt + 1 })
  }

  /** Returns the fields of a claim that its worker gets. */
  shown(job: Job, session: Index): unknown[] {
    const isTentative = job.state !== 'running' && this.mayBeTentative({ ...job, attempt: job.attempt - 1 }, session)
    const { extension } = this.workers.get(session)!
    return [job.id, job.attempt, extension && this.#attemptsOf(job), extension && isTentative]
  }

  #ready(time: Millis): Job[] {
    return [...this.jobs.values()]
      .filter((job) => job.state === 'pending' && job.readyAt <= time && !this.#formers.has(job.id))
      .sort((a, b) => a.readyAt - b.readyAt || a.order - b.order)
  }

  #claimsOf(session: Index): Job[] {
    return [...this.jobs.values()].filter((job) => job.session === session && isClaimed(job))
  }

  #attemptsOf({ attempts, session }: Job): number {
    const { policy, extension } = this.workers.get(session)!
    const chosen = [attempts || Infinity, extension?.hasDefaultAttempts ? Infinity : policy.attempts]
    return Math.min(...chosen) < Infinity ? Math.min(...chosen) : policy.attempts
  }

  #release(job: Job): void {
    Object.assign(job, { state: 'pending', attempt: job.attempt - 1, since: this.#entry.now })
  }

  /** The job's place in the rate is free again. */
  #takeUnstarted(job: Job): void {
    const at = this.#starts.findIndex(({ session, until }) => session === job.session && until === Infinity)
    if (at >= 0 && job.state !== 'reserved') this.#starts.splice(at, 1)
    this.#release(job)
  }

  #giveBack(job: Job): void {
    this.#release(job)
    if (job.returns > 0) Object.assign(job, this.#placeAfter(Math.min(500 * 2 ** job.returns, 3_600_000)))
    job.returns++
  }

  #fail(job: Job, backoffMs: Millis): void {
    if (job.attempt < this.#attemptsOf(job)) Object.assign(job, this.#placeAfter(backoffMs))
    else Object.assign(job, this.#placeAfter(0), { state: 'dead' })
  }

  /** The log time is rounded down, so a delay takes one more millisecond. */
  #placeAfter(delayMs: Millis): Pick<Job, 'state' | 'readyAt' | 'order' | 'since'> {
    const { now } = this.#entry
    return { state: 'pending', readyAt: now + (delayMs && delayMs + 1), order: this.#order++, since: now }
  }
}
