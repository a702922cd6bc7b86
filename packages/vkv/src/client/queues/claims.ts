// A worker's exchange with the store during one session (PROTOCOL 9, rules Q5 to Q7). One request is in flight at a time.
// It reports on the jobs that have ended, and claims as many as there is room for. A worker that waits gets an offer
// through its watch, so an idle worker sends nothing.
import { isPermanent, Reader, sameBytes, whenAborted, type Change, type Index } from '@coppice/protocol'
import type { WatchHandle } from '@coppice/clerk/core'
import { STREAM_QUEUES } from '../../core/wire/changes.ts'
import { jobName, topicOfWorker } from '../../core/wire/queues/job-names.ts'
import { encodeQueueQuery, QUERY_PAYLOAD } from '../../core/wire/queues/queue-queries.ts'
import { CHANGE_JOB_OFFERED, CHANGE_JOB_REVOKED, JOB_KEPT, JOB_RELEASED } from '../../core/wire/queues/work.ts'
import { decodeWorkReply, encodeWork, readClaim } from '../../core/wire/queues/work.ts'
import type { Claim, JobReport, RetryPolicy, WorkReply } from '../../core/wire/queues/work.ts'
import { decodeGetReply } from '../../core/wire/replies/replies.ts'
import { backOff } from '../recipes/waiting.ts'
import type { Session } from '../sessions/session.ts'
import { Attempt, type AttemptRules } from './attempt.ts'

/** The worker, which outlasts its sessions. */
export interface ClaimsOwner {
  readonly rules: AttemptRules
  readonly policy: RetryPolicy
  /** The attempts that have not ended, including those of earlier sessions. */
  readonly attempts: Set<Attempt>
  readonly concurrency: number
  isClosing(): boolean
  /** Reports the first of a series of errors after which the worker tries again. */
  onTrouble(error: unknown): void
  /** Called when an attempt or a request has ended, and when the session's state has changed. */
  onProgress(): void
}

export class Claims {
  readonly session: Session
  readonly #owner: ClaimsOwner
  /** The attempts of this session that have not ended. */
  readonly #attempts = new Set<Attempt>()
  #reports: JobReport[] = []
  /** Whether the store may know the worker's claims differently, because a reply or a change may have been missed. */
  #isInDoubt = true
  #isWaiting = false
  #isScheduled = false
  #isBusy = false
  #failures = 0
  /** The index of the latest answered request, which has taken back all earlier offers. */
  #answeredAt: Index = 0
  /** The changes that have arrived while a request was in flight, and may concern the claims in its reply. */
  #earlyChanges: Change[] = []
  #watch: WatchHandle | undefined
  /** Settles when all attempts that wait for their payloads have started. Undefined if there are none. */
  #starting: Promise<void> | undefined

  constructor(owner: ClaimsOwner, session: Session) {
    this.#owner = owner
    this.session = session
    const onHeld = (): void => {
      const { signal } = session
      whenAborted(signal, () => {
        for (const attempt of this.#attempts) attempt.abort(signal.reason)
      })
    }
    onHeld()
    session.onState((state) => {
      if (state === 'held') onHeld()
      owner.onProgress()
    })
    whenAborted(session.ended, () => this.#watch?.close())
    void this.#exchange()
  }

  /** Whether the store knows the outcomes of all attempts that have ended, and has no claim that the worker does not know. */
  get isReported(): boolean {
    return !this.#isBusy && !this.#isInDoubt && this.#reports.length === 0
  }

  /** Sends a request if one is needed, after the other attempts that end in this turn of the event loop. */
  schedule(): void {
    if (this.#isScheduled || this.#isBusy) return
    this.#isScheduled = true
    this.#owner.rules.part.clerk.clock.endOfTurn(() => {
      this.#isScheduled = false
      void this.#exchange()
    })
  }

  get #wanted(): number {
    const { attempts, concurrency } = this.#owner
    return this.#owner.isClosing() || !this.session.valid ? 0 : concurrency - attempts.size
  }

