// Describes the answer of a config server that returned no configuration of a group.
import type { GroupName, NodeId } from '@coppice/protocol'

/**
 * Only a config server that knows the current leader can report that a group does not exist. `leader` is '' if the
 * server knows no leader, and also if the server cannot verify the client's token.
 */
export function noGroupMessage(group: GroupName, leader: NodeId | ''): string {
  return leader === ''
    ? `cannot answer for group ${group} now, because too few servers are up or the cluster is starting`
    : `does not know group ${group} yet`
}
