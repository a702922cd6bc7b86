// The granting side of leases in one group (PROTOCOL L2, L4). This state is not stored: a new leader waits until any
// lease from its predecessors has expired.
import type { ConfigState, Epoch, Millis, NodeId, Params, ServerStore } from '@coppice/protocol'

export class Leases {
  /** The time at which this leader last granted a lease to each member. A short lease counts as granted earlier. */
  readonly #grantedAtByMember = new Map<NodeId, Millis>()
  readonly #electedAt: Millis
  /** True once an attempt has reached RELINQUISH. No more leases are then granted for the chosen epoch. */
  closed = false

  constructor(electedAt: Millis) {
    this.#electedAt = electedAt
  }

  /**
   * L2: returns the reason why no lease may be granted, or undefined if one may. Called when the lease request arrives,
   * and again after a quorum has confirmed the leadership.
   */
  refusal(chosen: ConfigState, from: ServerStore, epoch: Epoch): string | undefined {
    if (epoch !== chosen.epoch) return `epoch ${epoch} is not the current epoch ${chosen.epoch}` // L2
    if (!chosen.members.includes(from.id)) return `${from.id} is not a member of epoch ${epoch}` // L2
    const entry = chosen.servers.find((s) => s.id === from.id)
    if (entry?.storeId !== from.storeId) return `${from.id} is registered with a different data directory` // L2
    if (!chosen.params.leaseReads) return 'lease reads are off' // L5: a restarted replica asks before it knows that
    if (this.closed) return `epoch ${epoch} is being replaced` // L2: no attempt at or past RELINQUISH
    return undefined
  }

  /** Records that a grant is being sent now (L2). `shorterByMs` is the part of a lease that its holder has waived. */
  granted(now: Millis, member: NodeId, shorterByMs: Millis = 0): void {
    // An earlier, longer lease may outlast this one.
    this.#grantedAtByMember.set(member, Math.max(now - shorterByMs, this.#grantedAtByMember.get(member) ?? -Infinity))
  }

  /** L4: the time at which every lease of `member` has expired, whether this leader or an earlier one granted it. */
  overAt(member: NodeId, params: Params): Millis {
    const byOthers = this.#electedAt + params.leaseMs // L4: one lease duration after this leader's election
    const granted = this.#grantedAtByMember.get(member)
    const byThis = granted === undefined ? -Infinity : granted + params.leaseMs // L4: after the last grant
    return Math.max(byOthers, byThis)
  }
}
