// A plain model of the queues (PROTOCOL 9, rules Q1 to Q7), beside a state machine that has seen every entry. It keeps
// the jobs in a list, predicts each reply, and checks each change that a worker is sent.
import { Reader, readU53, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import * as wire from '@coppice/vkv/internal'
import { check } from '../kernel/violation.ts'
import { sessionOf, type PublishedChange } from './expiry.ts'

/** A waiting worker must get a job at most this long after it has become ready: the interval between two ticks. */
const TICK_MS = 10

interface Job {
  readonly queue: string
  readonly id: string
  state: 'pending' | 'offered' | 'running' | 'dead'
  attempt: number
  readyAt: Millis
  /** Orders the jobs with the same `readyAt`. */
  order: number
  session: Index
  token: Index
}

interface Worker {
  readonly queue: string
  readonly policy: wire.RetryPolicy
  /** The entry at which it began to wait, or Infinity. */
  waitsSince: Index
}

export class QueueModel {
  readonly #bytes: BytesPort
  readonly #op = new wire.ParsedOperation()
  #jobs: Job[] = []
  /** By session. The workload's workers have one queue each. */
  readonly #workers = new Map<Index, Worker>()
  /** The claims that the current entry has revoked, and whose workers have yet to be told. */
  readonly #revoked = new Set<string>()
  #order = 0
  #index: Index = 0
  #now: Millis = 0

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  /** Checks an operation in [start, end) after it was applied. */
  applied(
    index: Index,
    elapsedMs: Millis,
    b: Uint8Array,
    start: number,
    end: number,
    reply: Uint8Array,
    published: readonly PublishedChange[],
  ): void {
    this.#begin(index, elapsedMs)
    this.#checkNobodyWaits(this.#now - TICK_MS)
    const op = this.#op
    if (op.parse(b, start, end) !== undefined) return
    if (op.kind === wire.OP_WORK) this.#work(wire.decodeWork(b, start), reply)
    if ((op.kind === wire.OP_TXN || op.kind === wire.OP_TXN_TIMED) && op.txn.hasJobs) this.#txn(b, reply)
    this.#follow(published)
  }

  ticked(index: Index, elapsedMs: Millis, published: readonly PublishedChange[]): void {
    this.#begin(index, elapsedMs)
    this.#follow(published)
    this.#checkNobodyWaits(this.#now)
  }

  #begin(index: Index, elapsedMs: Millis): void {
    this.#index = index
    this.#now = Math.max(this.#now, Math.floor(elapsedMs))
  }

  #txn(b: Uint8Array, reply: Uint8Array): void {
    const { txn } = this.#op
    const answer = wire.decodeTxnReply(reply)
    let completed: Job | undefined
    for (const branch of ['success', 'failure'] as const) {
      for (const steps = txn.stepsOf(branch); steps.nextOfAny(b);) {
        if (steps.kind !== wire.STEP_COMPLETE) continue
        const [queue, id] = this.#nameOf(b, steps.keyStart, steps.keyEnd)
        const held = this.#held(queue, id, readU53(b, steps.keyEnd), readU53(b, steps.keyEnd + 8))
        this.#expect(`the claim on ${id} is refused`, answer.kind === 'jobLost', held === undefined)
        if (branch === 'success') completed = held
      }
    }
    if (answer.kind !== 'success' && answer.kind !== 'failure') return
    if (answer.kind === 'success') this.#remove(completed)
    for (let position = 0, steps = txn.stepsOf(answer.kind); steps.nextOfAny(b); position++) {
      if (steps.kind < wire.STEP_ENQUEUE || steps.kind === wire.STEP_COMPLETE) continue
      const [queue, given] = this.#nameOf(b, steps.keyStart, steps.keyEnd)
      const id = given || `@${this.#index}.${position}`
      const old = this.#jobs.find((job) => job.queue === queue && job.id === id)
      const isFuture = Number(/^@(\d+)\.\d+$/.exec(given)?.[1]) >= this.#index
      this.#expect(`a job has taken the future id ${id}`, steps.kind === wire.STEP_ENQUEUE && isFuture, false)
      // The workload names a job at most once in a transaction.
      const existed = steps.kind === wire.STEP_RETRY ? old?.state === 'dead' : old !== undefined
      this.#expect(`the result for job ${id}`, answer.results[position], { kind: 'job', existed })
      if (steps.kind === wire.STEP_RETRY) {
        if (existed) Object.assign(old!, { attempt: 0, ...this.#pendingAfter(0) })
        continue
      }
      if (old?.state === 'offered' || old?.state === 'running') this.#revoked.add(`${old.session} ${old.token} ${id}`)
      this.#remove(old)
      if (steps.kind === wire.STEP_CANCEL) continue
      this.#jobs.push({ queue, id, attempt: 0, session: 0, token: 0, ...this.#pendingAfter(steps.delayMs) })
    }
  }

  #work(request: wire.WorkRequest, bytes: Uint8Array): void {
    const { session, reports, wanted } = request
    const queue = this.#text(request.queue)
    const reply = wire.decodeWorkReply(bytes, reports.length)
    const known = this.#workers.get(session)
    if (reply === undefined) return this.#expect(`session ${session} has a worker`, known !== undefined, false)
    const policy = request.policy ?? known!.policy
    const kept = new Set<Job>()
    for (const [i, { id, token, outcome, failure }] of reports.entries()) {
      const job = this.#held(queue, this.#text(id), session, token)
      this.#expect(`job ${this.#text(id)} is held`, reply.wasHeld[i], job !== undefined)
      if (job === undefined) continue
      if (failure !== undefined) this.#fail(job, policy, failure.backoffMs)
      else if (outcome === wire.JOB_DONE) this.#remove(job)
      else if (outcome === wire.JOB_RELEASED) release(job)
      else kept.add(Object.assign(job, { state: 'running' }))
    }
    for (const job of this.#jobsOf(session))
      if (job.state === 'offered' || (request.policy !== undefined && !kept.has(job))) release(job)
    const ready = this.#ready(queue, this.#now).slice(0, wanted)
    const got = reply.claims.map(({ id, attempt }) => [this.#text(id), attempt])
    this.#expect(
      'the claims',
      got,
      ready.map(({ id, attempt }) => [id, attempt + 1]),
    )
    for (const job of ready) this.#handOut(job, session, 'running')
    this.#expect('the worker waits', reply.isWaiting, ready.length < wanted)
    this.#workers.set(session, { queue, policy, waitsSince: reply.isWaiting ? this.#index : Infinity })
  }

  #follow(published: readonly PublishedChange[]): void {
    for (const { stream, kind, topic, payload } of published) {
      if (stream === wire.STREAM_SESSIONS)
        this.#expect('an ended session has a worker', this.#workers.has(sessionOf(topic)), false)
      if (stream !== wire.STREAM_QUEUES) continue
      const session = sessionOf([...topic.slice(-8)].reverse().join(''))
      const r = new Reader(payload!)
      if (kind === wire.CHANGE_JOB_OFFERED) this.#offer(session, wire.readClaim(r))
      else if (kind === wire.CHANGE_WORKER_ENDED) this.#endWorker(session)
      else
        this.#expect('a revocation is due', this.#revoked.delete(`${session} ${r.u53()} ${this.#text(r.rest())}`), true)
    }
    this.#expect('the revocations that nobody was told of', [...this.#revoked], [])
  }

  #offer(session: Index, { id, attempt }: wire.Claim): void {
    const worker = this.#workers.get(session)!
    const [job] = this.#ready(worker.queue, this.#now)
    this.#expect('the offer', [this.#text(id), attempt], job && [job.id, job.attempt + 1])
    const first = [...this.#workers.values()]
      .filter(({ queue }) => queue === worker.queue)
      .map(({ waitsSince }) => waitsSince)
    this.#expect(
      'the worker has waited longest',
      worker.waitsSince < Infinity && worker.waitsSince === Math.min(...first),
      true,
    )
    worker.waitsSince = Infinity
    this.#handOut(job!, session, 'offered')
  }

  #endWorker(session: Index): void {
    const { policy } = this.#workers.get(session)!
    this.#workers.delete(session)
    for (const job of this.#jobsOf(session).sort((a, b) => (a.id < b.id ? -1 : 1))) {
      if (job.state === 'offered') release(job)
      else this.#fail(job, policy, policy.backoffsMs[job.attempt - 1] ?? policy.backoffsMs.at(-1)!)
    }
  }

  #checkNobodyWaits(readyBy: Millis): void {
    for (const [session, { queue, waitsSince }] of this.#workers)
      if (waitsSince < Infinity)
        this.#expect(
          `the ready job beside the waiting worker ${session}`,
          this.#ready(queue, readyBy)[0]?.id,
          undefined,
        )
  }

  #ready(queue: string, now: Millis): Job[] {
    return this.#jobs
      .filter((job) => job.queue === queue && job.state === 'pending' && job.readyAt <= now)
      .sort((a, b) => a.readyAt - b.readyAt || a.order - b.order)
  }

  #jobsOf(session: Index): Job[] {
    return this.#jobs.filter((job) => job.session === session && (job.state === 'offered' || job.state === 'running'))
  }

  #held(queue: string, id: string, session: Index, token: Index): Job | undefined {
    return this.#jobsOf(session).find((job) => job.queue === queue && job.id === id && job.token === token)
  }

  #handOut(job: Job, session: Index, state: Job['state']): void {
    Object.assign(job, { state, session, token: this.#index, attempt: job.attempt + 1 })
  }

  #fail(job: Job, { attempts }: wire.RetryPolicy, backoffMs: Millis): void {
    Object.assign(job, job.attempt >= attempts ? { state: 'dead' } : this.#pendingAfter(backoffMs))
  }

  #remove(job: Job | undefined): void {
    this.#jobs = this.#jobs.filter((each) => each !== job)
  }

  /** The log time is rounded down, so a delay takes one more millisecond. */
  #pendingAfter(delayMs: Millis): Pick<Job, 'state' | 'readyAt' | 'order'> {
    return { state: 'pending', readyAt: this.#now + (delayMs && delayMs + 1), order: this.#order++ }
  }

  #nameOf(b: Uint8Array, start: number, end: number): [queue: string, id: string] {
    return this.#bytes.latin1(b, start, end).split('\0') as [string, string]
  }

  #text(bytes: Uint8Array): string {
    return this.#bytes.latin1(bytes, 0, bytes.length)
  }

  #expect(what: string, found: unknown, expected: unknown): void {
    const [is, should] = [JSON.stringify(found), JSON.stringify(expected)]
    check(
      is === should,
      'queue',
      () => `entry ${this.#index} at ${this.#now}: ${what}: ${is}, but the model says ${should}`,
    )
  }
}

function release(job: Job): void {
  job.state = 'pending'
  job.attempt--
}
