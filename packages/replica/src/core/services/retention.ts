// Records which snapshots and log entries other replicas need from this replica's disk (PROTOCOL 5 D6, D8). The source
// of a transfer records them, and the snapshot schedule respects them.
import type { Index, Millis, NodeId } from '@coppice/protocol'
import type { Services } from './services.ts'

type Needs = Pick<Services, 'log' | 'role' | 'versions'>

export class Retention {
  /** Whether a snapshot is being fetched. Committing one of this replica's own would delete its chunks. */
  receivesSnapshot = false
  /** For each standby that follows this replica, the index from which it has last asked for the log. */
  readonly followedFrom = new Map<NodeId, Index>()
  readonly #s: Needs
  #shippingUntil: Millis = -Infinity
  /** Invariant: at most the end of the log, because no snapshot could satisfy a higher index. */
  #requestedSnapshot: Index = 0

  constructor(s: Needs) {
    this.#s = s
  }

  /** The time until which this replica expects more requests from a replica that is copying its log or snapshot. */
  get shippingUntil(): Millis {
    return this.#shippingUntil
  }

  /** Keeps the log and the snapshot for a replica that copies them, at least until `until`. */
  shipUntil(until: Millis): void {
    this.#shippingUntil = Math.max(this.#shippingUntil, until)
  }

  /** Whether a standby that follows this replica may still need entries below `index`. */
  isFollowedBelow(index: Index): boolean {
    const { standbys = [] } = this.#s.role.configuration ?? {}
    return standbys.some((id) => (this.followedFrom.get(id) ?? Infinity) < index)
  }

  /**
   * The minimum index that this replica's snapshot must have to be usable by other replicas. If the snapshot is older,
   * a new one is taken promptly.
   */
  get requiredSnapshot(): Index {
    return Math.max(this.#requestedSnapshot, this.#s.versions.switchIndex + 1)
  }

  requireSnapshot(index: Index): void {
    if (index <= this.#s.log.nextIndex) this.#requestedSnapshot = Math.max(this.#requestedSnapshot, index)
  }
}
