// One attempt at a job in a worker: the handler's call, its signal and its timeout, and the outcome for the store
// (PROTOCOL 9, rules Q4 and Q7).
import { CoppiceError, EMPTY_BYTES, MAX_TTL_MS } from '@coppice/protocol'
import type { AbortSignalLike, AttemptSpan, Duration, Index, Millis } from '@coppice/protocol'
import { STEP_COMPLETE } from '../../core/wire/operations/step-cursor.ts'
import { jobName, MAX_JOB_ERROR_BYTES, shortened } from '../../core/wire/queues/job-names.ts'
import {
  JOB_DONE,
  JOB_FAILED,
  JOB_GIVEN_UP,
  JOB_POSTPONED,
  JOB_REFUSED,
  JOB_RELEASED,
} from '../../core/wire/queues/work.ts'
import type { Claim, JobReport, RetryPolicy } from '../../core/wire/queues/work.ts'
import { plainAbort } from '../calls/abort.ts'
import type { Transaction } from '../kv/transactions/transact.ts'
import { Txn, type TxnPart } from '../kv/transactions/txn.ts'
import type { AbortHandle, KvPorts } from '../ports.ts'
import type { Session } from '../sessions/session.ts'
import { invalid } from '../values/codecs.ts'
import { Completion } from './completion.ts'
import { errorText } from './error-text.ts'
import type { FailureLog } from './failure-log.ts'
import { pauseMs, type QueuePart } from './job-steps.ts'
import { RunningJob, type JobCalls, type JobHandler } from './job.ts'
import { workerDied } from './retries.ts'
import type { TimeSkips } from './time-skips.ts'

/** The settings and services that the attempts of one worker share. */
export interface AttemptRules {
  readonly part: QueuePart<unknown>
  readonly kv: TxnPart<string, string>
  readonly ports: KvPorts
  readonly handler: JobHandler<unknown>
  readonly timeoutMs: Millis
  readonly policy: RetryPolicy
  readonly log: FailureLog
  readonly skips: TimeSkips
  /** Runs the application's code in the async context of the call that has started the worker. */
  inContext(run: () => void): void
  backoffMs(attempt: number, error: unknown): Millis | false
  /** Returns the signal for a new call. It is aborted when a closing worker gives up on reaching the store. */
  readonly abandoned: () => AbortSignalLike
}

/** The worker's exchange with the store. */
export interface AttemptOwner {
  readonly rules: AttemptRules
  readonly session: Session
  /** Called at most once for each attempt. */
  report(attempt: Attempt, report: JobReport): void
  /** Resolves when the store has the reports so far, or the session has ended. */
  reported(): Promise<void>
  /** Called once, when the handler has ended, or the worker no longer waits for it. */
  onEnd(attempt: Attempt): void
}

/** A cancelled or timed-out handler gets this long to stop. It then loses its place, and a job with its id may start. */
const STOP_MS = 10_000
/** A handler that fails while a keep-alive has had no answer for this long has probably failed because of the outage. */
const OUTAGE_MS = 4_500

export class Attempt implements JobCalls {
  readonly claim: Claim
  readonly token: Index
  /** When the attempt got its place in the worker. */
  readonly placedAt: Millis
  readonly #owner: AttemptOwner
  readonly #rules: AttemptRules
  readonly #skippedMs: Millis
  #data: unknown
  /** Few handlers use their signal or complete their job themselves, so these are created on demand. */
  #abort: AbortHandle | undefined
  #completion: Completion | undefined
  /** Why the attempt cannot complete its job any more. */
  #reason: unknown
  /** The failure of a timed-out attempt, whatever its handler throws while it stops. */
  #timeoutError: CoppiceError | undefined
  /** Whether the store has ended the claim. */
  #isRevoked = false
  /** Whether the session has been suspended, by trouble that is not the job's. */
  #wasInterrupted = false
  #isReplaced = false
  #isReported = false
  #hasEnded = false
  #cancelTimer: (() => void) | undefined
  /** Present while a traced attempt runs. */
  #span: AttemptSpan | undefined

