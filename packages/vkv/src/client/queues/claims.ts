// A worker's exchange with the store during one session (PROTOCOL 9, rules Q5 to Q7, and Q13). One request is in flight at a
// time. It reports on the jobs that have started or ended, claims as many as there is room for, and fills the reserve. A
// worker that waits gets an offer through its watch, so an idle worker sends nothing.
import { CoppiceError, isPermanent, Reader, sameBytes, whenAborted } from '@coppice/protocol'
import type { Change, Index } from '@coppice/protocol'
import type { WatchHandle } from '@coppice/clerk/core'
import { byteName } from '../../core/wire/byte-name.ts'
import { STREAM_QUEUES } from '../../core/wire/changes.ts'
import { jobName, topicOfWorker } from '../../core/wire/queues/job-names.ts'
import { encodeQueueQuery, QUERY_PAYLOAD } from '../../core/wire/queues/queue-queries.ts'
import { CHANGE_JOB_OFFERED, CHANGE_JOB_REPLACED, CHANGE_JOB_REVOKED } from '../../core/wire/queues/work.ts'
import { JOB_DONE, JOB_KEPT, JOB_REFUSED, JOB_RELEASED, readClaim } from '../../core/wire/queues/work.ts'
import type { Claim, JobReport } from '../../core/wire/queues/work.ts'
import { decodeGetReply } from '../../core/wire/replies/replies.ts'
import { heldResourcesOf } from '../calls/held-resources.ts'
import type { Session } from '../sessions/session.ts'
import { Attempt, type AttemptOwner, type AttemptRules } from './attempt.ts'
import { recallsOf } from './recalls.ts'
import { Reserve, type Reserved } from './reserve.ts'
import { Starter } from './starter.ts'
import { WorkSender, type Answer, type SenderOwner } from './work-sender.ts'

/** The worker, which outlasts its sessions. */
export interface ClaimsOwner extends SenderOwner {
  /** The attempts that have not ended, including those of earlier sessions. */
  readonly attempts: Set<Attempt>
  /** The ids of the jobs that the worker has lost with its latest session, by their `byteName`. */
  readonly lost: Set<string>
  readonly concurrency: number
  isClosing(): boolean
  /** Called when an attempt or a request has ended, and when the session's state has changed. */
  onProgress(): void
}

/** If a session's deadline is noticed this late, the process has not been running. */
const BLOCKED_MS = 100
/** After a completion has lacked space, its place rests this long for each such refusal in a row. */
const REST_MS = 5
const MAX_REST_MS = 30_000
/** If the latest job came alone and ended within this time, the acceptance of an offer waits this long for the job's outcome. */
const ACCEPT_MS = 5

export class Claims implements AttemptOwner {
  readonly rules: AttemptRules
  readonly session: Session
  readonly #owner: ClaimsOwner
  readonly #sender: WorkSender
  readonly #starter: Starter
  /** The attempts of this session that have not ended. */
  readonly #attempts = new Set<Attempt>()
  readonly #reserve: Reserve
  /** The attempts that have a place, but that the store still holds as offered or reserved. */
  #unaccepted: Attempt[] = []
  /** Present while the acceptance of an offer waits. */
  #cancelAcceptTimer: (() => void) | undefined
  #latestJobMs = Infinity
  /** Whether the latest job was an offer. If others have followed it, more are probably ready behind the next one too. */
  #cameAlone = false
  #isWaiting = false
  #isScheduled = false
  /** Resolves when the request in flight has ended. */
  #sending: Promise<void> | undefined
  /** In a queue with a rate, the number of claims whose starts the store waits to hear of. */
  #uncounted = 0
  /** The index of the latest answered request, which has taken back all earlier offers. */
  #answeredAt: Index = 0
  /** The changes that have arrived while a request was in flight, and may concern the claims in its reply. */
  #earlyChanges: Change[] = []
  /** The recalls that have arrived while a request was in flight. */
  readonly #earlyRecalls: (Uint8Array | undefined)[] = []
  #watch: WatchHandle | undefined
  #wasBlocked = false
  #refusals = 0
  #restingPlaces = 0

