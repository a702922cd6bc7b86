// Decides what a group needs next (PROTOCOL 2): a first epoch, a failover, an operator's change, the removal of members
// that are shutting down or slow, more members, or a primary closer to its writers. These functions are pure, and the
// controller acts on their result.
import type { NodeId } from '@coppice/protocol'
import { replicasAhead } from '../attempt/ahead.ts'
import type { AttemptPlan } from '../attempt/attempt.ts'
import { fullMembers, handOverFromFull, leaveOutFull, replaceFull, returningFull } from './cures.ts'
import type { Cure } from './cures.ts'
import { LAG_FACTOR, SPARE_AFTER_FACTOR } from '../tuning.ts'
import { holdsState, machineMismatch, spaceShortage, type Detector } from '../liveness/detector.ts'
import { backupsBySpeed, delayOf, hostOf } from '../liveness/lag.ts'
import { hasEnded } from './ended.ts'
import { operator } from './operator-plans.ts'
import { handedTo, NOTHING, planOf, type Planned, type Situation } from './plan.ts'
import { followPreference, preferredFirst, preferredSpares, standbysFirst } from './placement.ts'
import { candidatesOf } from './preference.ts'
import { copyNote, tooFewNote, tooOldNote } from './stopped-notes.ts'
import {
  bootstrapServers,
  dialable,
  failoverTrigger,
  fewestAfterFailover,
  fullFormerMembers,
  healthyServers,
  leavers,
  membersLeft,
  membersWithout,
  restoredServers,
  unwell,
} from './triggers.ts'
import { awaitsRestoredState } from '../register/restored-start.ts'
import type { Trigger } from './triggers.ts'

export function nextPlan(at: Situation): Planned {
  const planned = mostUrgent(at)
  return (planned.plan?.planned === true ? laterEpochFor(at, planned.plan.next) : undefined) ?? planned
}

/**
 * A replica cannot copy from an epoch below its own, so the members first move to a later one. A replica is ahead if the
 * register was rolled back (M6), or if the previous leader died during ENTER and no sealed member has reported yet.
 */
function laterEpochFor(at: Situation, joining: readonly NodeId[]): Planned | undefined {
  const { members, epoch } = at.chosen
  const ahead = joining.find((id) => {
    const report = members.includes(id) ? undefined : at.detector.report(id)
    return report !== undefined && (report.sealedFor > epoch || report.epoch === epoch)
  })
  return ahead === undefined ? undefined : cure(at, { next: members, detail: `${ahead} can only join a later epoch` })
}

function mostUrgent(at: Situation): Planned {
  const { chosen } = at
  if (chosen.epoch === 0) return at.admin === undefined ? bootstrap(at) : operator(at, at.admin, false)
  const trigger = failoverTrigger(chosen, at.detector, at.now)
  if (trigger !== undefined) {
    const planned = { ...failover(at, trigger), stoppedAt: trigger.stoppedAt }
    // An operator may repair a group that cannot continue automatically.
    if (planned.tooFew && at.admin !== undefined)
      return { ...operator(at, at.admin, false), note: planned.note, tooFew: true, stoppedAt: trigger.stoppedAt }
    return planned
  }
  const leave = leaving(at)
  if (leave !== undefined) return leave
  const handover = handOverFromFull(chosen, at.detector, trusted(at, dialable(at.detector, chosen.members)))
  if (handover !== undefined) return cure(at, handover)
  const [primary] = chosen.members as [NodeId]
  const moved = at.detector.judge.isUndialable(primary) ? handOver(at, `its peers cannot dial ${primary}`) : undefined // S8
  if (moved !== undefined) return moved
  if (at.admin !== undefined) {
    const planned = operator(at, at.admin, true)
    return (planned.plan && moreUrgent(at, planned.plan)) ?? planned
  }
  const sick = withoutSlow(at)
  if (sick?.plan !== undefined) return sick
  const sized = sick === undefined ? followPreference(at) : NOTHING
  if (sized.plan !== undefined) return sized
  const restored = chosen.members.length < chosen.wanted ? restore(at) : replaceIll(at)
  if (restored.plan !== undefined) return restored
  return {
    ...restored,
    waitUntil: restored.waitUntil ?? sized.waitUntil,
    note: restored.note || (sick?.note ?? ''),
    plan: sick === undefined ? followWriters(at) : undefined,
  }
}

/**
 * S4: a copy can take minutes, and writes must not wait for a slow member until it ends. Returns the cure that goes
 * before a planned change that copies the state, if one without a copy is possible now.
 */
