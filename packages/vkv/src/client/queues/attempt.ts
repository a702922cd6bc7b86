// One attempt at a job in a worker: the handler's call, its signal and its timeout, and the outcome for the store.
import { CoppiceError, type AbortSignalLike, type Index, type Millis } from '@coppice/protocol'
import { callName } from '@coppice/clerk/core'
import { STEP_COMPLETE } from '../../core/wire/operations/step-cursor.ts'
import { jobName, MAX_JOB_ERROR_BYTES } from '../../core/wire/queues/job-names.ts'
import { JOB_DONE, JOB_FAILED, JOB_RELEASED, type Claim, type JobReport } from '../../core/wire/queues/work.ts'
import { plainAbort } from '../calls/abort.ts'
import { Txn, type TxnResult } from '../kv/transactions/txn.ts'
import type { AbortHandle, KvPorts } from '../ports.ts'
import type { Session } from '../sessions/session.ts'
import { invalid, kindOf } from '../values/codecs.ts'
import type { QueuePart } from './job-steps.ts'

/** A job that a worker runs. */
export interface Job<T = unknown, Signal = AbortSignalLike> {
  readonly id: string
  readonly data: T
  /** The number of this attempt, which begins at 1. */
  readonly attempt: number
  /**
   * Aborted when the job has timed out, was cancelled or replaced, or when its worker may have lost it. The attempt cannot
   * complete the job after that.
   */
  readonly signal: Signal
  /**
   * Commits the transaction and completes the job, or does neither. The call waits through outages. If a condition of the
   * transaction fails, the result has `ok: false`, and the job is still running. Errors: those of `commit`, and FENCED if
   * this attempt no longer has the job.
   */
  complete<K, V, Then extends readonly unknown[] = [], Else extends readonly unknown[] = [], W = never>(
    txn?: Txn<K, V, Then, Else, W>,
  ): Promise<TxnResult<Then, Else>>
}

/** The function that runs a job. Its result is ignored. */
export type JobHandler<T, Signal = AbortSignalLike> = (job: Job<T, Signal>) => unknown

/** The settings and services that the attempts of one worker share. */
export interface AttemptRules {
  readonly part: QueuePart<unknown>
  readonly ports: KvPorts
  readonly handler: JobHandler<unknown>
  readonly timeoutMs: Millis
  backoffMs(attempt: number): Millis
  /** Returns the signal for a new call. It is aborted when a closing worker gives up on reaching the store. */
  readonly abandoned: () => AbortSignalLike
}

/** Called once, when the attempt has ended. There is no report if the store has already ended the claim. */
type OnEnd = (attempt: Attempt, report: JobReport | undefined) => void

export class Attempt {
  readonly claim: Claim
  readonly token: Index
  /** False once the store is known to have ended the claim. */
  isHeld = true
  readonly #rules: AttemptRules
  readonly #session: Session
  /** The session's signal at the time of the claim. A session that resumes has a new one. */
  readonly #sessionSignal: AbortSignalLike
  #onEnd: OnEnd | undefined
  /** Few handlers use their signal, so it is created on demand. */
  #abort: AbortHandle | undefined
  #reason: unknown
  #completion: Promise<unknown> | undefined
  #isCompleted = false
  #cancelTimer: (() => void) | undefined

  constructor(rules: AttemptRules, session: Session, claim: Claim, token: Index, onEnd: OnEnd) {
    this.#rules = rules
    this.#session = session
    this.#sessionSignal = session.signal
    this.claim = claim
    this.token = token
    this.#onEnd = onEnd
  }

