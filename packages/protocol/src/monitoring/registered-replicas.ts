// Lists the replicas of a group from the config leader's view.
import type { NodeId } from '../cluster/ids.js'
import type { GroupLiveness } from '../admin/cluster-replies.js'

/**
 * The replicas that are registered in a group. `up` and `down` alone miss those that a new leader has not classified.
 * @internal
 */
export function registeredReplicas({ members, up, down, unclassified = [] }: GroupLiveness): NodeId[] {
  return [...new Set([...members, ...up, ...down, ...unclassified])]
}