export function moreUrgent(at: Situation, change: AttemptPlan): Planned | undefined {
  const copies = ({ next }: AttemptPlan): boolean => next.some((id) => !at.chosen.members.includes(id))
  const cured = change.planned && copies(change) ? withoutSlow(at) : undefined
  return cured?.plan === undefined || copies(cured.plan) ? undefined : cured
}

/**
 * Plans to use a spare in place of a member that is nearly full. If no automatic repair is possible,
 * the result has a notice for the operator.
 */
function replaceIll(at: Situation): Planned {
  const { chosen, detector, now } = at
  const ill = fullMembers(chosen, detector)
  if (ill.length === 0) return NOTHING
  const spares = healthyServers(chosen, detector, now).filter((id) => !chosen.members.includes(id))
  const replaced = replaceFull(chosen, detector, trusted(at, spares))
  if (replaced !== undefined) return cure(at, replaced)
  const without = leaveOutFull(chosen, detector, now)
  if (without !== undefined) return cure(at, without)
  const later = spares.map((id) => at.probation.until(id)).filter((until) => until > now)
  const message = ill.map(([id, why]) => `${id} ${why}`).join(', ')
  const note = `group ${chosen.group}: ${message}, and no spare has enough free space; free some space on that host, or start one more replica`
  return { ...NOTHING, note, waitUntil: later.length > 0 ? Math.min(...later) : undefined }
}

/**
 * S4: plans to go on without the members that delay writes. While writes suffer, they are removed at once if enough
 * members remain, and spares join afterwards. Otherwise it takes a clearly faster spare.
 */
function withoutSlow(at: Situation): Planned | undefined {
  const { chosen, detector, now } = at
  const { servers, isFelt, saturated } = at.slow
  const all = servers.filter(({ id }) => chosen.members.includes(id))
  const [slow] = all
  if (slow === undefined)
    return saturated === chosen.members[0] ? handOver(at, `${saturated} fills its link`) : undefined
  const everyone = new Map(all.map(({ id }) => [id, 'slow'] as const))
  const others = membersWithout(chosen, detector, now, [...everyone.keys()])
  if (isFelt && others !== undefined) {
    const reasons = all.map(({ id, why }) => `${id} ${why}`).join('; ')
    return cure(at, { next: ledByFastest(at, others), detail: `${reasons}: the group goes on without` }, everyone)
  }
  const who = `${slow.id} ${slow.why}`
  const removes = new Map([[slow.id, 'slow'] as const])
  const spares = trusted(at, healthyServers(chosen, detector, now)).filter((id) => !chosen.members.includes(id))
  const spare = spares.find(
    (id) => hostOf(detector, id).isKnown && LAG_FACTOR * delayOf(detector, id) <= delayOf(detector, slow.id),
  )
  const stay = chosen.members.filter((id) => id !== slow.id)
  if (spare !== undefined)
    return cure(at, { next: ledByFastest(at, [...stay, spare]), detail: `${who}: ${spare} takes its place` }, removes)
  // As a backup it still delays commits, but no longer the clients' messages too.
  const handover = isFelt && slow.id === chosen.members[0] ? handOver(at, who) : undefined
  return (
    handover ?? {
      ...NOTHING,
      note: `group ${chosen.group}: ${who}, and no spare is clearly faster; all writes wait for it`,
    }
  )
}

/** The backups to which the primary can hand over, fastest first. */
export function heirsOf(at: Situation): NodeId[] {
  const backups = dialable(at.detector, backupsBySpeed(at.detector))
  return trusted(at, backups).filter((id) => unwell(at.detector, at.now, id) === undefined)
}

/** S4: a slow primary hides the lag of its backups, so the next one in the list may be slow too. */
function ledByFastest(at: Situation, next: readonly NodeId[]): readonly NodeId[] {
  const heir = next.includes(at.chosen.members[0]!) ? undefined : heirsOf(at).find((id) => next.includes(id))
  return heir === undefined ? next : [heir, ...next.filter((id) => id !== heir)]
}

function handOver(at: Situation, why: string): Planned | undefined {
  const [heir] = heirsOf(at)
  return heir === undefined
    ? undefined
    : cure(at, { next: handedTo(at.chosen, heir)!, detail: `${why}: ${heir} leads` })
}

function cure(at: Situation, { next, detail }: Cure, removes?: AttemptPlan['removes']): Planned {
  // The cause `restore` is used because every release can parse it.
  return planOf({
    cause: 'restore',
    detail,
    next,
    least: next.length,
    planned: true,
    wanted: at.chosen.wanted,
    ...(removes && { removes }),
  })
}

