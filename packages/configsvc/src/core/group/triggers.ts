// Decides when a group needs a new epoch, and which members it can have (PROTOCOL 2). These are pure functions of the
// chosen value and the failure detector's state.
import { GENESIS_NEXT } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { holdsState, spaceShortage, type Detector } from '../liveness/detector.ts'
import { deathOf, minReplicas } from '../liveness/verdict.ts'
import { candidatesOf } from './preference.ts'
import type { Fault } from './probation.ts'

export interface Trigger {
  /** A message for the history of epochs. */
  readonly detail: string
  /** Members that may not be part of the next epoch. */
  readonly condemned: ReadonlySet<NodeId>
  /** The condemned members that have timed out, although their processes may still run. */
  readonly removes: ReadonlyMap<NodeId, Fault>
  /**
   * The time at which commits stopped, as far as this leader knows. This is the time of a member's exit, of a silent
   * member's last message, or at which a stalled operation started.
   */
  readonly stoppedAt: Millis
  /** True if nothing but timeouts calls for the failover. Such a verdict can turn out to be wrong. */
  readonly byTimeout: boolean
}

/** The minimum number of members after a failover. */
export function fewestAfterFailover(s: ConfigState): number {
  return Math.min(minReplicas(s), s.members.length)
}

/** The members with which a failover may continue. */
export function membersLeft(s: ConfigState, detector: Detector, { condemned }: Trigger): NodeId[] {
  return s.members.filter((id) => !condemned.has(id) && detector.hasContact(id))
}

/**
 * Returns the reason why the current epoch needs a failover, or undefined if it needs none. Called while no
 * reconfiguration attempt is running, or while an attempt is only preparing.
 */
export function failoverTrigger(s: ConfigState, detector: Detector, now: Millis): Trigger | undefined {
  const condemned = new Set<NodeId>()
  const removes = new Map<NodeId, Fault>()
  const reasons: string[] = []
  let stoppedAt = now
  for (const id of s.members) {
    const verdict = deathOf(detector, id)
    if (verdict === undefined) continue
    condemned.add(id)
    reasons.push(`${id} ${verdict.why}`)
    stoppedAt = Math.min(stoppedAt, verdict.since)
    if (verdict.cause === 'silent' || verdict.cause === 'stuck') removes.set(id, verdict.cause)
  }
  for (const id of s.members) {
    const report = detector.report(id)
    if (report === undefined || condemned.has(id)) continue
    // The member has entered, or is sealed for, an epoch that was never activated. The leader that ran the attempt died
    // or abandoned the attempt.
    if (report.epoch > s.epoch) reasons.push(`${id} has entered epoch ${report.epoch}`)
    else if (report.sealedFor > s.epoch) reasons.push(`${id} is sealed for epoch ${report.sealedFor}`)
    // PROTOCOL 2.7: a restarted primary never proposes again in its epoch.
    else if (id === s.members[0] && report.cannotLead && report.epoch === s.epoch)
      reasons.push(`${id} restarted as primary`)
  }
  if (reasons.length === 0) return undefined
  return { detail: reasons.join('; '), condemned, removes, stoppedAt, byTimeout: reasons.length === removes.size }
}

/** The members that have recently reported that they are shutting down. */
export function leavers(s: ConfigState, detector: Detector, now: Millis): NodeId[] {
  return s.members.filter((id) => detector.freshReport(now, id)?.leaving === true)
}

/**
 * Returns the members that remain without `gone`, with the primary first if it remains. Undefined if the group is not
 * allowed or not able to continue with only those members and as many `standIns` as it needs.
 */
export function membersWithout(
  s: ConfigState,
  detector: Detector,
  now: Millis,
  gone: readonly NodeId[],
  standIns: readonly NodeId[] = [],
): readonly NodeId[] | undefined {
  const left = s.members.filter((id) => !gone.includes(id))
  const stay = [...left, ...standIns.slice(0, Math.max(0, minReplicas(s) - left.length))]
  if (stay.length === 0 || stay.length < minReplicas(s)) return undefined
  if (stay.some((id) => unable(detector, now, id) !== undefined)) return undefined
  if (stay[0] === s.members[0]) return stay
  // The next primary needs free space for writes, and clients must be able to dial it.
  const isUnfit = (id: NodeId): boolean => spaceShortage(detector, id) !== undefined || detector.judge.isUndialable(id)
  return stay.toSorted((a, b) => Number(isUnfit(a)) - Number(isUnfit(b)))
}

