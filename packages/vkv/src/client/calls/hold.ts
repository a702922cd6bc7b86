// What the store keeps for this process as long as it is asked to, a lock or a session: whoever
// looks at its signal looks at the clock, and whoever listens is told by a timer, also after the
// machine has slept.
import { latestOf, Tenure, type AbortSignalLike, type Clock, type CoppiceError, type Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { AbortHandle, KvPorts } from '../ports.js'
import { plainAbort } from './abort.js'

/** Its owner. */
export interface HoldOwner {
  /** Its time is over as far as is known here: must end it. */
  late(): void
  /** The connection has met a permanent error: the owner must end the hold with that error. */
  failed(error: CoppiceError): void
  /**
   * The machine's clocks have jumped, and less may be left than was thought: time to ask the store.
   */
  hurry?(): void
}

/** Something held, with a signal that is aborted before it can be another's. */
export class Hold {
  readonly #clock: Clock
  readonly #owner: HoldOwner
  readonly #abort: AbortHandle
  readonly #tenure = new Tenure()
  #over = false
  #cancelTimer: () => void = () => undefined
  readonly #cancelJumps: () => void
  readonly #cancelFailure: (() => void) | undefined

  /**
   * `sentAt`: the latest that it could be when the store was asked for it, for `forMs` from then.
   */
  constructor(clerk: ClerkLike, ports: KvPorts, owner: HoldOwner, sentAt: Millis, forMs: Millis) {
    const { clock } = clerk
    this.#clock = clock
    this.#owner = owner
    this.#abort = (ports.newAbort ?? plainAbort)(() => void this.valid)
    this.#tenure.prolong(sentAt, forMs)
    this.#cancelJumps = clock.onJump?.(() => this.#onJump()) ?? (() => undefined)
    this.#cancelFailure = clerk.onPermanentError?.((error) => owner.failed(error))
    this.#arm()
  }

  get signal(): AbortSignalLike {
    return this.#abort.signal
  }

  /** Whether it is certainly held now. Looking is what ends it. */
  get valid(): boolean {
    if (!this.#over && !this.#tenure.holds(latestOf(this.#clock))) this.#owner.late()
    return !this.#over
  }

  /** For how long it is certainly still held unless it is prolonged; 0: not any more. */
  get leftMs(): Millis {
    return this.valid ? Math.max(0, this.#tenure.until - latestOf(this.#clock)) : 0
  }

  /** When it ends as far as is known, in the time of `latestOf`. */
  get until(): Millis {
    return this.#tenure.until
  }

  /** It was prolonged by what was sent at `sentAt`. */
  prolong(sentAt: Millis, forMs: Millis): void {
    this.#tenure.prolong(sentAt, forMs)
  }

  /** Nobody may believe in it any more. */
  end(reason: unknown): void {
    if (this.#over) return
    this.#over = true
    this.#cancelTimer()
    this.#cancelJumps()
    this.#cancelFailure?.()
    this.#abort.abort(reason)
  }

  /**
   * One timer for the end as it was known when it was set: what was prolonged meanwhile gets
   * another one then.
   */
  #arm(): void {
    const leftMs = Math.max(0, this.#tenure.until - latestOf(this.#clock))
    this.#cancelTimer = this.#clock.after(leftMs, () => {
      if (this.valid) this.#arm()
    })
  }

  #onJump(): void {
    if (!this.valid) return
    this.#cancelTimer()
    this.#arm()
    this.#owner.hurry?.()
  }
}
