// The register of a cluster that is rebuilt on one host from a backup file or from a survivor (PROTOCOL P8). The
// register names the restored replica as the only member of every group before any server starts, so no group can
// start empty. Groups grow to their wanted size as other replicas register.
import { isClusterSize } from '@coppice/protocol/internal/helpers'
import type { ClusterId, ClusterSize, ConfigServerEntry, ConfigState, Epoch, GroupName, Index } from '@coppice/protocol'
import type { NodeId, Params, ServerEntry } from '@coppice/protocol'
import { ended } from '../group/ended.js'
import type { RecoveredRegister } from '../io.js'
import { genesisState } from './formation.js'

/**
 * A group whose state is on the first replica of a rebuilt cluster.
 * @internal
 */
export interface FoundedGroup {
  readonly group: GroupName
  readonly replica: ServerEntry
  /** The epoch that the replica's store has entered, with its checkpoint and its first index. */
  readonly epoch: Epoch
  readonly checkpointId: string
  readonly start: Index
  readonly wanted: number
  readonly params: Params
  /** The source of the state, for `coppice epochs`. */
  readonly detail: string
}

/**
 * Everything that the first config server of a rebuilt cluster knows.
 * @internal
 */
export interface Founding {
  readonly clusterId: ClusterId
  readonly configServer: ConfigServerEntry
  /** Config servers of the old cluster. They can never be added to the new one. */
  readonly formerConfigServers: readonly NodeId[]
  /** P9: the size of the cluster, if it has one. The groups that have as many members as `main` follow it. */
  readonly size?: ClusterSize | undefined
  /** The groups of the cluster, with `main` first. */
  readonly groups: readonly FoundedGroup[]
  /** Removed groups, whose names stay reserved. */
  readonly removedGroups: readonly GroupName[]
}

/**
 * The durable content of the only config server of a rebuilt cluster.
 * @internal
 */
export function foundingRegister(founding: Founding): RecoveredRegister {
  const { clusterId, configServer, groups, removedGroups, size } = founding
  const main = groups[0]!
  const former = [...new Set(founding.formerConfigServers)].filter((id) => id !== configServer.id)
  const isSized = size !== undefined && isClusterSize(main.wanted) && main.wanted <= size
  const running = groups.map(({ group, replica, epoch, checkpointId, start, wanted, params, detail }): ConfigState => ({
    ...genesisState(group, clusterId, [configServer], wanted, params),
    ...(size !== undefined && group === main.group ? { size } : {}),
    ...(isSized && wanted === main.wanted ? { followsSize: true } : {}),
    epoch,
    reservedEpoch: epoch,
    checkpointId,
    start,
    members: [replica.id],
    servers: [replica],
    formerConfigServers: group === main.group ? former : [],
    history: [
      {
        epoch,
        members: [replica.id],
        start,
        cause: 'bootstrap',
        detail,
        catchUp: [],
        writePauseMs: null,
        readPauseMs: null,
      },
    ],
  }))
  const removed = removedGroups.map((group) => ended(genesisState(group, clusterId, [configServer], 1, main.params)))
  const ballot = { round: 1, node: configServer.id }
  const accepted = [...running, ...removed].map((value) => ({ ballot, version: value.version, value }))
  return { storeId: configServer.storeId, promised: ballot, accepted }
}