/** S8: the servers that may become the primary, as far as their addresses are concerned. */
export function dialable({ judge }: Detector, ids: readonly NodeId[]): NodeId[] {
  return ids.filter((id) => !judge.isUndialable(id))
}

/**
 * Whether the group certainly cannot continue without the members in `gone`, because too few members would remain or a
 * remaining member is unhealthy. A member that has not yet reported to a new leader counts as possibly healthy until
 * its failure timeout expires.
 */
export function cannotDoWithout(s: ConfigState, detector: Detector, now: Millis, gone: readonly NodeId[]): boolean {
  const stay = s.members.filter((id) => !gone.includes(id))
  if (stay.length === 0 || stay.length < minReplicas(s)) return true
  const mayBeWell = (id: NodeId): boolean => detector.report(id) === undefined && !detector.silent(now, id)
  return stay.some((id) => unable(detector, now, id) !== undefined && !mayBeWell(id))
}

/** The possible members that respond, have free space and report no trouble, in order of preference. */
export function healthyServers(s: ConfigState, detector: Detector, now: Millis): NodeId[] {
  const healthy = candidatesOf(s).filter((id) => unwell(detector, now, id) === undefined)
  // The server with the longest log has the least to fetch, so a former member is preferred to an empty spare.
  return healthy.sort((a, b) => {
    const [x, y] = [detector.report(a)!, detector.report(b)!]
    return y.epoch - x.epoch || y.nextIndex - x.nextIndex || (a < b ? -1 : 1)
  })
}

/** The former members that lack nothing but free space. They can still serve reads and deletes. */
export function fullFormerMembers(s: ConfigState, detector: Detector, now: Millis): NodeId[] {
  return candidatesOf(s)
    .filter((id) => !s.members.includes(id) && holdsState(detector, id))
    .filter((id) => unable(detector, now, id) === undefined && spaceShortage(detector, id) !== undefined)
}

/** Why a server may not become a member now, or undefined. */
export function unwell(detector: Detector, now: Millis, id: NodeId): string | undefined {
  return unable(detector, now, id) ?? spaceShortage(detector, id)
}

/** Returns the reason why a member cannot stay in the group through a planned change, or undefined if it can. */
export function unable(detector: Detector, now: Millis, id: NodeId): string | undefined {
  if (!detector.alive(now, id)) return 'is not answering'
  const report = detector.report(id)
  if (report === undefined) return 'has not reported yet'
  if (report.leaving === true) return 'is going down'
  if (report.trouble?.kind === 'fsync' && report.trouble.waitingFor.includes(id)) return 'has a stuck fsync'
  return undefined
}

/**
 * P7: the candidates for the first epoch. Servers with a restored state come first, followed by empty stores in order
 * of id. All candidates must run the same state machine as the first one.
 */
export function bootstrapServers(s: ConfigState, detector: Detector, now: Millis): NodeId[] {
  const healthy = healthyServers(s, detector, now)
  const restored = restoredServers(s, detector).filter((id) => healthy.includes(id))
  const empty = healthy.filter((id) => detector.report(id)!.nextIndex === GENESIS_NEXT).sort()
  const all = [...restored, ...empty]
  const digest = all.length === 0 ? '' : detector.report(all[0]!)!.digest
  return all.filter((id) => {
    const report = detector.report(id)!
    return restored.length === 0 ? report.digest === digest : (report.versions ?? [report.digest]).includes(digest)
  })
}

/**
 * Returns the servers that hold a state although their group has not started, sorted by id. One of these servers was
 * restored from a backup file. Any others copied the restored state during an attempt to start the first epoch, even if
 * that attempt was abandoned.
 */
export function restoredServers({ servers }: ConfigState, detector: Detector): NodeId[] {
  return servers
    .map(({ id }) => id)
    .filter((id) => (detector.report(id)?.nextIndex ?? GENESIS_NEXT) > GENESIS_NEXT)
    .sort()
}