  async #exchange(): Promise<void> {
    if (this.#isBusy || this.session.state === 'ended') return
    const wanted = this.#wanted
    const isInDoubt = this.#isInDoubt
    if (!isInDoubt && this.#reports.length === 0 && wanted > 0 === this.#isWaiting) return
    const reports = this.#reports
    if (isInDoubt)
      for (const { isHeld, token, claim } of this.#attempts)
        if (isHeld) reports.push({ outcome: JOB_KEPT, token, id: claim.id })
    this.#reports = []
    this.#isInDoubt = false
    this.#isBusy = true
    const reply = await this.#send(wanted, isInDoubt, reports)
    this.#isBusy = false
    if (reply !== undefined && !this.session.ended.aborted) this.#onReply(reply, reports)
    for (const change of this.#earlyChanges.splice(0)) this.#onChange(change)
    this.#owner.onProgress()
  }

  /** Returns undefined if the request has failed. The next one is then prepared, or the session has ended. */
  async #send(wanted: number, isInDoubt: boolean, reports: readonly JobReport[]): Promise<WorkReply | undefined> {
    const { rules, policy } = this.#owner
    const { clerk, name: queue } = rules.part
    try {
      const operation = encodeWork({
        session: this.session.id,
        queue,
        wanted,
        policy: isInDoubt ? policy : undefined,
        reports,
      })
      const options = { timeoutMs: Infinity, failFast: false, ordered: false, signal: rules.abandoned() }
      const reply = decodeWorkReply(await clerk.submit(operation, options), reports.length)
      if (reply === undefined) this.#onSessionEnd()
      else if (!this.session.ended.aborted) this.#watch ??= this.#openWatch(reply.index + 1)
      this.#failures = 0
      return reply
    } catch (error) {
      this.#reports.unshift(...reports.filter(({ outcome }) => outcome !== JOB_KEPT))
      this.#isInDoubt = true
      if (this.#failures === 0) this.#owner.onTrouble(error)
      if (isPermanent(error)) this.session.fail(error)
      // The pause fails only if the session ends, which makes another request needless.
      else await backOff(clerk, this.#failures++, this.session.ended).catch(() => undefined)
      return undefined
    }
  }

  #onReply({ index, wasHeld, isWaiting, claims }: WorkReply, reports: readonly JobReport[]): void {
    this.#answeredAt = index
    this.#isWaiting = isWaiting
    for (const [i, { outcome, token, id }] of reports.entries())
      if (outcome === JOB_KEPT && !wasHeld[i]) this.#find(token, id)?.lose(false)
    for (const claim of claims) this.#begin(claim, index)
  }

  #openWatch(from: Index): WatchHandle {
    const { clerk, name } = this.#owner.rules.part
    const filter = { stream: STREAM_QUEUES, topic: topicOfWorker(name, this.session.id), exact: true, from }
    return clerk.watch(filter, {
      changes: (batch) => {
        for (const change of batch) {
          this.#watch?.consumed(change.size)
          if (this.#isBusy) this.#earlyChanges.push(change)
          if (!this.#isBusy || change.kind !== CHANGE_JOB_OFFERED) this.#onChange(change)
        }
      },
      end: (error) => {
        if (isPermanent(error)) return this.session.fail(error)
        this.#watch = undefined
        this.#isInDoubt = true
        this.schedule()
      },
    })
  }

  #onChange({ kind, index, payload }: Change): void {
    const r = new Reader(payload)
    if (kind === CHANGE_JOB_REVOKED) return this.#find(r.u53(), r.rest())?.lose(true)
    if (kind !== CHANGE_JOB_OFFERED) return this.#onSessionEnd()
    // A request that may have been applied has taken back the offer, or the next request will.
    if (index <= this.#answeredAt || this.#isInDoubt || this.#isBusy) return
    const claim = readClaim(r)
    const hasRoom = this.#wanted > 0
    this.#isWaiting = false
    this.#reports.push({ outcome: hasRoom ? JOB_KEPT : JOB_RELEASED, token: index, id: claim.id })
    // The acceptance leaves while the payload is read, so that a job that kills its worker uses an attempt.
    if (hasRoom) this.#begin(claim, index)
    void this.#exchange()
  }

  #onSessionEnd(): void {
    this.session.lose('it expired or was revoked in the store')
  }

  #find(token: Index, id: Uint8Array): Attempt | undefined {
    for (const attempt of this.#attempts) if (attempt.token === token && sameBytes(attempt.claim.id, id)) return attempt
    return undefined
  }

  /** Starts the attempts in the order of their claims, even if some must read their payloads first. */
  #begin(claim: Claim, token: Index): void {
    const attempt = new Attempt(this.#owner.rules, this.session, claim, token, this.#onEnd)
    this.#attempts.add(attempt)
    this.#owner.attempts.add(attempt)
    const start = (payload: Uint8Array | undefined): void => {
      if (payload === undefined || this.#owner.isClosing()) attempt.release()
      else void attempt.run(payload)
    }
    if (claim.payload !== undefined && this.#starting === undefined) return start(claim.payload)
    const payload = claim.payload ?? this.#read(claim).catch((error: unknown) => void attempt.fail(error))
    const starting = Promise.all([payload, this.#starting]).then(([bytes]) => {
      if (this.#starting === starting) this.#starting = undefined
      start(bytes)
    })
    this.#starting = starting
  }

  /** Returns undefined if the job has been cancelled or replaced. */
  async #read({ id, version }: Claim): Promise<Uint8Array | undefined> {
    const { part, abandoned } = this.#owner.rules
    const query = encodeQueueQuery(QUERY_PAYLOAD, jobName(part.name, id))
    const found = decodeGetReply(
      await part.clerk.read(query, { timeoutMs: Infinity, failFast: false, signal: abandoned() }),
    )
    return found?.version === version ? found.value : undefined
  }

  readonly #onEnd = (attempt: Attempt, report: JobReport | undefined): void => {
    this.#attempts.delete(attempt)
    this.#owner.attempts.delete(attempt)
    if (report !== undefined) this.#reports.push(report)
    this.#owner.onProgress()
  }
}
