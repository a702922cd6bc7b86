// Describes the answer of a config server that returned no configuration of a group.
import type { GroupName, NodeId } from '@coppice/protocol'

/**
 * Only a server that knows a leader can say that a group does not exist. A server that cannot verify the client's token
 * names no leader either.
 */
export function noGroupMessage(group: GroupName, leader: NodeId | ''): string {
  return leader === ''
    ? `cannot answer for group ${group} now, because too few servers are up or the cluster is starting`
    : `does not know group ${group} yet`
}
