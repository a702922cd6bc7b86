// Reads that come between two epochs, to a member that has no lease any more and none yet (PROTOCOL 2.3
// to 2.6), wait for the next one: it is some messages away. Refused, they would be asked again where it
// is the same, and then after a pause.
import type { ConnectionId, Millis, ReadsMessage } from '@coppice/protocol'
import type { Lease } from '../lease.js'
import type { Shared } from '../shared.js'

/** The next epoch may run without this server, which nobody tells it, ms. */
const TIMEOUT_MS = 250
/** The grant follows the activation at once, unless it is lost, ms. */
const GRANT_MS = 10

export interface EarlyRead {
  readonly connection: ConnectionId
  /** With bytes of its own. */
  readonly message: ReadsMessage
  readonly askedAt: Millis
}

export class EarlyReads {
  readonly #s: Shared
  readonly #lease: Lease
  #reads: EarlyRead[] = []
  #until: Millis = Infinity

  constructor(shared: Shared, lease: Lease) {
    this.#s = shared
    this.#lease = lease
  }

  /** Whether a read that cannot be answered now waits. */
  get wait(): boolean {
    return this.#isBetween || this.#reads.length > 0
  }

  get wakeAt(): Millis {
    return this.#reads.length === 0 ? Infinity : this.#until
  }

  add(read: EarlyRead): void {
    if (this.#reads.length === 0) this.#until = this.#s.now + TIMEOUT_MS
    this.#reads.push(read)
  }

  /** Those that wait no longer: they can be answered, or it took too long. */
  take(): readonly EarlyRead[] {
    if (this.#reads.length === 0) return this.#reads
    const s = this.#s
    if (s.running && s.params.leaseReads) this.#until = Math.min(this.#until, s.now + GRANT_MS)
    else if (!this.#isBetween) this.#until = s.now
    if (s.now < this.#until && !this.#lease.valid(s.now)) return []
    const reads = this.#reads
    this.#reads = []
    return reads
  }

  /** Those of a caller who has gone. */
  clientGone(connection: ConnectionId): readonly EarlyRead[] {
    const gone = this.#reads.filter((read) => read.connection === connection)
    if (gone.length > 0) this.#reads = this.#reads.filter((read) => read.connection !== connection)
    return gone
  }

  /** An epoch was promised or entered, and nobody has told yet that it runs, or a later one. */
  get #isBetween(): boolean {
    const { running, reloading, meta, recovered, configuration } = this.#s
    if (running || reloading) return false
    // A process that was started since does not know how long ago that was.
    const isNews = meta.epoch !== recovered.meta.epoch || meta.sealedFor !== recovered.meta.sealedFor
    return isNews && meta.sealedFor > (configuration?.epoch ?? 0)
  }
}
