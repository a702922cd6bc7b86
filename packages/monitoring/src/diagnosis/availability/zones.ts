// Advises how to spread the voters and members of a cluster, so that it survives the loss of a zone.
import type { GroupName, Liveness, NodeId } from '@coppice/protocol'
import { areIdsOfOneHost, hostOfAddress, isClusterSize } from '@coppice/protocol/internal/helpers'
import { listOf } from '../finding.ts'
import { commandOf, manually, run, together, type Remedy } from '../remedies.ts'
import type { Assessment } from '../view/assessment.ts'

/** The voters come first, because the members follow them. `isOfHosts`: the servers come from `init` and `join`. */
export function spreadOverZones(group: GroupName, assessment: Assessment, isOfHosts: boolean): Remedy {
  const { context } = assessment
  const liveness = assessment.liveness!
  const { configServers } = liveness
  const { members, down, followsSize, namedStandbys = [] } = liveness.groups[group]!
  const failed = [...configServers.down, ...down]
  if (failed.length > 0) return manually(`First start or remove ${listOf(failed)}`)
  const voter = crowded(liveness, configServers.up)
  if (voter !== undefined && isOfHosts) return moveVote(voter, assessment, liveness)
  if (voter !== undefined)
    return manually(
      `Start a config server with "coppice server configsvc --join" in the zone with the fewest, and then run: ${commandOf(context, `configsvc replace ${voter} --with ID=HOST:PORT`)}`,
    )
  if (followsSize === true && namedStandbys.length === 0 && isOfHosts && context.size !== undefined)
    return run('Move the members to the hosts that vote', commandOf(context, `size ${context.size}`))
  const eligible = liveness.groups[group]!.eligible.filter((id) => !namedStandbys.includes(id))
  const [member, spare] = [crowded(liveness, members), eligible.find((id) => fits(liveness, members, id))]
  if (member === undefined || spare === undefined) return manually('Add a member in the zone that has the fewest')
  return run('Move a member to another zone', commandOf(context, `replica replace ${member} ${spare}`, group))
}

/** A host starts its config server only for a vacant vote, which any spare host may take. */
function moveVote(voter: NodeId, { state, context }: Assessment, liveness: Liveness): Remedy {
  const { formerConfigServers, nonVoting = [], standbys } = state!
  const servers = state!.servers.filter(({ id }) => !nonVoting.includes(id))
  const voters = liveness.configServers.up
  const spares = servers.map(({ id }) => id).filter((id) => !voters.some((each) => areIdsOfOneHost(each, id)))
  const unfit = spares.filter((id) => !fits(liveness, voters, id))
  if (unfit.length === spares.length)
    return run('Add a host in the zone with the fewest voters, using the line from', commandOf(context, 'invite'))
  const canAllVote = !spares.some((id) => formerConfigServers.some((former) => areIdsOfOneHost(former, id)))
  // A change of the size would end the named standbys.
  if (canAllVote && standbys === undefined && isClusterSize(servers.length) && isClusterSize(voters.length))
    return run(
      'Let all hosts vote and shrink again, which takes the votes from the fullest zones',
      ...[servers.length, voters.length].map((size) => commandOf(context, `size ${size}`)),
    )
  const removal = run(
    `Take the vote of ${voter} for good, so that a spare host gets it`,
    commandOf(context, `configsvc remove ${voter}`),
  )
  if (unfit.length === 0) return removal
  return together(manually(`Stop the hosts of ${listOf(unfit)} until the vote has moved`), manually(removal.next))
}

/** The last of these servers in a zone without which they have no majority. */
function crowded(liveness: Liveness, ids: readonly NodeId[]): NodeId | undefined {
  return ids.findLast((id) => 2 * countInZoneOf(liveness, ids, id) >= ids.length)
}

/** Whether the zone of `spare` can have one more of these servers. */
function fits(liveness: Liveness, ids: readonly NodeId[], spare: NodeId): boolean {
  return 2 * (countInZoneOf(liveness, ids, spare) + 1) < ids.length
}

function countInZoneOf({ places = {} }: Liveness, ids: readonly NodeId[], server: NodeId): number {
  // A config server is in the zone of the replica on its host.
  const zoneOf = (id: NodeId): string | undefined => {
    const host = hostOfAddress(places[id]?.address ?? '')
    return Object.values(places).find(({ address, zone }) => zone !== undefined && hostOfAddress(address) === host)
      ?.zone
  }
  return ids.filter((id) => zoneOf(id) === zoneOf(server)).length
}
