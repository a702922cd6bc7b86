// What callers had begun while their token was good ends with it (PROTOCOL 10): waiting reads and
// watches, in the step in which this replica takes the change, so before it acknowledges that.
import type { ConnectionId, Millis } from '@coppice/protocol'
import type { Reads } from '../reads/reads.js'
import type { Shared } from '../shared.js'
import type { Watches } from '../watches/watches.js'

/** Clocks of backups lag a little: they do not look again before this, ms. */
const MIN_MS = 10

export class TokenRevalidator {
  readonly #s: Shared
  readonly #reads: Reads
  readonly #watches: Watches
  /** Changes of the tokens that were looked at. */
  #seen: number
  #lookAt: Millis = Infinity

  constructor(shared: Shared, reads: Reads, watches: Watches) {
    this.#s = shared
    this.#reads = reads
    this.#watches = watches
    this.#seen = shared.tokens.changes
  }

  /** Somebody says who it is; `hasSpoken`: that is another one than before. */
  said(connection: ConnectionId, hasSpoken: boolean): void {
    if (hasSpoken) {
      this.#reads.recheck()
      this.#watches.recheckOf(connection)
    }
    this.#lookBefore(this.#s.access.endOf(connection))
  }

  get wakeAt(): Millis {
    return this.#lookAt
  }

  tick(): void {
    if (this.#s.now >= this.#lookAt) this.#look()
  }

  /** After each step. */
  settle(): void {
    if (this.#seen !== this.#s.tokens.changes) this.#look()
  }

  #look(): void {
    const s = this.#s
    this.#seen = s.tokens.changes
    this.#lookAt = Infinity
    if (!s.access.callers.anyAsked || s.stateless) return
    this.#reads.recheck()
    this.#watches.recheck()
    this.#lookBefore(s.access.nextEndMs)
  }

  #lookBefore(endMs: Millis): void {
    if (endMs === Infinity) return
    const { now, sureElapsedMs } = this.#s
    this.#lookAt = Math.min(this.#lookAt, now + Math.max(MIN_MS, endMs - sureElapsedMs))
  }
}