  constructor(owner: AttemptOwner, claim: Claim, token: Index) {
    this.#owner = owner
    this.#rules = owner.rules
    this.#skippedMs = owner.rules.skips.partOf(claim.extension?.waitedMs ?? 0)
    this.claim = claim
    this.token = token
    this.placedAt = owner.rules.part.clerk.clock.now()
  }

  /** Whether the attempt has an outcome. Its handler may still run. */
  get isSettled(): boolean {
    return this.#isReported || this.hasCommitted
  }

  /** Whether the handler has completed the job with a transaction. */
  get hasCommitted(): boolean {
    return this.#completion?.isDone === true
  }

  get isLast(): boolean {
    return this.claim.attempt >= this.#attempts
  }

  /** Reading `aborted` checks the session's deadline. */
  get signal(): AbortSignalLike {
    if (this.#abort === undefined) {
      const { session } = this.#owner
      this.#abort = (this.#rules.ports.newAbort ?? plainAbort)(() => void session.valid)
      if (this.#reason !== undefined) this.#abort.abort(this.#reason)
      else if (!session.valid) this.interrupt(session.signal.reason)
    }
    return this.#abort.signal
  }

  /** Records that the session is no longer valid. Only a handler that has its signal can stop early because of that. */
  interrupt(reason: unknown): void {
    this.#wasInterrupted = true
    if (this.#abort !== undefined) this.#stop(reason)
  }

  /** Records that the store has taken the job away. A completion that is on its way may be the cause, and will tell. */
  revoke(isCertain: boolean): void {
    if (!isCertain && this.#completion?.pending !== undefined) return
    if (this.#isRevoked || this.#hasEnded) return
    this.#isRevoked = true
    const error = this.#fenced('it was cancelled or replaced, or its worker has lost it')
    this.#cancelTimer?.()
    this.#cancelTimer = this.#rules.part.clerk.clock.after(STOP_MS, () => {
      this.#tell(error, false, 'has a handler that ignores its signal, so the worker no longer waits for it')
      this.release()
    })
    this.#stop(error)
  }

  onReplaced(): void {
    this.#isReplaced = true
  }

  /** Records that the session has ended before the store had this attempt's outcome. */
  lose(error: CoppiceError, isGivenBack: boolean): void {
    if (this.#isRevoked) return
    this.#isRevoked = true
    this.#stop(error)
    if (isGivenBack && this.claim.extension !== undefined) this.#tell(error, false, 'goes back to its queue')
    else this.#tell(error, this.isLast && !this.#isReplaced, `was lost in ${this.#shownAttempt}`)
  }

  /** Calls the handler. `isLossKnown` says whether this worker has already told of the previous attempt's loss. */
  start(payload: Uint8Array, isLossKnown: boolean): void {
    if (this.#reason !== undefined || !this.#owner.session.valid) return this.release()
    this.#rules.inContext(() => {
      this.#span = this.#startSpan()
      if (this.#span === undefined) void this.#callHandler(payload, isLossKnown)
      else void this.#span.run(() => this.#callHandler(payload, isLossKnown))
    })
  }

  /** Ends the attempt. Unless it has an outcome, its handler has not started, or its claim has ended. */
  release(): void {
    this.#report(JOB_RELEASED)
    this.#end()
  }

  fail(error: unknown): void {
    if (this.#hasEnded) return
    this.#span?.fail(error)
    const refusal = this.#completion?.refusal
    const isFinal = refusal?.isFinal === true
    if (this.isSettled) this.#tell(error, false, 'has a handler that failed after it had ended the attempt')
    else if (this.#isRevoked) return this.release()
    else if (this.#isReplaced) this.#tell(error, false, 'has failed after another job had replaced it')
    else if (!isFinal && this.#lacksSpace(refusal?.error)) this.#giveBack(JOB_REFUSED, refusal!.error)
    else if (!isFinal && (this.#wasInterrupted || (this.#owner.session.silence?.ms ?? 0) >= OUTAGE_MS))
      this.#giveBack(JOB_POSTPONED, error)
    else this.#reportFailure(error, isFinal)
    this.release()
  }

  transact<Result>(f: (t: Transaction) => Result | Promise<Result>): Promise<Result> {
    return this.#completing().transact(f)
  }

  complete(txn: unknown): Promise<never> {
    return this.#completing().complete(txn as never) as never
  }

  postpone(delay: Duration): Promise<void> {
    return this.#completing().track('postpone', async () => {
      const delayMs = pauseMs(delay, 'postpone')
      this.#check('postpone')
      if (this.claim.extension === undefined)
        throw invalid('postpone: the group must first switch to data format vkv/14')
      this.#report(JOB_POSTPONED, delayMs)
      await this.#owner.reported()
    })
  }

  /** The result never rejects. */
  async #callHandler(payload: Uint8Array, isLossKnown: boolean): Promise<void> {
    const { part, handler, timeoutMs, log } = this.#rules
    const [id, { attempt, extension }] = [this.#id, this.claim]
    if (timeoutMs < Infinity) this.#cancelTimer = part.clerk.clock.after(timeoutMs, () => this.#timeOut())
    try {
      const data = (this.#data = part.view.decode(part.name, payload))
      // A worker that has died could not tell of its attempts.
      if (extension?.followsLoss === true && !isLossKnown)
        log.tell(workerDied(), { id, data, attempt: attempt - 1, isDead: false }, `was lost in attempt ${attempt - 1}`)
      const result = await handler(new RunningJob(this, id, data, attempt))
      while (this.#completion?.pending !== undefined) await this.#completion.pending
      if (result instanceof Txn && !result.wasSent)
        throw invalid('the handler returned a transaction that was never committed; pass it to job.complete')
      if (this.#completion?.refusal !== undefined && !this.isSettled) throw this.#completion.refusal.error
      // The handler may have returned early because of its signal.
      if (this.#abort?.signal.aborted === true && !this.isSettled) throw this.#reason
      this.#report(JOB_DONE)
      this.#end()
    } catch (error) {
      this.fail(this.#timeoutError ?? error)
    }
  }

  #startSpan(): AttemptSpan | undefined {
    const { clerk, name } = this.#rules.part
    if (clerk.diagnostics?.isTracing !== true) return undefined
    const { attempt, extension } = this.claim
    const job = { queue: this.#rules.ports.text.decode(name), id: this.#id, attempt, group: clerk.configuration?.group }
    return clerk.diagnostics.traceAttempt?.({ ...job, traceContext: extension?.trace ?? EMPTY_BYTES })
  }

  get #id(): string {
    return this.#rules.ports.text.decode(this.claim.id)
  }

  get #attempts(): number {
    return this.claim.extension?.attempts ?? this.#rules.policy.attempts
  }

  get #shownAttempt(): string {
    return `attempt ${this.claim.attempt} of ${this.#attempts}`
  }

  #completing(): Completion {
    if (this.#completion !== undefined) return this.#completion
    const { ports, kv, part, abandoned } = this.#rules
    const key = jobName(part.name, this.claim.id)
    const step = { kind: STEP_COMPLETE, key, session: this.#owner.session.id, token: this.token } as const
    return (this.#completion = new Completion({ ports, kv, step, abandoned, check: (what) => this.#check(what) }))
  }

  #check(what: string): void {
    if (this.#abort?.signal.aborted === true || this.#reason !== undefined)
      throw this.#fenced('its signal is aborted', this.#reason)
    if (this.#hasEnded) throw this.#fenced('its handler has already ended')
    if (this.isSettled) throw invalid(`${what}: the job has already been completed or postponed`)
  }

  #stop(reason: unknown): void {
    if (this.#reason !== undefined || this.#hasEnded || this.hasCommitted) return
    this.#reason = reason
    this.#rules.inContext(() => this.#abort?.abort(reason))
  }

  #timeOut(): void {
    const message = `the job has run for longer than its timeout of ${this.#rules.timeoutMs} ms`
    const error = new CoppiceError(message, { code: 'TIMEOUT', outcome: 'unknown' })
    // Earlier trouble does not excuse a handler that has not stopped for it.
    this.#wasInterrupted = !this.#owner.session.valid
    this.#timeoutError = error
    // A handler that gets the abort now may clean up, which must not overlap with the next attempt.
    const isStopping = this.#abort !== undefined && this.#reason === undefined && !this.hasCommitted
    if (isStopping) this.#cancelTimer = this.#rules.part.clerk.clock.after(STOP_MS, () => this.#stopWaiting(error))
    this.#stop(error)
    if (!isStopping) this.#stopWaiting(error)
  }

  /** Ends an attempt whose handler still runs. A commit that is on its way decides the outcome. */
  #stopWaiting(error: CoppiceError): void {
    const { committing } = this.#completion ?? {}
    if (committing === undefined) this.fail(error)
    else void committing.then(() => (this.hasCommitted ? this.release() : this.fail(error)))
  }

  /** Before vkv/14, the store would run the job again at once, so such an attempt fails instead. */
  #lacksSpace(error: unknown): boolean {
    return error instanceof CoppiceError && error.code === 'NO_SPACE' && this.claim.extension !== undefined
  }

  #giveBack(outcome: number, error: unknown): void {
    const text = errorText(error)
    if (this.claim.extension === undefined) this.#report(JOB_RELEASED)
    else this.#report(outcome, 0, outcome === JOB_REFUSED ? this.#stored(text) : EMPTY_BYTES)
    this.#tell(error, false, 'goes back to its queue', text)
  }

  #stored(text: string): Uint8Array {
    return shortened(this.#rules.ports.text.encode(text), MAX_JOB_ERROR_BYTES)
  }

  #reportFailure(error: unknown, isFinal: boolean): void {
    const wanted = this.isLast || isFinal ? false : this.#rules.backoffMs(this.claim.attempt, error)
    const canGiveUp = this.claim.extension !== undefined
    // Before vkv/14, a worker cannot give up on a job, but it can keep it from running again.
    const backoffMs = wanted === false && !this.isLast && !canGiveUp ? MAX_TTL_MS : wanted
    const text = errorText(error)
    this.#report(backoffMs === false && canGiveUp ? JOB_GIVEN_UP : JOB_FAILED, backoffMs || 0, this.#stored(text))
    const next = backoffMs === false ? 'is dead' : `runs again in ${backoffMs} ms`
    this.#tell(error, backoffMs === false, `has failed in ${this.#shownAttempt}, and ${next}`, text)
  }

  #report(outcome: number, afterMs?: Millis, error: Uint8Array = EMPTY_BYTES): void {
    if (this.isSettled) return
    this.#isReported = true
    const retry = afterMs === undefined ? undefined : { pauseMs: afterMs, error, earlierMs: this.#skippedMs }
    this.#owner.report(this, { outcome, token: this.token, id: this.claim.id, retry })
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#cancelTimer?.()
    this.#span?.end()
    this.#owner.onEnd(this)
  }

  #tell(error: unknown, isDead: boolean, what: string, text?: string): void {
    this.#rules.log.tell(error, { id: this.#id, data: this.#data, attempt: this.claim.attempt, isDead }, what, text)
  }

  #fenced(why: string, cause?: unknown): CoppiceError {
    const message = `this attempt cannot complete job ${JSON.stringify(this.#id)}: ${why}`
    return new CoppiceError(message, { code: 'FENCED', outcome: 'not-applied', cause })
  }
}
