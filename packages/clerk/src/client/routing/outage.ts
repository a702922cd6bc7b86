// Detects that the members can be reached, but cannot serve, as after the loss of a majority. No member knows that a
// failover will not succeed, so the clerk measures for how long it has waited. It does so only for the option `failFast`.
import { DEFAULT_PARAMS, timeoutsOf, type Millis } from '@coppice/protocol'
import type { Routing } from './routing.ts'
import { TIMINGS } from './timings.ts'

interface OutagePorts {
  readonly routing: Routing
  /** Whether a write, or the cancellation of one, waits for the primary. */
  readonly hasWrites: () => boolean
  /** Whether a call other than a stale read is open. */
  readonly hasCalls: () => boolean
  /** Asks a question that only a primary which still leads can answer. Resolves when the clerk stops waiting for it. */
  readonly probe: (timeoutMs: Millis) => Promise<unknown>
  /** Called when `stopsWrites` has changed. */
  readonly onChange: () => void
}

export class Outage {
  /** Whether the clerk has had any use for `failFast`. */
  isWanted = false
  readonly #ports: OutagePorts
  /** For how long the clerk has waited without an answer of the primary, and without any answer. */
  #primaryMs: Millis = 0
  #anyMs: Millis = 0
  #isProbing = false
  #wasReported = false

  constructor(ports: OutagePorts) {
    this.#ports = ports
  }

  get stopsWrites(): boolean {
    return this.#primaryMs > 0 && this.#primaryMs > this.#failoverMs
  }

  /** A member with a read lease may still answer reads while the group cannot commit. */
  get stopsReads(): boolean {
    return this.#anyMs > 0 && this.#anyMs > this.#failoverMs
  }

  /** Called when the primary has answered a write. */
  onCommitted(): void {
    this.#primaryMs = 0
    this.#anyMs = 0
    if (this.#wasReported) this.#report()
  }

  /** Called when a member has answered a linearizable read, or the primary has told the time. */
  onRead(isPrimary: boolean): void {
    this.#anyMs = 0
    if (!this.#ports.hasWrites() && (isPrimary || !this.#wasReported)) this.onCommitted()
  }

  /** Called when links have changed. An idle clerk has no other reason to suspect an outage. */
  onLinksChanged(): void {
    if (this.isWanted && [...this.#ports.routing.members.all()].some(({ dialFailed }) => dialFailed)) this.#probe()
  }

  /** Called every `tickMs` while the clerk waits for something, and once afterwards. */
  tick(now: Millis, tickMs: Millis, lateMs: Millis): void {
    if (!this.isWanted) return
    const { routing, hasCalls, hasWrites } = this.#ports
    const isWaiting = hasWrites() || hasCalls()
    if (isWaiting) {
      if ([...routing.members.all()].some(({ arrivingAt }) => now - arrivingAt <= tickMs + lateMs)) return
      // A stall of this process is no sign of an outage.
      const waitedMs = tickMs + Math.min(lateMs, tickMs)
      this.#primaryMs += waitedMs
      this.#anyMs += waitedMs
    }
    // The probe tells a slow read from an outage, and notices the end of an outage while all calls fail fast.
    if (this.#primaryMs > (isWaiting ? this.#failoverMs / 2 : 0)) this.#probe()
    this.#report()
  }

  /** The time that the slowest ordinary failover takes. */
  get #failoverMs(): Millis {
    const params = this.#ports.routing.configuration?.params ?? DEFAULT_PARAMS
    return timeoutsOf({ params }).maxFailMs + TIMINGS.failoverMs
  }

  /** A write that waits is a probe itself. */
  #probe(): void {
    if (this.#isProbing || this.#ports.hasWrites()) return
    this.#isProbing = true
    void this.#ports.probe(this.#failoverMs).then(() => (this.#isProbing = false))
  }

  #report(): void {
    if (this.stopsWrites === this.#wasReported) return
    this.#wasReported = !this.#wasReported
    this.#ports.onChange()
  }
}
