// Makes a group follow the size of its cluster (PROTOCOL P9): it has as many members as the cluster has voters, on the
// same hosts. These functions are pure.
import { sharesHost, sizeFor } from '@coppice/protocol/internal/helpers'
import type { ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import { machineMismatch } from '../liveness/detector.js'
import { hasFreeSpace } from './cures.js'
import { NOTHING, planOf, type Planned, type Situation } from './plan.js'
import { dialable, healthyServers, unable } from './triggers.js'

/** Plans to grow or shrink the group to the size, or to move members back to the hosts that vote. */
export function followSize({ chosen, size, detector, now, probation }: Situation): Planned {
  const { members, wanted, configServers } = chosen
  if (size === undefined || chosen.followsSize !== true) return NOTHING
  // Until the surplus voters have left, it is not known which hosts keep their members.
  if (wanted > size && configServers.length > size) return NOTHING
  if (members.some((id) => unable(detector, now, id) !== undefined)) return NOTHING
  // A spare needs more free space than a member keeps, or the two would take turns.
  const spares = dialable(detector, healthyServers(chosen, detector, now)).filter(
    (id) => !members.includes(id) && hasFreeSpace(detector, id) && machineMismatch(detector, members, id) === undefined,
  )
  const candidates = votingHostsFirst(chosen, [...members, ...spares.filter((id) => now >= probation.until(id))])
  // `wanted` rises only together with the members, because a failover needs a majority of `wanted`.
  const count = Math.min(size, Math.max(wanted, sizeFor(Math.min(configServers.length, candidates.length))))
  // S5: each failure of a member stops writes, so a host that keeps failing displaces nobody.
  const isHeldBack = (id: NodeId): boolean => !members.includes(id) && now < probation.displacesFrom(id)
  const best = candidates.filter((id) => count !== wanted || !isHeldBack(id)).slice(0, count)
  const joining = best.filter((id) => !members.includes(id))
  if (count === wanted && (joining.length === 0 || members.length < wanted)) {
    const later = spares
      .flatMap((id) => [probation.until(id), ...(isOnVotingHost(chosen, id) ? [probation.displacesFrom(id)] : [])])
      .filter((until) => until > now && until < Infinity)
    return { ...NOTHING, waitUntil: later.length > 0 ? Math.min(...later) : undefined }
  }
  const next = [...members.filter((id) => best.includes(id)), ...joining]
  const detail =
    count === wanted
      ? `the members move to the hosts that vote: ${joining.join(', ')}`
      : `the cluster has the size ${size}`
  // The cause `restore` is used because every release can parse it.
  return planOf({ cause: 'restore', detail, next, least: next.length, planned: true, wanted: count })
}

/** If the group follows the size, moves the replicas on hosts that vote to the front. Keeps the order otherwise. */
export function votingHostsFirst(s: ConfigState, ids: readonly NodeId[]): readonly NodeId[] {
  if (s.followsSize !== true) return ids
  return ids.toSorted((a, b) => Number(isOnVotingHost(s, b)) - Number(isOnVotingHost(s, a)))
}

/** The order in which spares take vacant places. S5: a host that keeps failing comes last, even if it votes. */
export function preferredSpares({ chosen, now, probation }: Situation, ids: readonly NodeId[]): readonly NodeId[] {
  if (chosen.followsSize !== true) return ids
  const rankOf = (id: NodeId): number => Number(probation.keepsFailing(now, id))
  return votingHostsFirst(chosen, ids).toSorted((a, b) => rankOf(a) - rankOf(b))
}

/** Whether an operator names exactly the members that the size would give the group, which then keeps following it. */
export function agreesWithSize(s: ConfigState, size: ClusterSize | undefined, to: readonly NodeId[]): boolean {
  if (size === undefined || to.length > size || to.length !== s.configServers.length) return false
  return to.every((id) => isOnVotingHost(s, id))
}

/** The register of a group that follows the size, or has been placed by an operator. */
export function following(s: ConfigState, followsSize: boolean): ConfigState {
  const { followsSize: _, ...placed } = s
  return followsSize ? { ...placed, followsSize } : placed
}

function isOnVotingHost({ servers, configServers }: ConfigState, id: NodeId): boolean {
  const replica = servers.find((server) => server.id === id)
  return replica !== undefined && configServers.some((voter) => sharesHost(voter, replica))
}
