// Plans the change that an operator has requested (PROTOCOL 2), or explains why it cannot be carried out. These
// functions are pure.
import { DEFAULT_GROUP, timeoutsProblem, withTimeouts } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { holdsState, spaceShortage } from '../liveness/detector.ts'
import { startedFor } from './ended.ts'
import { adminProblem } from './operators.ts'
import type { PendingAdmin } from './pending-admin.ts'
import { handedTo, NOTHING, planOf, type Planned, type Situation } from './plan.ts'
import { placementFor } from './placement.ts'
import { unable, unwell } from './triggers.ts'

/**
 * A new leader does not have reports from all servers yet. Returns the earliest time at which a server in `ids` that
 * has not reported will count as silent. Returns undefined if every server in `ids` has reported or is already silent.
 */
function contactDeadline({ detector, now }: Situation, ids: readonly NodeId[]): Millis | undefined {
  const unknown = ids.filter((id) => !detector.hasContact(id) && !detector.silent(now, id))
  return unknown.length === 0 ? undefined : Math.min(...unknown.map((id) => detector.silentAt(id)))
}

/**
 * Like `contactDeadline`, but also waits for a server that is joining with a new store. A member is not waited for in this way,
 * because a new store is never registered under a member's id (P7).
 */
function joinedBy(at: Situation, ids: readonly NodeId[]): Millis | undefined {
  const joining = ids.filter((id) => !at.chosen.members.includes(id) && !at.detector.alive(at.now, id))
  const deadlines = joining.map((id) => at.detector.registeringUntil(id)).filter((until) => until > at.now)
  return contactDeadline(at, ids) ?? (deadlines.length === 0 ? undefined : Math.min(...deadlines))
}

export function operator(at: Situation, admin: PendingAdmin, running: boolean): Planned {
  const { chosen } = at
  const to = admin.handover ? handedTo(chosen, admin.to[0]!) : admin.to
  const answer = (ok: boolean, message: string): Planned => {
    return { ...NOTHING, answer: { requestId: admin.adminId, ok, message, epoch: chosen.epoch } }
  }
  if (admin.remove) {
    if (chosen.group === DEFAULT_GROUP)
      return answer(
        false,
        `group ${DEFAULT_GROUP} cannot be removed, because it records the config servers of the cluster`,
      )
    const own = startedFor(chosen)
    const waitUntil = contactDeadline(at, own)
    if (waitUntil !== undefined) return { ...NOTHING, waitUntil }
    const up = own.filter((id) => at.detector.alive(at.now, id)).sort()
    if (up.length === 0) return answer(true, `group ${chosen.group} was removed`)
    return answer(
      false,
      `group ${chosen.group} cannot be removed while the servers that were started for it are running: stop ${up.join(', ')} first`,
    )
  }
  if (admin.unregister !== undefined) return unregistration(at, admin.unregister, admin.adminId, answer)
  if (admin.roles !== undefined) {
    const refusal = rolesProblem(chosen, admin.roles)
    return answer(
      refusal === undefined,
      refusal ?? `${admin.roles.mayVote ? 'promoted' : 'demoted'} ${admin.roles.ids.join(', ')}`,
    )
  }
  if (admin.affinity !== undefined) return answer(true, `affinity of group ${chosen.group} is ${admin.affinity}`)
  if (admin.leaseReads !== undefined) {
    const { adminId, leaseReads } = admin
    const { members, wanted } = chosen
    const detail = `lease reads are ${leaseReads ? 'on' : 'off'}`
    if (chosen.epoch === 0 || leaseReads === chosen.params.leaseReads) return answer(true, detail)
    if (!running) return answer(false, `group ${chosen.group} is stopped: bring its members back first`)
    // L5: a new epoch ends all leases of the old one.
    const plan = { next: members, least: members.length, planned: true, wanted }
    return planOf({ ...plan, cause: 'operator', detail, leaseReads, adminId })
  }
  if (admin.size !== undefined) {
    if (chosen.group === DEFAULT_GROUP || admin.size === (at.size ?? admin.size))
      return answer(true, `group ${chosen.group} follows the size ${admin.size}`)
    return answer(false, `the cluster has the size ${at.size}; change that first, without naming a group`)
  }
  if (admin.timeouts !== undefined) {
    const refusal = timeoutsProblem(withTimeouts(chosen, admin.timeouts))
    return answer(refusal === undefined, refusal ?? `the timeouts of group ${chosen.group} are set`)
  }
  const problem = adminProblem(chosen, admin.to, admin.standbys)
  if (problem !== undefined) return answer(false, problem)
  if (to === undefined)
    return answer(
      false,
      `server ${admin.to[0]} is not a member of group ${chosen.group} (${chosen.members.join(', ')})`,
    )
  if (running && to.join() === chosen.members.join())
    return answer(true, `epoch ${chosen.epoch} has ${admin.handover ? 'this primary' : 'these members'} already`)
  const waitUntil = joinedBy(at, to)
  if (waitUntil !== undefined) return { ...NOTHING, waitUntil }
  for (const id of to) {
    const needsNoCopy = running && (chosen.members.includes(id) || holdsState(at.detector, id))
    const why = needsNoCopy ? unable(at.detector, at.now, id) : unwell(at.detector, at.now, id)
    if (why !== undefined) return answer(false, `server ${id} ${why}, so it cannot become a member`)
  }
  // Only a new primary needs free space. The current primary may stay even if it is full, because the operator's change
  // may be meant to fix that shortage.
  const full = running && to[0] !== chosen.members[0] ? spaceShortage(at.detector, to[0]!) : undefined
  if (full !== undefined) return answer(false, `server ${to[0]} ${full}, so it cannot become the primary`)
  // S8: a change of the members goes ahead, and its primary then hands over.
  if (running && admin.handover && at.detector.judge.isUndialable(to[0]!))
    return answer(false, `other hosts cannot dial server ${to[0]}, so it cannot become the primary`)
  return planOf({
    cause: 'operator',
    detail: admin.handover ? `hand over to ${to[0]}` : `reconfigure to ${to.join(', ')}`,
    next: to,
    least: to.length,
    planned: running,
    wanted: admin.handover ? chosen.wanted : to.length,
    ...(admin.handover ? {} : { placement: placementFor(chosen, at.size, to, admin.standbys) }),
    adminId: admin.adminId,
  })
}

