// When a session was last known to the cluster, since when answers are missing, and the last
// refusal.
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

  /**
   * When the cluster last proved that it knows this session (0.8 TTL rule), in the time of
   * `latestOf`.
   */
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

  /** The cluster answered as one does that knows this session. */
  onAnswer(now: Millis, latest: Millis): void {
    this.#provenAt = latest
    this.#progressAt = now
    this.forgetRefusal()
    this.#silences = 0
  }

  /** `words`: what the server says beside the reason; '' when it says nothing. */
  onRefusal(reason: RefusalReason, words: string, now: Millis): void {
    this.#progressAt = now
    // Out of order is what follows another refusal; the first one is worth telling.
    if (reason === 'outOfOrder') return
    this.#lastReason = reason
    this.#lastRefusal = words === '' ? reason : `${words}: ${reason}`
  }

  forgetRefusal(): void {
    this.#lastReason = undefined
    this.#lastRefusal = ''
  }

  /** Waiting begins now, or something moves although nothing was answered. */
  moved(now: Millis): void {
    this.#progressAt = now
  }

  /**
   * How many silences in a row there are with this one; 0: it has not lasted long enough to be one.
   */
  silence(now: Millis): number {
    const patienceMs = backoffMs(Math.min(this.#silences, MAX_SILENCE_DOUBLINGS), this.#silenceMs)
    if (now - this.#progressAt < patienceMs) return 0
    this.#progressAt = now
    return ++this.#silences
  }
}
