// Checks a state machine that has seen every entry against a plain model of the queues (PROTOCOL 9, rules Q1 to Q11, and Q13). It
// predicts each reply, and checks each change that a worker is sent.
import { Reader, readU53, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import * as wire from '@coppice/vkv/internal'
import { check } from '../kernel/violation.ts'
import { sessionOf, type PublishedChange } from './expiry.ts'
import { PlainQueue, type Job } from './plain-queue.ts'

/** A waiting worker must get a job at most this long after it has become ready: the interval between two ticks. */
const TICK_MS = 10

export class QueueModel {
  readonly #bytes: BytesPort
  readonly #op = new wire.ParsedOperation()
  readonly #queues = new Map<string, PlainQueue>()
  /** The claims that the current entry has revoked, and whose workers have yet to be told. */
  readonly #revoked = new Set<string>()
  readonly #entry = { index: 0, now: 0 }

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
    this.#checkNobodyWaits(this.#entry.now - TICK_MS)
    const op = this.#op
    if (op.parse(b, start, end) !== undefined) return
    if (op.kind === wire.OP_WORK) this.#work(wire.decodeWork(b, start), reply)
    if (op.kind === wire.OP_LIMIT_QUEUE) {
      const { queue, change } = wire.decodeLimit(b, start)
      this.#queue(this.#text(queue)).changeLimit(change)
    }
    if (op.kind === wire.OP_CLEAR_QUEUE) {
      const { queue, state, minAgeMs } = wire.decodeClear(b, start)
      const deleted = this.#queue(this.#text(queue)).clear(state, minAgeMs)
      this.#expect('the cleared jobs', wire.decodeClearReply(reply).deleted, deleted)
    }
    if ((op.kind === wire.OP_TXN || op.kind === wire.OP_TXN_TIMED) && op.txn.hasJobs) this.#txn(b, reply)
    this.#follow(published, op.kind === wire.OP_END_SESSION && op.why === wire.END_CLOSED)
  }

  ticked(index: Index, elapsedMs: Millis, published: readonly PublishedChange[]): void {
    this.#begin(index, elapsedMs)
    this.#follow(published, false)
    this.#checkNobodyWaits(this.#entry.now)
  }

  #begin(index: Index, elapsedMs: Millis): void {
    this.#entry.index = index
    this.#entry.now = Math.max(this.#entry.now, Math.floor(elapsedMs))
  }

  #txn(b: Uint8Array, reply: Uint8Array): void {
    const { txn } = this.#op
    const { index } = this.#entry
    const answer = wire.decodeTxnReply(reply)
    for (const branch of ['success', 'failure'] as const) {
      for (const steps = txn.stepsOf(branch); steps.nextOfAny(b);) {
        if (steps.kind !== wire.STEP_COMPLETE) continue
        const [queue, id] = this.#nameOf(b, steps.keyStart, steps.keyEnd)
        const held = queue.held(id, readU53(b, steps.keyEnd), readU53(b, steps.keyEnd + 8))
        this.#expect(`the claim on ${id} is refused`, answer.kind === 'jobLost', held === undefined)
        if (branch === 'success' && answer.kind === 'success') queue.jobs.delete(id)
      }
    }
    if (answer.kind !== 'success' && answer.kind !== 'failure') return
    for (let position = 0, steps = txn.stepsOf(answer.kind); steps.nextOfAny(b); position++) {
      if (steps.kind < wire.STEP_ENQUEUE || steps.kind === wire.STEP_COMPLETE) continue
      const [queue, given] = this.#nameOf(b, steps.keyStart, steps.keyEnd)
      const id = given || `@${index}.${position}`
      const isFuture = Number(/^@(\d+)\.\d+$/.exec(given)?.[1]) >= index
      const isEnqueue = steps.kind === wire.STEP_ENQUEUE
      this.#expect(`a job has taken the future id ${id}`, isEnqueue && isFuture, false)
      // The workload names a job at most once in a transaction.
      const old = queue.jobs.get(id)
      const ifAbsent = isEnqueue && steps.ifAbsent
      const isDead = old?.state === 'dead'
      const existed = steps.kind === wire.STEP_RETRY ? isDead : old !== undefined && !(ifAbsent && isDead)
      this.#expect(`the result for job ${id}`, answer.results[position], { kind: 'job', existed })
      if (steps.kind === wire.STEP_RETRY) queue.retry(id)
      if (isEnqueue && !(ifAbsent && existed)) queue.enqueue(id, steps.delayMs, steps.attempts)
      const revoked = steps.kind === wire.STEP_CANCEL ? queue.cancel(id) : undefined
      if (revoked !== undefined) this.#revoked.add(`${revoked.session} ${revoked.token} ${id}`)
    }
  }

  #work(request: wire.WorkRequest, bytes: Uint8Array): void {
    const { session, reports, wanted, extension } = request
    const queue = this.#queue(this.#text(request.queue))
    const reply = wire.decodeWorkReply(bytes, reports.length)
    const known = queue.workers.get(session)
    if (reply === undefined) return this.#expect(`session ${session} has a worker`, known !== undefined, false)
    const worker = { policy: request.policy ?? known!.policy, extension, waitsSince: Infinity }
    queue.workers.set(session, worker)
    const mentioned = new Set<string>()
    for (const [i, report] of reports.entries()) {
      const id = this.#text(report.id)
      mentioned.add(`${report.token} ${id}`)
      this.#expect(`job ${id} is held`, reply.wasHeld[i], queue.report(session, id, report))
    }
    queue.takeBack(session, ({ id, token }) => request.policy === undefined || mentioned.has(`${token} ${id}`))
    queue.countStarts(session, extension?.unstarted ?? 0)
    const share = queue.shareOf(session, wanted + (extension?.ahead ?? 0))
    const claims: Job[] = []
    let next = queue.nextFor(session, this.#entry.now)
    for (; next !== undefined && claims.length < share; next = queue.nextFor(session, this.#entry.now)) {
      if (claims.length >= wanted && !queue.mayBeTentative(next, session)) break
      claims.push(queue.handOut(next, session, claims.length < wanted ? 'running' : 'reserved'))
    }
    this.#expect(
      'the claims',
      reply.claims.map((claim) => this.#shown(claim)),
      claims.map((job) => queue.shown(job, session)),
    )
    this.#expect('the worker waits', reply.isWaiting, next === undefined && claims.length < wanted)
    if (reply.isWaiting) worker.waitsSince = this.#entry.index
  }

  #follow(published: readonly PublishedChange[], isClosed: boolean): void {
    const queueOf = (session: Index) => this.#queues.values().find(({ workers }) => workers.has(session))
    for (const { stream, kind, topic, payload } of published) {
      if (stream === wire.STREAM_SESSIONS)
        this.#expect('an ended session has a worker', queueOf(sessionOf(topic)) !== undefined, false)
      if (stream !== wire.STREAM_QUEUES) continue
      // The workload's workers have one queue each.
      const session = sessionOf([...topic.slice(-8)].reverse().join(''))
      const r = new Reader(payload!)
      if (kind === wire.CHANGE_JOB_OFFERED) this.#offer(queueOf(session)!, session, wire.readClaim(r))
      else if (kind === wire.CHANGE_WORKER_ENDED) queueOf(session)!.endWorker(session, isClosed)
      else if (kind !== wire.CHANGE_JOB_REPLACED)
        this.#expect('a revocation is due', this.#revoked.delete(`${session} ${r.u53()} ${this.#text(r.rest())}`), true)
    }
    this.#expect('the revocations that nobody was told of', [...this.#revoked], [])
  }

  #offer(queue: PlainQueue, session: Index, claim: wire.Claim): void {
    const { now } = this.#entry
    this.#expect('the waiting worker that gets an offer', session, queue.nextWaiter(now))
    const job = queue.handOut(queue.nextFor(session, now)!, session, 'offered')
    this.#expect('the offer', this.#shown(claim), queue.shown(job, session))
    queue.workers.get(session)!.waitsSince = Infinity
  }

  #checkNobodyWaits(readyBy: Millis): void {
    for (const queue of this.#queues.values())
      this.#expect('the worker that waits beside a ready job', queue.nextWaiter(readyBy), undefined)
  }

  #shown({ id, attempt, extension }: wire.Claim): unknown[] {
    return [this.#text(id), attempt, extension?.attempts, extension?.isTentative]
  }

  #queue(name: string): PlainQueue {
    if (!this.#queues.has(name)) this.#queues.set(name, new PlainQueue(this.#entry))
    return this.#queues.get(name)!
  }

  #nameOf(b: Uint8Array, start: number, end: number): [queue: PlainQueue, id: string] {
    const [queue, id] = this.#bytes.latin1(b, start, end).split('\0')
    return [this.#queue(queue!), id!]
  }

  #text(bytes: Uint8Array): string {
    return this.#bytes.latin1(bytes, 0, bytes.length)
  }

  #expect(what: string, found: unknown, expected: unknown): void {
    const [is, should] = [JSON.stringify(found), JSON.stringify(expected)]
    const { index, now } = this.#entry
    check(is === should, 'queue', () => `entry ${index} at ${now}: ${what}: ${is}, but the model says ${should}`)
  }
}