function rolesProblem(s: ConfigState, { ids, mayVote }: NonNullable<PendingAdmin['roles']>): string | undefined {
  if (s.group !== DEFAULT_GROUP) return `hosts are promoted and demoted in all groups at once, through ${DEFAULT_GROUP}`
  const staysOrdinary = (id: NodeId): boolean => !ids.includes(id) && s.nonVoting?.includes(id) !== true
  const isLeftEmpty = !mayVote && !s.servers.some(({ id }) => staysOrdinary(id))
  return adminProblem(s, ids) ?? (isLeftEmpty ? 'no host would be left to vote: promote another one first' : undefined)
}

/**
 * Plans to remove lost replicas from the register (P7). If a lost replica is still a member, an epoch without that
 * replica must start first. `wanted` does not change.
 */
function unregistration(
  at: Situation,
  lost: readonly NodeId[],
  adminId: string,
  answer: (ok: boolean, message: string) => Planned,
): Planned {
  const { chosen, detector, now } = at
  const { group, members, wanted } = chosen
  // A register at epoch 0 that lists no servers would be mistaken for the register of a removed group.
  if (chosen.epoch === 0 && chosen.servers.every(({ id }) => lost.includes(id)))
    return answer(false, `group ${group} is not formed yet and has no other replica`)
  const registered = lost.filter((id) => chosen.servers.some((server) => server.id === id))
  const waitUntil = contactDeadline(at, [...registered, ...members])
  if (waitUntil !== undefined) return { ...NOTHING, waitUntil }
  const running = registered.find((id) => detector.alive(now, id))
  if (running !== undefined) return answer(false, `${running} is still running in group ${group}: stop it first`)
  const next = members.filter((id) => !lost.includes(id))
  if (next.length === members.length) return answer(true, `group ${group} no longer has ${lost.join(', ')}`)
  if (next.length === 0) return answer(false, `group ${group} has no other member, so its data would be lost`)
  for (const id of next) {
    const why = unable(detector, now, id)
    if (why !== undefined)
      return answer(false, `member ${id} of group ${group} ${why}: bring it back, or remove it too`)
  }
  const detail = `${members.filter((id) => lost.includes(id)).join(', ')} removed as lost`
  return planOf({ cause: 'operator', detail, next, least: next.length, planned: false, wanted, adminId })
}
