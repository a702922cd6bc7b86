// The register of a cluster that is rebuilt on one host from a backup file or from a survivor (PROTOCOL P8). The
// register names the restored replica as the only member of every group before any server starts, so no group can
// start empty. Groups grow to their wanted size as other replicas register.
import { sizeFor } from '@coppice/protocol/internal/helpers'
import type { ClusterId, ClusterSize, ConfigServerEntry, ConfigState, Epoch, GroupName, Index } from '@coppice/protocol'
import type { NodeId, Params, ServerEntry } from '@coppice/protocol'
import { ended } from '../group/ended.ts'
import type { RecoveredRegister } from '../io.ts'
import { genesisState } from './formation.ts'

/** A group whose state is on the first replica of a rebuilt cluster. */
export interface FoundedGroup {
  readonly group: GroupName
  readonly replica: ServerEntry
  /** The epoch that the replica's store has entered, with its checkpoint and its first index. */
  readonly epoch: Epoch
  readonly checkpointId: string
  readonly start: Index
  readonly wanted: number
  /** Whether the group had named standbys. A rebuilt cluster has none, so their copies become members. */
  readonly hasStandbys?: boolean | undefined
  readonly params: Params
  /** The source of the state, for `coppice epochs`. */
  readonly detail: string
}

/** Everything that the first config server of a rebuilt cluster knows. */
export interface Founding {
  readonly clusterId: ClusterId
  readonly configServer: ConfigServerEntry
  /** Config servers of the old cluster. They can never be added to the new one. */
  readonly formerConfigServers: readonly NodeId[]
  /** P9: the size of the cluster, if it has one. The groups that had as many members as `main`, or standbys, follow it. */
  readonly size?: ClusterSize | undefined
  /** The groups of the cluster, with `main` first. */
  readonly groups: readonly FoundedGroup[]
  /** Removed groups, whose names stay reserved. */
  readonly removedGroups: readonly GroupName[]
}

/** The durable content of the only config server of a rebuilt cluster. */
export function foundingRegister(founding: Founding): RecoveredRegister {
  const { clusterId, configServer, groups, removedGroups, size } = founding
  const main = groups[0]!
  const former = [...new Set(founding.formerConfigServers)].filter((id) => id !== configServer.id)
  const followsSize = ({ wanted, hasStandbys = false }: FoundedGroup): boolean =>
    size !== undefined && wanted <= size && (wanted === main.wanted || (hasStandbys && wanted > 1))
  const sized = groups.map((each) => ({ ...each, follows: followsSize(each) }))
  const running = sized.map(
    ({ group, replica, epoch, checkpointId, start, wanted, params, detail, follows }): ConfigState => ({
      ...genesisState(group, clusterId, [configServer], follows ? sizeFor(wanted + 1) : wanted, params),
      ...(size !== undefined && group === main.group ? { size } : {}),
      ...(follows ? { followsSize: true } : {}),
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
    }),
  )
  const removed = removedGroups.map((group) => ended(genesisState(group, clusterId, [configServer], 1, main.params)))
  const ballot = { round: 1, node: configServer.id }
  const accepted = [...running, ...removed].map((value) => ({ ballot, version: value.version, value }))
  return { storeId: configServer.storeId, promised: ballot, accepted }
}