/** P7: the first epoch starts automatically once `wanted` servers have registered. */
function bootstrap(at: Situation): Planned {
  const { wanted, group } = at.chosen
  if (hasEnded(at.chosen)) return NOTHING
  const restored = restoredServers(at.chosen, at.detector)
  // Each restore from a backup file picks its own first log index, so servers with different indexes come from
  // different restores.
  if (new Set(restored.map((id) => at.detector.report(id)!.nextIndex)).size > 1) {
    const note = `group ${group} cannot start: ${restored.join(' and ')} were each restored from a backup; give all but one an empty data directory`
    return { ...NOTHING, note }
  }
  const able = trusted(at, bootstrapServers(at.chosen, at.detector, at.now))
  const servers = restored.length > 0 ? able : preferredFirst(at.chosen, able)
  if (restored.length > 0 && !servers.some((id) => restored.includes(id)))
    return { ...NOTHING, note: `group ${group} waits for ${restored.join(', ')}, which holds the restored backup` }
  if (restored.length === 0 && awaitsRestoredState(at.chosen)) {
    const silent = at.chosen.servers.map(({ id }) => id).filter((id) => !at.detector.alive(at.now, id))
    const hint = silent.length === 0 ? 'restore the backup file again' : `not answering: ${silent.join(', ')}`
    return { ...NOTHING, note: `group ${group} waits for the replica that holds the restored backup; ${hint}` }
  }
  if (restored.length > 0 && servers.length < wanted) {
    // A backup from before an upgrade of the state machine needs a version that new servers lack. The group starts
    // without them and upgrades, after which they can join.
    const { versions = [] } = at.detector.report(servers[0]!)!
    const isNewer = (id: NodeId): boolean =>
      !servers.includes(id) && at.detector.alive(at.now, id) && versions.includes(at.detector.report(id)?.digest ?? '')
    if (servers.length + at.chosen.servers.filter(({ id }) => isNewer(id)).length >= wanted) {
      const detail = `${servers[0]} was restored from a backup that needs an upgrade`
      return planOf({ cause: 'bootstrap', detail, next: servers, least: servers.length, planned: false, wanted })
    }
  }
  if (servers.length < wanted) {
    const full = at.chosen.servers.flatMap(({ id }) => {
      const why = at.detector.alive(at.now, id) ? spaceShortage(at.detector, id) : undefined
      return why === undefined ? [] : [`${id} ${why}`]
    })
    if (full.length > 0) {
      const needs = `group ${group} needs ${serverCount(wanted)} with enough free space, but has ${servers.length}`
      return { ...NOTHING, note: `${needs}: ${full.sort().join(', ')}` }
    }
    const known = servers.length === 0 ? 'none yet' : `${servers.length} so far (${servers.join(', ')})`
    return { ...NOTHING, note: `group ${group} waits for ${serverCount(wanted)} to register: ${known}` }
  }
  // Servers that start together register at almost the same time. Wait for one report interval, so that the order in
  // which they start does not determine the members.
  const firsts = servers.map((id) => at.detector.firstReportAt(id)).sort((a, b) => a - b)
  const waitUntil = firsts[wanted - 1]! + at.chosen.params.renewMs
  if (at.now < waitUntil) return { ...NOTHING, waitUntil }
  const next = servers.slice(0, wanted)
  const from = next.find((id) => restored.includes(id))
  const detail = from === undefined ? `${serverCount(wanted)} registered` : `${from} was restored from a backup`
  return planOf({ cause: 'bootstrap', detail, next, least: wanted, planned: false, wanted })
}

/**
 * Plans a failover. The new epoch normally has only members of the previous epoch, so no state transfer is needed.
 * Spares are used only if too few members are left.
 */
