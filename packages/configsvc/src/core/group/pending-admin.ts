// An operator's request, as the queue keeps it and the planner reads it.
import type { Affinity, ClusterSize, ConnectionId, NodeId, TimeoutsChange } from '@coppice/protocol'

/** A client that waits for the result. */
export interface Asker {
  readonly connection: ConnectionId
  readonly requestId: number
}

/** A request that this leader has accepted and not yet answered. */
export interface PendingAdmin {
  readonly adminId: string
  readonly to: readonly NodeId[]
  /** True if `to` names only the next primary, and the set of members does not change. */
  readonly handover: boolean
  /** The standbys that go with the members `to`, or undefined if they stay. */
  readonly standbys: readonly NodeId[] | undefined
  /** The affinity mode to set. A request with this field changes nothing else. */
  readonly affinity: Affinity['mode'] | undefined
  /** Whether reads may rely on leases from now on. A request with this field changes nothing else. */
  readonly leaseReads: boolean | undefined
  /** The timeouts to set. A request with this field changes nothing else. */
  readonly timeouts: TimeoutsChange | undefined
  /** The size of the cluster, which the group is to follow. A request with this field changes nothing else. */
  readonly size: ClusterSize | undefined
  /** Whether to remove the group. A request with this field changes nothing else. */
  readonly remove: boolean
  /** Lost replicas to remove from the register. A request with this field changes nothing else. */
  readonly unregister: readonly NodeId[] | undefined
  /** The replicas to promote or demote. A request with this field changes nothing else. */
  readonly roles: { readonly ids: readonly NodeId[]; readonly mayVote: boolean } | undefined
  readonly askers: Asker[]
  /** The number of times that a failover has interrupted the request. */
  overtaken: number
}
