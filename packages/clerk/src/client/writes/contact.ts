// Tracks a session's contact with the cluster: its last confirmation, overdue replies, and the last rejection.
import { backoffMs, latestOf } from '@coppice/protocol'
import type { Clock, Millis, RefusalReason } from '@coppice/protocol'

const MAX_SILENCE_DOUBLINGS = 3
/** The fraction of the timeout after which the group may have replaced a frozen primary. */
const SUSPICIOUS_PART = 1 / 3
/**
 * Large replies postpone a retransmission until they have this many times its size. It then costs little at any
 * bandwidth, so a large request that is still crossing a slow link is not sent again.
 */
const POSTPONING_BYTES_FACTOR = 64

/** The time by which a clerk judges whether the cluster still knows its session. */
export const sessionTimeOf = (clock: Clock): Millis => latestOf(clock) - (clock.skippedMs ?? 0)

export class Contact {
  readonly #silenceMs: number
  #provenAt: Millis = 0
  #progressAt: Millis = 0
  #silences = 0
  /** The time and the link's count of received bytes when large replies began to postpone the timeout. */
  #postponement: { readonly since: Millis; readonly receivedBytes: number } | undefined = undefined
  /** The number of postponements that have ended with a retransmission since the last answer. */
  #expiredPostponements = 0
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
    this.moved(now)
    this.forgetRefusal()
    this.#silences = 0
    this.#expiredPostponements = 0
  }

  /** `message` is the server's message, or '' if it sent only the reason. */
  onRefusal(reason: RefusalReason, message: string, now: Millis): void {
    this.moved(now)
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
    this.#postponement = undefined
  }

  /**
   * Restarts the timeout while large messages arrive, because the awaited reply may be behind them. They do not show that
   * the primary has the `pendingBytes` of requests, so this returns true when those are due for a retransmission.
   */
  postpone(now: Millis, receivedBytes: number, pendingBytes: number): boolean {
    this.#progressAt = now
    this.#postponement ??= { since: now, receivedBytes }
    if (now - this.#postponement.since < backoffMs(this.#expiredPostponements + 1, this.#silenceMs)) return false
    if (receivedBytes - this.#postponement.receivedBytes < POSTPONING_BYTES_FACTOR * pendingBytes) return false
    this.#postponement = undefined
    this.#expiredPostponements++
    return true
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