function failover(at: Situation, trigger: Trigger): Planned {
  const { chosen, detector, now } = at
  const least = fewestAfterFailover(chosen)
  const able = membersLeft(chosen, detector, trigger)
  const next = able.length - countOf(able, at.leftOut) >= least ? able.filter((id) => !at.leftOut.has(id)) : able
  // A member that has not reported to this leader, and is not known to be dead, may be about to return with all its
  // data. M6: if all members have restarted, the register may be outdated too, and any replica may have a newer log.
  const hasRestarted = (id: NodeId): boolean => detector.report(id)?.restarted === true
  const awaited = able.length > 0 && able.every(hasRestarted) ? chosen.servers.map(({ id }) => id) : chosen.members
  const unknown = awaited.filter((id) => !detector.hasContact(id) && !detector.silent(now, id))
  if (unknown.length > 0) {
    const waitUntil = Math.min(...unknown.map((id) => detector.silentAt(id)))
    const note = `group ${chosen.group} waits for a report from ${unknown.join(', ')}: ${trigger.detail}`
    return { ...NOTHING, note, waitUntil }
  }
  if (next.length < least) {
    const tooOld = tooOldNote(chosen, detector)
    if (tooOld !== undefined) return { ...NOTHING, tooFew: true, note: tooOld }
    const sources = next.length > 0 ? next : sourcesAhead(at)
    const planned = bySpares(at, trigger, sources, least)
    const note = copyNote(chosen, planned.plan, sources)
    if (note !== undefined) return { ...planned, tooFew: true, note }
    return { ...planned, tooFew: true, ...tooFewNote(chosen, detector, next, least, trigger, planned.note) }
  }
  // After a shortage of members, the leader waits briefly so that several returning members can join in the same epoch.
  const waitUntil = at.enoughSince === undefined ? undefined : at.enoughSince + chosen.params.failMs / 2
  if (waitUntil !== undefined && now < waitUntil && next.length < chosen.members.length)
    return { ...NOTHING, waitUntil }
  // The old primary stays if it can. Otherwise the member with the longest log becomes the primary.
  const primary = next.includes(chosen.members[0]!) ? chosen.members[0]! : mostAdvanced(next, detector)
  const order = [primary, ...next.filter((id) => id !== primary)]
  const { detail, removes, byTimeout } = trigger
  const { wanted } = chosen
  return planOf({ cause: 'failover', detail, next: order, least, planned: false, byTimeout, removes, wanted })
}

/** M6: a replica whose newer log has shown that the members lack data can take their place as the source. */
function sourcesAhead({ chosen, detector, now }: Situation): NodeId[] {
  const epochOf = (id: NodeId): number => detector.freshReport(now, id)?.epoch ?? 0
  if (chosen.members.every((id) => epochOf(id) < chosen.epoch)) return []
  return replicasAhead(chosen, detector)
    .filter((id) => epochOf(id) > chosen.epoch)
    .slice(0, 1)
}

/**
 * Plans to replace the missing members with spares. Any surviving member has every acknowledged write, so the spares
 * can copy the state from that member. The group is stalled during the copy, so the missing members first get some time
 * to return. A standby or a former member, which usually lacks only the end of the log, steps in at once (F2, S5). So does
 * a spare for which the group had a vacant place anyway.
 */
function bySpares(at: Situation, { detail, removes }: Trigger, left: readonly NodeId[], least: number): Planned {
  const { chosen, detector, now } = at
  const running = [...healthyServers(chosen, detector, now), ...fullFormerMembers(chosen, detector, now)]
  const usable = running.filter((id) => machineMismatch(detector, left, id) === undefined)
  const others = standbysFirst(chosen, usable).filter((id) => !chosen.members.includes(id) && !left.includes(id))
  const healthy = others.filter((id) => detector.report(id)!.epoch > 0 || mayUseEmptySpares(at, left))
  // M8: the last resort is to rebuild the members that have lost data.
  const rebuilds = usable.filter((id) => chosen.members.includes(id) && detector.lostData(now, id))
  // A server that may be slow is better than a group that stands still.
  const spares = [...trusted(at, healthy), ...healthy.filter((id) => at.probation.until(id) === Infinity), ...rebuilds]
  if (left.length === 0) return NOTHING
  if (left.length + spares.length < least)
    return {
      ...NOTHING,
      note: healthy.length < others.length ? 'after a restart, a majority of the replicas must run' : '',
    }
  const waitUntil = (at.tooFewSince ?? now) + SPARE_AFTER_FACTOR * chosen.params.failMs
  const ready = healthy.filter((id) => spares.includes(id) && holdsState(detector, id))
  const isVacant = least - left.length <= chosen.wanted - chosen.members.length
  if (now < waitUntil && !isVacant && left.length + ready.length < least) return { ...NOTHING, waitUntil }
  const next = [...left, ...[...new Set([...ready, ...spares])].slice(0, least - left.length)]
  return planOf({
    cause: 'failover',
    detail,
    next,
    least,
    planned: false,
    bySpares: true,
    rebuilds: rebuilds.filter((id) => next.includes(id)),
    removes,
    wanted: chosen.wanted,
  })
}

/**
 * A restarted member may have been rolled back, and a spare that never was a member cannot tell. Such a spare therefore
 * helps restarted members only as part of a majority of the group's replicas.
 */
function mayUseEmptySpares({ chosen, detector, now }: Situation, left: readonly NodeId[]): boolean {
  const all = candidatesOf(chosen)
  const running = all.filter((id) => detector.alive(now, id))
  return 2 * running.length > all.length || left.some((id) => detector.report(id)?.restarted !== true)
}