  /** Reading it checks the session's deadline. */
  get isAborted(): boolean {
    if (this.#reason === undefined && this.#sessionSignal.aborted) this.abort(this.#sessionSignal.reason)
    return this.#reason !== undefined
  }

  get signal(): AbortSignalLike {
    this.#abort ??= (this.#rules.ports.newAbort ?? plainAbort)(() => void this.isAborted)
    if (this.isAborted) this.#abort.abort(this.#reason)
    return this.#abort.signal
  }

  abort(reason: unknown): void {
    if (this.#reason !== undefined || this.#isCompleted || this.#onEnd === undefined) return
    this.#reason = reason
    this.#abort?.abort(reason)
  }

  /** Records that the store has taken the job away. A completion that is on its way may be the cause, and will tell. */
  lose(isCertain: boolean): void {
    if (!isCertain && this.#completion !== undefined) return
    this.isHeld = false
    this.abort(this.#fenced('it was cancelled or replaced, or its worker has lost it'))
  }

  /** Calls the handler. The result never rejects. */
  async run(payload: Uint8Array): Promise<void> {
    if (this.isAborted) return this.release()
    const { part, ports, handler, timeoutMs } = this.#rules
    if (timeoutMs < Infinity) this.#cancelTimer = part.clerk.clock.after(timeoutMs, () => this.#timeOut())
    try {
      const data = part.view.decode(part.name, payload)
      await handler(new RunningJob(this, ports.text.decode(this.claim.id), data))
      // The handler has not awaited it, but the job must not be completed without its writes.
      if (this.#completion !== undefined) await this.#completion
      // A handler may return early because of its signal.
      this.#end(this.isAborted ? JOB_RELEASED : JOB_DONE)
    } catch (error) {
      this.fail(error)
    }
  }

  release(): void {
    this.#end(JOB_RELEASED)
  }

  fail(error: unknown): void {
    // A session that resumes has been suspended by trouble of the cluster or the network, which uses no attempt.
    if (this.isAborted) return this.release()
    const { part, ports } = this.#rules
    if (this.#isCompleted) {
      const call = callName('work', ports.text.decode(part.name))
      part.clerk.diagnostics?.warn(`${call}: a handler has failed after it had completed its job: ${messageOf(error)}`)
    }
    this.#end(JOB_FAILED, error)
  }

  async complete(given: Txn<unknown, unknown> | undefined): Promise<TxnResult<[], []>> {
    const { part, ports, abandoned } = this.#rules
    if (given !== undefined && typeof given?.completing !== 'function')
      throw invalid(`complete: expected a transaction that is not committed yet, not ${kindOf(given)}`)
    if (this.#isCompleted || this.#completion !== undefined)
      throw invalid('complete: the job is already being completed, or has been')
    if (this.isAborted) throw this.#fenced('its signal is aborted', this.#reason)
    if (this.#onEnd === undefined) throw this.#fenced('its handler has already ended')
    const txn = given ?? new Txn(ports, { clerk: part.clerk, view: part.view, guards: [] })
    const step = {
      kind: STEP_COMPLETE,
      key: jobName(part.name, this.claim.id),
      session: this.#session.id,
      token: this.token,
    } as const
    const completion = txn
      .completing(part.clerk, step)
      .commit({ timeout: Infinity, failFast: false, signal: abandoned() })
    this.#completion = completion
    try {
      const result = await completion
      this.#isCompleted = result.ok
      return result
    } finally {
      this.#completion = undefined
      if (this.#isCompleted) this.isHeld = false
    }
  }

  #timeOut(): void {
    if (this.isAborted) return this.release()
    const message = `the job has run for longer than its timeout of ${this.#rules.timeoutMs} ms`
    const error = new CoppiceError(message, { code: 'TIMEOUT', outcome: 'unknown' })
    this.abort(error)
    this.#end(JOB_FAILED, error)
  }

  #end(outcome: number, error?: unknown): void {
    const onEnd = this.#onEnd
    if (onEnd === undefined) return
    this.#onEnd = undefined
    this.#cancelTimer?.()
    if (!this.isHeld) return onEnd(this, undefined)
    const { attempt, id } = this.claim
    const failure =
      outcome === JOB_FAILED
        ? {
            backoffMs: this.#rules.backoffMs(attempt),
            error: shortened(this.#rules.ports.text.encode(messageOf(error))),
          }
        : undefined
    onEnd(this, { outcome, token: this.token, id, failure })
  }

  #fenced(why: string, cause?: unknown): CoppiceError {
    const id = JSON.stringify(this.#rules.ports.text.decode(this.claim.id))
    return new CoppiceError(`this attempt cannot complete job ${id}: ${why}`, {
      code: 'FENCED',
      outcome: 'not-applied',
      cause,
    })
  }
}

class RunningJob implements Job {
  readonly id: string
  readonly data: unknown
  readonly attempt: number
  readonly #attempt: Attempt

  constructor(attempt: Attempt, id: string, data: unknown) {
    this.id = id
    this.data = data
    this.attempt = attempt.claim.attempt
    this.#attempt = attempt
  }

  get signal(): AbortSignalLike {
    return this.#attempt.signal
  }

  // A handler may take this function out of its job.
  get complete(): Job['complete'] {
    return (txn) => this.#attempt.complete(txn as never) as never
  }
}

export function messageOf(error: unknown): string {
  const message = typeof error === 'object' ? (error as Partial<Error> | null)?.message : String(error)
  return typeof message === 'string' && message !== ''
    ? message
    : `the handler threw ${kindOf(error)} without a message`
}

/** Cuts UTF-8 text between two characters. */
function shortened(text: Uint8Array): Uint8Array {
  let end = Math.min(text.length, MAX_JOB_ERROR_BYTES)
  while (end < text.length && (text[end]! & 0xc0) === 0x80) end--
  return text.subarray(0, end)
}
