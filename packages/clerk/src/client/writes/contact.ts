// Tracks a session's contact with the cluster: its last confirmation, overdue replies, and the last rejection.
import { backoffMs, latestOf } from '@coppice/protocol'
import type { Clock, Millis, RefusalReason } from '@coppice/protocol'

const MAX_SILENCE_DOUBLINGS = 3
/** The fraction of the timeout after which the group may have replaced a frozen primary. */
const SUSPICIOUS_PART = 1 / 3

/** The time by which a clerk judges whether the cluster still knows its session. */
export const sessionTimeOf = (clock: Clock): Millis => latestOf(clock) - (clock.skippedMs ?? 0)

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

  /**
   * The local time (from `sessionTimeOf`) at which the cluster last confirmed that it knows this session. The session counts
   * as expired when 80% of its TTL has passed since then.
   */
  get provenAt(): Millis {
    return this.#provenAt
  }

  /** The last refusal, or '' if there was none or the session has made progress since. */
  get lastRefusal(): string {
    return this.#lastRefusal
  }

  /** Whether the last refusal was for overload. */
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

  /** `message` is the server's message, or '' if it sent only the reason. */
  onRefusal(reason: RefusalReason, message: string, now: Millis): void {
    this.#progressAt = now
    // An `outOfOrder` rejection is only the consequence of an earlier rejection. Keep the earlier one for the error
    // message.
    if (reason === 'outOfOrder') return
    this.#lastReason = reason
    this.#lastRefusal = message === '' ? reason : `${message}: ${reason}`
  }

  forgetRefusal(): void {
    this.#lastReason = undefined
    this.#lastRefusal = ''
  }

  /**
   * Restarts the timeout. Called when the session starts to wait, and when it makes progress without receiving a reply.
   */
  moved(now: Millis): void {
    this.#progressAt = now
  }

  /** Whether replies are late, although the first timeout has not expired yet. */
  isSuspicious(now: Millis): boolean {
    return this.#silences === 0 && now - this.#progressAt >= SUSPICIOUS_PART * this.#silenceMs
  }

  /** Returns the number of consecutive timeouts including this one, or 0 if the timeout has not expired. */
  silence(now: Millis): number {
    const waitMs = backoffMs(Math.min(this.#silences, MAX_SILENCE_DOUBLINGS), this.#silenceMs)
    if (now - this.#progressAt < waitMs) return 0
    this.#progressAt = now
    return ++this.#silences
  }
}
