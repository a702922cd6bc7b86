// Tracks a session's contact with the cluster: its last confirmation, overdue replies, and the last rejection.
import { backoffMs } from '@coppice/protocol'
import type { Millis, RefusalReason } from '@coppice/protocol'

const MAX_SILENCE_DOUBLINGS = 3

export class Contact {
  readonly #silenceMs: number
  #provenAt: Millis = 0
  #progressAt: Millis = 0
  #silences = 0
  #lastRefusal = ''
  #lastReason: RefusalReason | undefined = undefined

  constructor(silenceMs: number) {
    this.#silenceMs = silenceMs
  }

  /** The time, by `latestOf`, at which the cluster last confirmed that it knows this session (0.8 TTL rule). */
  get provenAt(): Millis {
    return this.#provenAt
  }

  /** The last refusal without progress since; '' when none. */
  get lastRefusal(): string {
    return this.#lastRefusal
  }

  /** Whether the last refusal was for load. */
  get overloaded(): boolean {
    return this.#lastReason === 'overloaded'
  }

  /** Records a reply that proves that the cluster knows this session. */
  onAnswer(now: Millis, latest: Millis): void {
    this.#provenAt = latest
    this.#progressAt = now
    this.forgetRefusal()
    this.#silences = 0
  }

  /** `words` is the server's message, or '' if it sent only the reason. */
  onRefusal(reason: RefusalReason, words: string, now: Millis): void {
    this.#progressAt = now
    // `outOfOrder` is the consequence of an earlier rejection, which is the one to report.
    if (reason === 'outOfOrder') return
    this.#lastReason = reason
    this.#lastRefusal = words === '' ? reason : `${words}: ${reason}`
  }

  forgetRefusal(): void {
    this.#lastReason = undefined
    this.#lastRefusal = ''
  }

  /** Restarts the timeout, when waiting starts or when there is progress without a reply. */
  moved(now: Millis): void {
    this.#progressAt = now
  }

  /** Returns the number of consecutive timeouts including this one, or 0 if the timeout has not expired. */
  silence(now: Millis): number {
    const waitMs = backoffMs(Math.min(this.#silences, MAX_SILENCE_DOUBLINGS), this.#silenceMs)
    if (now - this.#progressAt < waitMs) return 0
    this.#progressAt = now
    return ++this.#silences
  }
}
