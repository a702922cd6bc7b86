// The durable metadata of a new store (PROTOCOL 2).
import { GENESIS_LINEAGE } from '@coppice/protocol'
import type { GroupName, NodeId, StoreId } from '@coppice/protocol'
import type { ReplicaMeta } from '../stored.ts'

/** Returns the metadata of a newly formatted store: epoch 0, the genesis entry, and no promise (P7). */
export function formatMeta(o: { id: NodeId; group: GroupName; storeId: StoreId }): ReplicaMeta {
  return {
    clusterId: '',
    group: o.group,
    id: o.id,
    storeId: o.storeId,
    epoch: 0,
    checkpointId: '',
    start: 0,
    sealedFor: 0,
    claim: 0,
    lineage: GENESIS_LINEAGE,
  }
}
