// Lists the replicas of a group from the config leader's view.
import type { NodeId } from '../cluster/ids.ts'
import type { GroupLiveness } from '../admin/cluster-replies.ts'

/**
 * The replicas that are registered in a group. `up` and `down` alone miss those that a new leader has not classified.
 */
export function registeredReplicas({ members, up, down, unclassified = [] }: GroupLiveness): NodeId[] {
  return [...new Set([...members, ...up, ...down, ...unclassified])]
}
