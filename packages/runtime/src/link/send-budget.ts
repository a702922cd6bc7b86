// What waits to be sent to the clients of this process, all together. Who asks for much and takes
// nothing would fill the memory that the servers live on; before that, whoever has taken nothing
// for longest is given up.
import { MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import { monotonicMs } from '../time/timers.js'

/** What a connection has waiting counts from here on. */
const COUNTED_FROM = 1024 * 1024
/** Who has taken something within this is no burden, until twice the bound is reached. */
const STALLED_MS = 500

export interface Waiting {
  readonly queuedBytes: number
  /** When the other end last took something of it. */
  readonly takenAt: number
  /** Ends the connection: its other end does not take what it asked for. */
  giveUp(): void
}

export class SendBudget {
  readonly #most: number
  readonly #now: () => number
  readonly #above: SendBudget | undefined
  /** Those who count, and since when. */
  readonly #large = new Map<Waiting, number>()

  /** `above`: a wider bound, for these and others together. */
  constructor(most = MAX_SEND_QUEUE_BYTES, now = monotonicMs, above?: SendBudget) {
    this.#most = most
    this.#now = now
    this.#above = above
  }

  /** To be told at the end of each turn in which something was sent. */
  note(one: Waiting): void {
    if (one.queuedBytes < COUNTED_FROM) return
    this.#above?.note(one)
    const now = this.#now()
    if (!this.#large.has(one)) this.#large.set(one, now)
    for (;;) {
      const total = this.#total()
      if (total <= this.#most) return
      const stalled = this.#longestStalled()
      if (stalled === undefined) return
      const [waiting, since] = stalled
      if (now - since < STALLED_MS && total <= 2 * this.#most) return
      this.#large.delete(waiting)
      waiting.giveUp()
    }
  }

  #total(): number {
    let total = 0
    for (const each of this.#large.keys()) {
      const { queuedBytes } = each
      if (queuedBytes < COUNTED_FROM) this.#large.delete(each)
      else total += queuedBytes
    }
    return total
  }

  #longestStalled(): readonly [Waiting, since: number] | undefined {
    let longest: readonly [Waiting, number] | undefined
    for (const [each, countedSince] of this.#large) {
      const since = Math.max(countedSince, each.takenAt)
      if (longest === undefined || since < longest[1]) longest = [each, since]
    }
    return longest
  }
}

/** Of all servers in this process. */
export const clientBudget = new SendBudget()
