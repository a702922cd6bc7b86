// The jobs that a worker has claimed ahead, so that a free place does not wait for the store (PROTOCOL 9, rule Q13). The
// reserve grows with each quick job, and is given up as soon as a job is slow or has waited too long.
import { sameBytes, type Clock, type Index, type Millis } from '@coppice/protocol'
import { MAX_CONCURRENCY } from '../../core/wire/queues/job-names.ts'
import type { Claim } from '../../core/wire/queues/work.ts'

/** A job is quick if it takes less than this. A reserved job waits no longer, because another worker may have room. */
const QUICK_MS = 100

export interface Reserved {
  readonly claim: Claim
  readonly token: Index
  /** The read of a payload for which the claim's reply had no room. */
  readonly reading: Promise<Uint8Array | undefined> | undefined
  readonly until: Millis
}

export class Reserve {
  readonly #clock: Clock
  readonly #maxSize: number
  readonly #giveBack: (job: Reserved) => void
  /** In the order of their claims. */
  readonly #jobs: Reserved[] = []
  /** The number of jobs to keep in reserve. */
  #target = 0
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, concurrency: number, giveBack: (job: Reserved) => void) {
    this.#clock = clock
    // One request must be able to report on all of the worker's claims.
    this.#maxSize = Math.min(concurrency, MAX_CONCURRENCY - concurrency)
    this.#giveBack = giveBack
  }

  get size(): number {
    return this.#jobs.length
  }

  get wanted(): number {
    return Math.max(0, this.#target - this.#jobs.length)
  }

  onJobEnd(tookMs: Millis): void {
    this.#target = tookMs < QUICK_MS ? Math.min(this.#target + 1, this.#maxSize) : 0
  }

  add(claim: Claim, token: Index, reading: Reserved['reading']): void {
    // The error of a read matters only to the attempt, if the job gets one.
    reading?.catch(() => undefined)
    this.#jobs.push({ claim, token, reading, until: this.#clock.now() + QUICK_MS })
    this.#cancelTimer ??= this.#clock.after(QUICK_MS, this.#onTimer)
  }

  /** Returns the next job. After a handler has blocked the event loop, that job may have been cancelled or paused. */
  take(): Reserved | undefined {
    if (this.#jobs.length > 0 && this.#jobs[0]!.until <= this.#clock.now()) this.giveUp()
    return this.#jobs.shift()
  }

  /** Gives back one job, if it is in the reserve. */
  drop(token: Index, id: Uint8Array): void {
    const at = this.#jobs.findIndex((job) => job.token === token && sameBytes(job.claim.id, id))
    if (at >= 0) this.#giveBack(this.#jobs.splice(at, 1)[0]!)
  }

  /** Gives back the job with this id, whichever claim it has. Without an id, it gives back all jobs. */
  recall(id: Uint8Array | undefined): void {
    if (id === undefined) return this.giveUp()
    const job = this.#jobs.find(({ claim }) => sameBytes(claim.id, id))
    if (job !== undefined) this.drop(job.token, id)
  }

  giveUp(): void {
    this.#target = 0
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    for (const job of this.#jobs.splice(0)) this.#giveBack(job)
  }

  readonly #onTimer = (): void => {
    this.#cancelTimer = undefined
    if (this.#jobs.length === 0) return
    const leftMs = this.#jobs[0]!.until - this.#clock.now()
    if (leftMs > 0) this.#cancelTimer = this.#clock.after(Math.ceil(leftMs), this.#onTimer)
    else this.giveUp()
  }
}
