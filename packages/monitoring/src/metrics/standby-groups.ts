// F7: which groups the standbys of a cluster should have, according to the config leader. Pure.
import { DEFAULT_GROUP, type GroupName, type Liveness, type NodeId } from '@coppice/protocol'
import { registeredReplicas } from '@coppice/protocol/internal/helpers'

type Groups = Pick<Liveness, 'groups'>

/** The replicas that are standbys of the first group, whose processes host the other groups too. */
export function standbysOfCluster({ groups }: Groups): NodeId[] {
  const { namedStandbys = [], nonVoting = [] } = groups[DEFAULT_GROUP] ?? {}
  return [...new Set([...namedStandbys, ...nonVoting])]
}

/** One entry for each standby and additional group. Groups that run on dedicated servers are left out. */
export function standbyGroups({ groups }: Groups): { group: GroupName; replica: NodeId; hasGroup: boolean }[] {
  const replicasOf = (group: GroupName): NodeId[] => (groups[group] ? registeredReplicas(groups[group]) : [])
  const first = replicasOf(DEFAULT_GROUP)
  return Object.keys(groups)
    .filter((group) => group !== DEFAULT_GROUP && replicasOf(group).some((id) => first.includes(id)))
    .flatMap((group) =>
      standbysOfCluster({ groups }).map((replica) => ({
        group,
        replica,
        hasGroup: replicasOf(group).includes(replica),
      })),
    )
}
