// Sends a worker's requests during one session, and keeps its reports until the store has them (PROTOCOL 9, rule Q5).
import { CoppiceError, isPermanent, type Index } from '@coppice/protocol'
import { decodeWorkReply, encodeWork, JOB_DONE, JOB_KEPT } from '../../core/wire/queues/work.ts'
import type { JobReport, WorkReply } from '../../core/wire/queues/work.ts'
import { backOff } from '../recipes/waiting.ts'
import type { Session } from '../sessions/session.ts'
import type { Attempt, AttemptRules } from './attempt.ts'

/** The parts of a worker that its requests need. */
export interface SenderOwner {
  readonly rules: AttemptRules
  readonly hasDefaultAttempts: boolean
  /** Reports the first of a series of errors after which the worker tries again. */
  onTrouble(error: unknown): void
}

export interface SenderEvents {
  /** Called with the log index of each request that the store has answered. If it throws, the request has failed. */
  onAnswered(index: Index): void
  /** Called when another request is needed although none has ended. */
  onRequestDue(): void
}

/** What a request asks for, besides its reports. */
export interface Demand {
  /** The numbers of jobs for free places, and for the reserve. */
  readonly wanted: number
  readonly ahead: number
  /** The number of claims whose handlers have yet to start. */
  readonly unstarted: number
  /** Whether a rate waits to hear of starts. */
  readonly countsStarts: boolean
}

export interface Answer {
  readonly reply: WorkReply
  /** The reports of the request, to which the reply refers by position. */
  readonly reports: readonly JobReport[]
}

/** The parts of a request that must be sent again if it fails. */
interface Unsent {
  readonly reports: JobReport[]
  /** The attempts that have succeeded, which are lost if the session ends first. */
  readonly done: Attempt[]
  readonly waiters: (() => void)[]
}

/** After a group before vkv/14 has refused the extended form, the worker does without it for this long. */
const PLAIN_MS = 10_000

const nothingUnsent = (): Unsent => ({ reports: [], done: [], waiters: [] })

export class WorkSender {
  /** Whether the store may know the worker's claims differently, because a reply or a change may have been missed. */
  isInDoubt = true
  readonly #owner: SenderOwner
  readonly #session: Session
  readonly #events: SenderEvents
  #unsent = nothingUnsent()
  #isSendingReports = false
  #failures = 0
  #isPlain = false

  constructor(owner: SenderOwner, session: Session, events: SenderEvents) {
    this.#owner = owner
    this.#session = session
    this.#events = events
  }

  get hasUnsent(): boolean {
    return this.#unsent.reports.length > 0
  }

  /** Whether any report is unsent or unanswered. */
  get hasReports(): boolean {
    return this.#isSendingReports || this.hasUnsent
  }

  /** Adds a report to the next request. A job that was only reserved or offered has no attempt. */
  add(report: JobReport, attempt?: Attempt): void {
    this.#unsent.reports.push(report)
    if (report.outcome === JOB_DONE) this.#unsent.done.push(attempt!)
  }

  /** Resolves when the store has the reports so far, or the session has ended. */
  reported(): Promise<void> {
    return new Promise((resolve) => (this.#session.ended.aborted ? resolve() : this.#unsent.waiters.push(resolve)))
  }

  /** After the session's last request, passes on the successful attempts of which the store may not have heard. */
  abandon(lose: (attempt: Attempt) => void): void {
    for (const attempt of this.#unsent.done.splice(0)) lose(attempt)
    for (const resolve of this.#unsent.waiters.splice(0)) resolve()
  }

  /** Returns undefined if the request has failed. The next one is then prepared, or the session has ended. */
  async send({ wanted, ahead, unstarted, countsStarts }: Demand): Promise<Answer | undefined> {
    const { rules, hasDefaultAttempts } = this.#owner
    const { clerk, name: queue } = rules.part
    const [session, unsent, isExtended] = [this.#session, this.#unsent, !this.#isPlain]
    const { reports } = unsent
    const policy = this.isInDoubt ? rules.policy : undefined
    const extension = isExtended ? { hasDefaultAttempts, unstarted, ahead } : undefined
    const request = { session: session.id, queue, wanted, policy, reports, extension }
    this.#unsent = nothingUnsent()
    this.isInDoubt = false
    this.#isSendingReports = reports.length > 0
    try {
      const options = { timeoutMs: Infinity, failFast: false, ordered: false, signal: rules.abandoned() }
      const reply = decodeWorkReply(await clerk.submit(encodeWork(request, countsStarts), options), reports.length)
      if (reply !== undefined) {
        this.#events.onAnswered(reply.index)
        this.#failures = 0
        for (const resolve of unsent.waiters) resolve()
        return { reply, reports }
      }
      this.#sendAgain(unsent)
      this.onSessionEnd()
    } catch (error) {
      this.#sendAgain(unsent)
      if (isExtended && error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT') this.#usePlainForm()
      else await this.#onFailure(error)
    } finally {
      this.#isSendingReports = false
    }
    return undefined
  }

  /** Records that the store no longer has the session. */
  onSessionEnd(): void {
    this.#session.lose('it expired or was revoked in the store')
  }

  #sendAgain({ reports, done, waiters }: Unsent): void {
    this.#unsent.reports.unshift(...reports.filter(({ outcome }) => outcome !== JOB_KEPT))
    this.#unsent.done.push(...done)
    if (this.#owner.rules.abandoned().aborted) for (const resolve of waiters) resolve()
    else this.#unsent.waiters.push(...waiters)
    this.isInDoubt = true
  }

  #usePlainForm(): void {
    this.#isPlain = true
    this.#owner.rules.part.clerk.clock.after(PLAIN_MS, () => {
      this.#isPlain = false
      this.isInDoubt = true
      this.#events.onRequestDue()
    })
  }

  async #onFailure(error: unknown): Promise<void> {
    if (this.#failures === 0) this.#owner.onTrouble(error)
    if (isPermanent(error)) return this.#session.fail(error)
    // The pause fails only if the session ends, which makes another request needless.
    await backOff(this.#owner.rules.part.clerk, this.#failures++, this.#session.ended).catch(() => undefined)
  }
}
