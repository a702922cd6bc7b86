// A read that arrives between two epochs, when the member's old lease has ended and its new one has not arrived
// (PROTOCOL 2.3 to 2.6), waits for the next epoch, which is only a few messages away. A rejected read would be retried
// at another member in the same state, and then after a backoff.
import type { ConnectionId, Millis, ReadsMessage } from '@coppice/protocol'
import type { Lease } from '../lease.js'
import type { Shared } from '../shared.js'

/** The maximum wait in milliseconds. The next epoch may start without this server, which is then not notified. */
const TIMEOUT_MS = 250
/** The wait for a lease grant in milliseconds. It follows the activation immediately unless it is lost. */
const GRANT_MS = 10

export interface EarlyRead {
  readonly connection: ConnectionId
  /** The message owns its bytes. */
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

  /** Removes and returns the reads that can be answered now or have timed out. */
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

  /** Removes and returns the reads of a disconnected client. */
  clientGone(connection: ConnectionId): readonly EarlyRead[] {
    const gone = this.#reads.filter((read) => read.connection === connection)
    if (gone.length > 0) this.#reads = this.#reads.filter((read) => read.connection !== connection)
    return gone
  }

  /** True if an epoch was promised or entered, and neither it nor a later one is known to be active yet. */
  get #isBetween(): boolean {
    const { running, reloading, meta, recovered, configuration } = this.#s
    if (running || reloading) return false
    // A process that has restarted since then does not know how long ago that was.
    const isNews = meta.epoch !== recovered.meta.epoch || meta.sealedFor !== recovered.meta.sealedFor
    return isNews && meta.sealedFor > (configuration?.epoch ?? 0)
  }
}
