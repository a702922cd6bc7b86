// Bounds the total bytes that are queued for the clients of this process. Without a bound, a client that requests much
// and reads nothing would exhaust the server's memory. When the bound is exceeded, the connection that has been stalled
// longest is closed first.
import { MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import { monotonicMs } from '../../process/time/timers.ts'

/** A connection counts against the budget once it has this many bytes queued. */
const COUNTED_FROM = 16 * 1024
/**
 * A connection whose client has read data within this many ms is not closed, unless the total of queued bytes exceeds
 * twice the budget.
 */
const STALLED_MS = 500

export interface Waiting {
  readonly queuedBytes: number
  /** The time at which the other end last read some of the queued bytes. */
  readonly takenAt: number
  /** Closes the connection, because the other end does not read its responses. */
  giveUp(): void
}

export class SendBudget {
  readonly #most: number
  readonly #now: () => number
  readonly #above: SendBudget | undefined
  /**
   * The connections that have enough queued bytes to count against the budget, each with the time at which it began to
   * count, and its bytes when they were last looked at.
   */
  readonly #large = new Map<Waiting, { readonly since: number; bytes: number }>()
  /** The sum of those bytes. Queues only shrink unnoticed, so this is an upper bound. */
  #bytes = 0

  /**
   * `most` is the budget in bytes. `above` is an optional larger budget, against which these connections count as well.
   */
  constructor(most = MAX_SEND_QUEUE_BYTES, now = monotonicMs, above?: SendBudget) {
    this.#most = most
    this.#now = now
    this.#above = above
  }

  /** Call this at the end of each event loop turn in which the connection has sent something. */
  note(one: Waiting): void {
    if (one.queuedBytes < COUNTED_FROM) return
    this.#above?.note(one)
    const now = this.#now()
    if (!this.#large.has(one)) this.#large.set(one, { since: now, bytes: 0 })
    this.#update(one)
    while (this.#bytes > this.#most) {
      const total = this.#total()
      if (total <= this.#most) return
      const stalled = this.#longestStalled()
      if (stalled === undefined) return
      const [waiting, since] = stalled
      if (now - since < STALLED_MS && total <= 2 * this.#most) return
      this.forget(waiting)
      waiting.giveUp()
    }
  }

  /** Call this when the connection has closed. */
  forget(one: Waiting): void {
    this.#above?.forget(one)
    this.#update(one, 0)
  }

  #total(): number {
    for (const each of this.#large.keys()) this.#update(each)
    return this.#bytes
  }

  #update(one: Waiting, bytes = one.queuedBytes): void {
    const counted = this.#large.get(one)
    if (counted === undefined) return
    this.#bytes -= counted.bytes
    if (bytes < COUNTED_FROM) return void this.#large.delete(one)
    counted.bytes = bytes
    this.#bytes += bytes
  }

  #longestStalled(): readonly [Waiting, since: number] | undefined {
    let longest: readonly [Waiting, number] | undefined
    for (const [each, { since: countedSince }] of this.#large) {
      const since = Math.max(countedSince, each.takenAt)
      if (longest === undefined || since < longest[1]) longest = [each, since]
    }
    return longest
  }
}

/** The budget that all servers in this process share. */
export const clientBudget = new SendBudget()
