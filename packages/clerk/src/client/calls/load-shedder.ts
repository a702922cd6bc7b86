// Sheds the load of a program that keeps making calls faster than the cluster answers them (PROTOCOL 5 R9). Otherwise
// every call would be sent just before its deadline, and the backlog would outlast the overload by a whole timeout.
// Shedding begins only when calls would time out anyway, so a burst that can finish in time is left alone.
import type { Millis } from '@coppice/protocol'
import type { Call, CallQueue } from './call.ts'

/** The interval over which calls and answers are counted, in ms. */
const PERIOD_MS = 500
/** The backlog is growing if a period has this many calls for each answer. */
const GROWTH = 1.1
/** A burst makes the backlog grow for one period, an overload for at least this many in a row. */
const OVERLOADED_PERIODS = 2
/** While load is shed, a call may wait in the queue for this fraction of its timeout. */
const WAIT_PART = 1 / 10

/** A clerk is falling behind if it has recently had more than this many calls for each answer. */
const BEHIND = 2
/** The queueing delay that the window of a clerk aims at while the clerk is falling behind, in ms. */
const DELAY_MS = 100
/** While load is shed, a long latency is not taken for distance, and calls in flight should take at most this long. */
const OVERLOADED_LATENCY_MS = 500

export class LoadShedder {
  /** The counts of the current period. */
  calls = 0
  answers = 0
  #shed = 0
  #previous = { calls: 0, answers: 0 }
  #periodAt: Millis = 0
  #growingPeriods = 0
  #isShedding = false
  readonly #queues: readonly CallQueue[]
  readonly #reject: (call: Call) => void

  /** `reject` must remove the call from its queue. */
  constructor(queues: readonly CallQueue[], reject: (call: Call) => void) {
    this.#queues = queues
    this.#reject = reject
  }

  /**
   * The latency that the window of calls in flight should aim at. Callers that wait for their answers limit themselves,
   * so their window has no target: on a slow host, a smaller one would only lower their throughput.
   */
  readonly targetOf = (usualMs: Millis): Millis => {
    if (this.#isShedding) return Math.min(OVERLOADED_LATENCY_MS, usualMs + DELAY_MS)
    const { calls, answers } = this.#previous
    return calls + this.calls > BEHIND * (answers + this.answers) ? usualMs + DELAY_MS : Infinity
  }

  /** Called a few times per second while calls are open. */
  tick(now: Millis): void {
    const elapsedMs = now - this.#periodAt
    if (elapsedMs >= PERIOD_MS) this.#endPeriod(now, elapsedMs)
    this.shed(now)
  }

  /** During an overload, rejects the calls that have waited too long. */
  shed(now: Millis): void {
    if (!this.#isShedding) return
    for (const queue of this.#queues) {
      while (queue.head !== undefined && usedPart(queue.head, now) > WAIT_PART) {
        this.#shed++
        this.#reject(queue.head)
      }
    }
  }

  #endPeriod(now: Millis, elapsedMs: Millis): void {
    const { calls, answers } = this
    const queued = this.#queues.reduce((sum, { size }) => sum + size, 0)
    // Without any answers there is an outage, such as a failover, and calls wait for as long as their timeouts allow.
    const isGrowing = answers > 0 && queued > 0 && calls > GROWTH * answers
    this.#growingPeriods = isGrowing ? this.#growingPeriods + 1 : 0
    // A failover may have taken up most of one period, so the better one tells the cluster's rate.
    const backlogMs = (queued * elapsedMs) / Math.max(answers, this.#previous.answers)
    // The backlog is only an estimate, so it must be far too long, unless the oldest call is already near its deadline.
    const isHopeless = ({ head }: CallQueue): boolean =>
      head !== undefined && (backlogMs > 2 * head.timeoutMs || usedPart(head, now) > 3 / 4)
    const begins = this.#growingPeriods >= OVERLOADED_PERIODS && this.#queues.some(isHopeless)
    this.#isShedding = begins || this.#shed > 0
    this.#periodAt = now
    this.#previous = { calls, answers }
    this.calls = this.answers = this.#shed = 0
  }
}

/** The fraction of its timeout that a call has used. It is not positive for a call that has no deadline. */
function usedPart({ bucket, timeoutMs }: Call, now: Millis): number {
  const leftMs = (bucket?.due ?? Infinity) - now
  return leftMs === Infinity ? 0 : 1 - leftMs / timeoutMs
}
