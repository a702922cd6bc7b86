// Decides where a group's members belong (PROTOCOL P9): on the hosts that vote if the group follows the size of its
// cluster, and otherwise on the replicas that an operator has named. These functions are pure.
import { demotedVoters, sizeFor } from '@coppice/protocol/internal/helpers'
import type { ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import { machineMismatch } from '../liveness/detector.ts'
import { hasFreeSpace } from './cures.ts'
import { NOTHING, planOf, type Planned, type Situation } from './plan.ts'
import { candidatesOf, isOnVotingHost, isPreferred, preferredOf, type Placement } from './preference.ts'
import { dialable, healthyServers, unable } from './triggers.ts'

/** Plans to grow or shrink the group to the size, or to return to its preferred members. */
export function followPreference(at: Situation): Planned {
  const { chosen, size, detector, now, probation } = at
  const { members, wanted, configServers } = chosen
  // F8: until the votes have moved, it is not known which hosts get the members.
  if (chosen.demoted !== undefined && demotedVoters(chosen).length > 0) return NOTHING
  const moved = replaceDemoted(at)
  if (moved !== undefined) return moved
  const target = chosen.followsSize === true ? size : preferredOf(chosen) && wanted
  if (target === undefined) return NOTHING
  // Until the surplus voters have left, it is not known which hosts keep their members.
  if (wanted > target && configServers.length > target) return NOTHING
  if (members.some((id) => unable(detector, now, id) !== undefined)) return NOTHING
  const spares = fitSpares(at)
  const candidates = preferredFirst(chosen, [...members, ...spares.filter((id) => now >= probation.until(id))])
  // `wanted` rises only together with the members, because a failover needs a majority of `wanted`.
  const count = Math.min(target, Math.max(wanted, sizeFor(Math.min(configServers.length, candidates.length))))
  // S5: each failure of a member stops writes, so a host that keeps failing displaces nobody.
  const isHeldBack = (id: NodeId): boolean => !members.includes(id) && now < probation.displacesFrom(id)
  const best = candidates.filter((id) => count !== wanted || !isHeldBack(id)).slice(0, count)
  const joining = best.filter((id) => !members.includes(id))
  if (count === wanted && (joining.length === 0 || members.length < wanted)) {
    const later = spares
      .flatMap((id) => [probation.until(id), ...(isPreferred(chosen, id) ? [probation.displacesFrom(id)] : [])])
      .filter((until) => until > now && until < Infinity)
    return { ...NOTHING, waitUntil: later.length > 0 ? Math.min(...later) : undefined }
  }
  const next = [...members.filter((id) => best.includes(id)), ...joining]
  const place = chosen.followsSize === true ? 'the hosts that vote' : 'the preferred replicas'
  const detail =
    count === wanted ? `the members move to ${place}: ${joining.join(', ')}` : `the cluster has the size ${size}`
  // The cause `restore` is used because every release can parse it.
  return planOf({ cause: 'restore', detail, next, least: next.length, planned: true, wanted: count })
}

/**
 * F8: plans to go on without the members that have been demoted. The group gets fewer members only if the cluster has
 * too few other hosts. It keeps `wanted`, and so grows again after a promotion.
 */
function replaceDemoted(at: Situation): Planned | undefined {
  const { chosen, detector, now, probation } = at
  const { members, wanted, demoted, params } = chosen
  if (demoted === undefined) return undefined
  const candidates = candidatesOf(chosen)
  const leaving = members.filter((id) => demoted.includes(id) && !candidates.includes(id))
  if (leaving.length === 0) return undefined
  if (members.some((id) => unable(detector, now, id) !== undefined)) return NOTHING
  const spares = preferredSpares(at, fitSpares(at)).filter((id) => now >= probation.until(id))
  const next = [...members.filter((id) => !leaving.includes(id)), ...spares].slice(0, wanted)
  if (next.length < Math.max(params.minReplicas ?? 1, Math.min(members.length, candidates.length)))
    return { ...NOTHING, waitUntil: now + params.failMs }
  const detail = `${leaving.join(', ')} ${leaving.length === 1 ? 'was' : 'were'} demoted`
  return planOf({ cause: 'restore', detail, next, least: next.length, planned: true, wanted })
}

/** A spare needs more free space than a member keeps, or the two would take turns. */
function fitSpares({ chosen, detector, now }: Situation): NodeId[] {
  const { members } = chosen
  return dialable(detector, healthyServers(chosen, detector, now)).filter(
    (id) => !members.includes(id) && hasFreeSpace(detector, id) && machineMismatch(detector, members, id) === undefined,
  )
}

/** Moves the preferred replicas to the front. Keeps the order otherwise. */
export function preferredFirst(s: ConfigState, ids: readonly NodeId[]): readonly NodeId[] {
  return ids.toSorted((a, b) => Number(isPreferred(s, b)) - Number(isPreferred(s, a)))
}

/** F2: moves the standbys to the front, because they have the least to copy. */
export function standbysFirst({ standbys = [] }: ConfigState, ids: readonly NodeId[]): NodeId[] {
  return ids.toSorted((a, b) => Number(standbys.includes(b)) - Number(standbys.includes(a)))
}

/** The order in which spares take vacant places. S5: a host that keeps failing comes last, even if it is preferred. */
export function preferredSpares({ chosen, now, probation }: Situation, ids: readonly NodeId[]): readonly NodeId[] {
  if (chosen.followsSize !== true && preferredOf(chosen) === undefined) return ids
  const rankOf = (id: NodeId): number => Number(probation.keepsFailing(now, id))
  return preferredFirst(chosen, standbysFirst(chosen, ids)).toSorted((a, b) => rankOf(a) - rankOf(b))
}

/**
 * The placement after an operator has named these members and standbys. A group keeps following the size if they are
 * exactly the members that the size would give it.
 */
export function placementFor(
  s: ConfigState,
  size: ClusterSize | undefined,
  to: readonly NodeId[],
  standbys: readonly NodeId[] | undefined = s.standbys?.filter((id) => !to.includes(id)),
): Placement {
  const hasSize = size !== undefined && to.length <= size && to.length === s.configServers.length
  return {
    ...(hasSize && to.every((id) => isOnVotingHost(s, id)) ? { followsSize: true } : { preferred: to }),
    standbys,
  }
}
