// Measures the cost of an epoch change for a group's clients: how long writes were paused, and how long no member held
// a lease. Both are known once the new primary admits operations.
import type { ConfigState, Epoch, Millis, NodeId } from '@coppice/protocol'

export interface MeasuredPauses {
  readonly epoch: Epoch
  readonly writePauseMs: Millis
  readonly readPauseMs: Millis
}

interface Open {
  readonly epoch: Epoch
  readonly leaseReads: boolean
  /**
   * The time at which the last member of the previous epoch gave up its lease, or undefined if no member gave up a
   * lease.
   */
  readonly readsStoppedAt: Millis | undefined
  readsResumedAt: Millis | undefined
}

export class Pauses {
  /** The time at which the first member of the chosen epoch was sealed. Abandoned attempts do not reset it. */
  #sealedAt: Millis | undefined
  /**
   * The time since which a fault, rather than a seal, has kept the chosen epoch from committing. Undefined if there is
   * no such fault.
   */
  #troubleAt: Millis | undefined
  /** The value that `#troubleAt` had when the faulty epoch was replaced. */
  #stoppedByTrouble: Millis | undefined
  /**
   * The time at which each member of the chosen epoch permanently gave up its lease, by relinquishing it or by entering
   * a later epoch.
   */
  readonly #releasedAt = new Map<NodeId, Millis>()
  /** The most recently activated epoch, until its primary reports that it leads. */
  #open: Open | undefined

  /** Records that the members were asked to seal, or the primary to drain. The epoch commits nothing from `at` on. */
  writesStopped(at: Millis): void {
    this.#sealedAt ??= at
  }

  /**
   * Records that the chosen epoch needs a failover and has committed nothing since `at`. If `at` is undefined, the
   * epoch needs no failover.
   */
  trouble(at: Millis | undefined): void {
    this.#troubleAt = at === undefined ? undefined : Math.min(this.#troubleAt ?? Infinity, at)
  }

  /** Records that a member no longer has a lease for the chosen epoch and will not get another. */
  released(at: Millis, id: NodeId): void {
    if (!this.#releasedAt.has(id)) this.#releasedAt.set(id, at)
  }

  /** Records an activation. Any later trouble is attributed to the new epoch. */
  activated({ epoch, params }: ConfigState): void {
    if (this.#troubleAt !== undefined)
      this.#stoppedByTrouble = Math.min(this.#stoppedByTrouble ?? Infinity, this.#troubleAt)
    this.#troubleAt = undefined
    const released = this.#releasedAt.size === 0 ? undefined : Math.max(...this.#releasedAt.values())
    const before = this.#open
    // If the previous epoch never granted a lease, the read pause that began before it is still running.
    const readsStoppedAt = before?.readsResumedAt === undefined ? (before?.readsStoppedAt ?? released) : released
    this.#releasedAt.clear()
    this.#open = { epoch, leaseReads: params.leaseReads, readsStoppedAt, readsResumedAt: undefined }
  }

  /** A lease of `epoch` was granted. */
  granted(at: Millis, epoch: Epoch): void {
    if (this.#open?.epoch === epoch) this.#open.readsResumedAt ??= at
  }

  /**
   * Records that the primary of `epoch` admits operations. Returns the measured pauses once per epoch, as soon as both
   * are known, and otherwise undefined.
   */
  leads(at: Millis, epoch: Epoch): MeasuredPauses | undefined {
    const open = this.#open
    if (open === undefined || open.epoch !== epoch) return undefined
    // Without leases a read contacts all members or goes through the log, so it waits as long as writes do.
    if (open.leaseReads && open.readsResumedAt === undefined) return undefined
    const stoppedAt = Math.min(this.#sealedAt ?? at, this.#stoppedByTrouble ?? at)
    const writePauseMs = at - stoppedAt
    const resumedAt = open.readsResumedAt ?? at
    const readPauseMs = open.leaseReads ? Math.max(0, resumedAt - (open.readsStoppedAt ?? resumedAt)) : writePauseMs
    this.#open = undefined
    this.#sealedAt = undefined
    this.#stoppedByTrouble = undefined
    return { epoch, writePauseMs, readPauseMs }
  }
}