  constructor(owner: ClaimsOwner, session: Session) {
    this.#owner = owner
    this.rules = owner.rules
    this.session = session
    const { clerk, name } = owner.rules.part
    const { clock } = clerk
    this.#sender = new WorkSender(owner, session, {
      onAnswered: (index) => {
        if (!session.ended.aborted) this.#watch ??= this.#openWatch(index + 1)
      },
      onRequestDue: () => this.schedule(),
    })
    this.#starter = new Starter(clock, this.#attempts)
    this.#reserve = new Reserve(clock, owner.concurrency, ({ claim, token }) => this.#release(claim, token))
    this.#onHeld()
    session.onState((state) => {
      if (state === 'held') this.#onHeld()
      owner.onProgress()
    })
    let last: Promise<void> | undefined
    session.beforeClose = async () => (this.#isConnectionClosing ? (last ??= this.#reportLast()) : undefined)
    const unsubscribe = recallsOf(clerk).subscribe(name, (id) => {
      if (this.#sending !== undefined) this.#earlyRecalls.push(id)
      this.#reserve.recall(id)
    })
    whenAborted(session.ended, () => {
      unsubscribe()
      this.#watch?.close()
      if (!this.#isConnectionClosing) void this.#loseAll()
    })
    this.#exchange()
  }

  /** Whether the store knows the outcomes of all attempts that have ended, and has no claim that the worker does not know. */
  get isReported(): boolean {
    return this.#sending === undefined && !this.#sender.isInDoubt && !this.#sender.hasUnsent
  }

  /** Whether the store has yet to learn of an attempt's outcome. */
  get hasOutcomes(): boolean {
    return this.#sender.hasReports
  }

  /** Fills the free places from the reserve, and then tells the store what it needs to know. */
  schedule(): void {
    if (!this.#canRun || this.#sender.isInDoubt) this.#reserve.giveUp()
    for (let next; this.#room > 0 && (next = this.#reserve.take());)
      this.#begin(next.claim, next.token, false, next.reading)
    this.#scheduleExchange()
  }

  /** Sends a request if one is needed, after the other attempts that end in this turn of the event loop. */
  #scheduleExchange(): void {
    if (this.#isScheduled || this.#sending !== undefined) return
    this.#isScheduled = true
    this.rules.part.clerk.clock.endOfTurn(() => {
      this.#isScheduled = false
      this.#exchange()
    })
  }

  report(attempt: Attempt, report: JobReport): void {
    this.#sender.add(report, attempt)
    if (report.outcome === JOB_DONE) this.#refusals = 0
    if (report.outcome === JOB_REFUSED) this.#rest()
    this.#scheduleExchange()
  }

  reported(): Promise<void> {
    return this.#sender.reported()
  }

  onEnd(attempt: Attempt): void {
    if (attempt.hasCommitted) this.#refusals = 0
    this.#latestJobMs = this.rules.part.clerk.clock.now() - attempt.placedAt
    // If the next job killed the process before this outcome has left, a job without further attempts would die.
    if (attempt.isLast) this.#reserve.giveUp()
    else this.#reserve.onJobEnd(this.#latestJobMs)
    this.#stopAcceptTimer()
    this.#attempts.delete(attempt)
    this.#owner.attempts.delete(attempt)
    this.#owner.onProgress()
  }

  get #isConnectionClosing(): boolean {
    return heldResourcesOf(this.rules.part.clerk).closing
  }

  /** Without its watch, the worker would hear of no offer and no cancellation. */
  get #canRun(): boolean {
    return this.#watch !== undefined && !this.#owner.isClosing() && !this.#isConnectionClosing && this.session.valid
  }

  get #room(): number {
    return this.#owner.concurrency - this.#owner.attempts.size - this.#restingPlaces
  }

  get #wanted(): number {
    return this.#canRun ? Math.max(0, this.#room - this.#reserve.size) : 0
  }

  #release({ id }: Claim, token: Index): void {
    this.#sender.add({ outcome: JOB_RELEASED, token, id })
    this.#scheduleExchange()
  }

  #stopAcceptTimer(): void {
    this.#cancelAcceptTimer?.()
    this.#cancelAcceptTimer = undefined
  }

  /** The worker would otherwise run every handler of a long queue in vain, and repeat all their effects later. */
  #rest(): void {
    this.#restingPlaces++
    this.rules.part.clerk.clock.after(Math.min(++this.#refusals * REST_MS, MAX_REST_MS), () => {
      this.#restingPlaces--
      this.schedule()
    })
  }

  #onHeld(): void {
    const { session, rules } = this
    const { signal } = session
    whenAborted(signal, () => {
      this.#wasBlocked = rules.part.clerk.clock.now() - session.validUntil > BLOCKED_MS
      const reason = this.#wasBlocked ? this.#lossError() : signal.reason
      for (const attempt of this.#attempts) attempt.interrupt(reason)
    })
  }

  #exchange(): void {
    if (this.#sending !== undefined || this.session.state === 'ended') return
    const wanted = this.#wanted
    const hasNews = this.#sender.isInDoubt || this.#sender.hasUnsent || this.#starter.unstarted < this.#uncounted
    const hasChanged = this.#unaccepted.some(({ isSettled }) => !isSettled) || wanted > 0 !== this.#isWaiting
    if (hasNews || (hasChanged && this.#cancelAcceptTimer === undefined)) this.#sending = this.#request(wanted)
  }

  async #request(wanted: number): Promise<void> {
    const [sender, { unstarted }] = [this.#sender, this.#starter]
    if (sender.isInDoubt) this.#reserve.giveUp()
    for (const { isSettled, token, claim } of sender.isInDoubt ? this.#attempts : this.#unaccepted)
      if (!isSettled) sender.add({ outcome: JOB_KEPT, token, id: claim.id })
    this.#unaccepted = []
    this.#stopAcceptTimer()
    const ahead = this.#reserve.wanted
    const answer = await sender.send({ wanted, ahead, unstarted, countsStarts: this.#uncounted > 0 })
    if (answer !== undefined) this.#uncounted = answer.reply.countsStarts ? unstarted + answer.reply.claims.length : 0
    this.#sending = undefined
    if (answer !== undefined && !this.session.ended.aborted) this.#onAnswer(answer)
    for (const change of this.#earlyChanges.splice(0)) this.#onChange(change)
    while (this.#earlyRecalls.length > 0) this.#reserve.recall(this.#earlyRecalls.pop())
    this.#owner.onProgress()
  }

  #onAnswer({ reply: { index, wasHeld, isWaiting, claims }, reports }: Answer): void {
    this.#answeredAt = index
    this.#isWaiting = isWaiting
    for (const [i, { outcome, token, id }] of reports.entries())
      if (outcome === JOB_KEPT && !wasHeld[i]) this.#find(token, id)?.revoke(false)
    for (const claim of claims) {
      if (claim.extension?.isTentative === true)
        this.#reserve.add(claim, index, claim.payload === undefined ? this.#read(claim) : undefined)
      else this.#begin(claim, index, false)
    }
  }

  #openWatch(from: Index): WatchHandle {
    const { clerk, name } = this.rules.part
    const filter = { stream: STREAM_QUEUES, topic: topicOfWorker(name, this.session.id), exact: true, from }
    return clerk.watch(filter, {
      changes: (batch) => {
        for (const change of batch) {
          this.#watch?.consumed(change.size)
          if (this.#sending !== undefined) this.#earlyChanges.push(change)
          if (this.#sending === undefined || change.kind !== CHANGE_JOB_OFFERED) this.#onChange(change)
        }
      },
      end: (error) => {
        if (isPermanent(error)) return this.session.fail(error)
        this.#watch = undefined
        this.#sender.isInDoubt = true
        this.schedule()
      },
    })
  }

  #onChange({ kind, index, payload }: Change): void {
    const r = new Reader(payload)
    if (kind === CHANGE_JOB_REVOKED || kind === CHANGE_JOB_REPLACED) {
      const [token, id] = [r.u53(), r.rest()]
      this.#reserve.drop(token, id)
      const attempt = this.#find(token, id)
      return kind === CHANGE_JOB_REVOKED ? attempt?.revoke(true) : attempt?.onReplaced()
    }
    if (kind !== CHANGE_JOB_OFFERED) return this.#sender.onSessionEnd()
    // A request that may have been applied has taken back the offer, or the next request will.
    if (index <= this.#answeredAt || this.#sender.isInDoubt || this.#sending !== undefined) return
    const claim = readClaim(r)
    this.#isWaiting = false
    if (this.#wanted === 0) return this.#release(claim, index)
    if (claim.extension?.isTentative === true && this.#cameAlone && this.#latestJobMs < ACCEPT_MS)
      this.#cancelAcceptTimer = this.rules.part.clerk.clock.after(ACCEPT_MS, () => {
        this.#cancelAcceptTimer = undefined
        this.#exchange()
      })
    this.#begin(claim, index, true)
    // Any other acceptance leaves while the payload is read, so that a job that kills its worker uses an attempt.
    this.#exchange()
  }

  /** Before a closing connection ends the session, the store learns which jobs are done. It takes the others back. */
  async #reportLast(): Promise<void> {
    await new Promise<void>((resolve) => this.rules.part.clerk.clock.endOfTurn(resolve))
    await this.#sending
    if (this.#sender.hasUnsent) await this.#request(0)
    await this.#loseAll()
  }

  async #loseAll(): Promise<void> {
    const [error, isGivenBack, { lost }] = [this.#lossError(), this.#isConnectionClosing, this.#owner]
    const lose = (attempt: Attempt): void => {
      lost.add(byteName(attempt.claim.id))
      attempt.lose(error, isGivenBack)
    }
    lost.clear()
    for (const attempt of this.#attempts) if (!attempt.isSettled) lose(attempt)
    await this.#sending
    this.#sender.abandon(lose)
  }

  #lossError(): CoppiceError {
    if (this.#isConnectionClosing)
      return new CoppiceError('the connection was closed', { code: 'CLOSED', outcome: 'unknown' })
    const { ended, ttlMs } = this.session
    const message = this.#wasBlocked
      ? `the event loop was blocked, or the process was paused, for about the worker's ttl of ${ttlMs} ms or more; ` +
        'compute in a worker thread, or raise the ttl'
      : "the worker's session has ended"
    return new CoppiceError(message, { code: 'SESSION_ENDED', outcome: 'unknown', cause: ended.reason })
  }

  #find(token: Index, id: Uint8Array): Attempt | undefined {
    for (const attempt of this.#attempts) if (attempt.token === token && sameBytes(attempt.claim.id, id)) return attempt
    return undefined
  }

  #begin(claim: Claim, token: Index, isOffer: boolean, reading?: Reserved['reading']): void {
    const attempt = new Attempt(this, claim, token)
    this.#attempts.add(attempt)
    this.#owner.attempts.add(attempt)
    this.#cameAlone = isOffer
    if (isOffer || claim.extension?.isTentative === true) this.#unaccepted.push(attempt)
    // An offer uses no attempt until it is accepted, so only a tentative one may start before that.
    const isTentative = claim.extension?.isTentative ?? !attempt.isLast
    const accepted = isOffer && !isTentative ? this.reported() : undefined
    const payload =
      claim.payload ?? (reading ?? this.#read(claim, accepted)).catch((error: unknown) => void attempt.fail(error))
    this.#starter.add(payload, (bytes) => {
      if (bytes === undefined || this.#owner.isClosing()) attempt.release()
      else attempt.start(bytes, claim.extension?.followsLoss === true && this.#owner.lost.delete(byteName(claim.id)))
      if (this.#uncounted > 0) this.schedule()
    })
  }

  /** Returns undefined if the job has been cancelled or replaced. It returns only after `accepted`. */
  async #read({ id, version }: Claim, accepted?: Promise<void>): Promise<Uint8Array | undefined> {
    const { part, abandoned } = this.rules
    const query = encodeQueueQuery(QUERY_PAYLOAD, jobName(part.name, id))
    const found = decodeGetReply(
      await part.clerk.read(query, { timeoutMs: Infinity, failFast: false, signal: abandoned() }),
    )
    await accepted
    return found?.version === version ? found.value : undefined
  }
}