/**
 * Plans to bring the group back to its wanted size. Spares and returning servers join in this planned change, which
 * follows the failover.
 */
function restore(at: Situation): Planned {
  const { chosen } = at
  const { members, wanted, group } = chosen
  const roomy = healthyServers(chosen, at.detector, at.now).filter((id) => !members.includes(id))
  const healthy = [...preferredSpares(at, roomy), ...returningFull(chosen, at.detector, at.now)]
  // This includes the replicas on probation, which must copy before any plan names them.
  const first = laterEpochFor(at, healthy)
  if (first !== undefined) return first
  // Members that are expected back are not replaced by spares.
  const away = [
    ...[...at.expected].filter(([id]) => !members.includes(id) && !healthy.includes(id)),
    ...healthy.map((id) => [id, at.probation.placeKeptUntil(id)] as const).filter(([, until]) => until > at.now),
  ]
  const joining = trusted(at, healthy).slice(0, Math.max(wanted - members.length - away.length, 0))
  if (joining.length === 0 && away.length > 0) {
    const note = `group ${group} has ${members.length} of ${wanted} members and waits for ${away.map(([id]) => id).join(', ')} to come back`
    return { ...NOTHING, note, waitUntil: Math.min(...away.map(([, until]) => until)) }
  }
  if (joining.length === 0) {
    const later = healthy.map((id) => at.probation.until(id)).filter((until) => until > at.now)
    const watched = healthy.filter((id) => at.probation.until(id) === Infinity)
    const lack =
      watched.length > 0
        ? `waits for ${watched.join(', ')} to keep pace`
        : 'no healthy server to add; start one more replica'
    const note = `group ${group} has ${members.length} of ${wanted} members and ${lack}`
    return { ...NOTHING, note, waitUntil: later.length > 0 ? Math.min(...later) : undefined }
  }
  const next = [...members, ...joining]
  const detail = `${joining.join(', ')} ${joining.length === 1 ? 'joins' : 'join'}`
  return planOf({ cause: 'restore', detail, next, least: next.length, planned: true, wanted })
}

/**
 * Plans to remove the members that are shutting down, before they stop responding. `restore` adds those servers again
 * when they return.
 */
function leaving(at: Situation): Planned | undefined {
  const { chosen, detector, now } = at
  const gone = leavers(chosen, detector, now)
  if (gone.length === 0) return undefined
  const next = membersWithout(chosen, detector, now, gone) ?? membersWithout(chosen, detector, now, gone, standIns(at))
  if (next === undefined) return undefined
  const detail = `${gone.join(', ')} ${gone.length === 1 ? 'goes' : 'go'} down`
  return planOf({ cause: 'leave', detail, next, least: next.length, planned: true, wanted: chosen.wanted })
}

/** F2: the standbys that can take the place of a member which the group cannot do without. */
function standIns(at: Situation): NodeId[] {
  const { chosen, detector, now } = at
  const isReady = (id: NodeId): boolean => chosen.standbys?.includes(id) === true && holdsState(detector, id)
  return trusted(at, healthyServers(chosen, detector, now)).filter((id) => !chosen.members.includes(id) && isReady(id))
}

/** Affinity has the lowest priority, because it only reduces write latency. */
function followWriters({ now, chosen, affinity, detector }: Situation): AttemptPlan | undefined {
  const favoured = affinity.favoured(now, chosen, detector)
  const next = favoured === undefined ? undefined : handedTo(chosen, favoured.to)
  if (favoured === undefined || next === undefined) return undefined
  const { detail } = favoured
  return { cause: 'affinity', detail, next, least: next.length, planned: true, wanted: chosen.wanted }
}

function trusted(at: Situation, ids: readonly NodeId[]): NodeId[] {
  return ids.filter((id) => at.now >= at.probation.until(id))
}

function mostAdvanced(ids: readonly NodeId[], detector: Detector): NodeId {
  const place = (id: NodeId): [number, number] => {
    const report = detector.report(id)
    return [report?.epoch ?? -1, report?.nextIndex ?? -1]
  }
  return ids.reduce((best, id) => {
    const [a, b] = [place(best), place(id)]
    return b[0] > a[0] || (b[0] === a[0] && b[1] > a[1]) ? id : best
  })
}

function serverCount(count: number): string {
  return count === 1 ? '1 server' : `${count} servers`
}

function countOf(ids: readonly NodeId[], set: ReadonlySet<NodeId>): number {
  return ids.filter((id) => set.has(id)).length
}
