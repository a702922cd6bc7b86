// Plans for a running group in which a member is nearly out of disk space or memory. A full primary rejects writes that
// need space, and a full backup will eventually exit. The remedies are tried in this order. First the primary role
// moves to a member with free space, which is quick. Then a spare with free space replaces the full member. If there is
// no spare, the group removes the full member before that member exits. If too few members have free space, writes that
// need space are rejected. These functions are pure.
import { roomOf } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { spaceShortage, type Detector } from '../liveness/detector.ts'
import { minReplicas } from '../liveness/verdict.ts'
import { fullFormerMembers, membersWithout } from './triggers.ts'
import { COPY_MARGIN_FACTOR, ROOMY_FACTOR, ENDING_PART, RETURNING_PART } from '../tuning.ts'

export interface Cure {
  /** Members of the next epoch, primary first. */
  readonly next: readonly NodeId[]
  /** A message for the history of epochs. */
  readonly detail: string
}

/** The members that are low on space, each with a message. */
export function fullMembers(s: ConfigState, detector: Detector): readonly (readonly [NodeId, string])[] {
  return s.members.flatMap((id) => {
    const why = spaceShortage(detector, id)
    return why === undefined ? [] : [[id, why] as const]
  })
}

/**
 * Plans a handover from a full primary to a member with free space. Returns undefined if the primary has enough space
 * or no other member has enough. `able` lists the members that are not on probation.
 */
export function handOverFromFull(s: ConfigState, detector: Detector, able: readonly NodeId[]): Cure | undefined {
  const [primary, ...backups] = s.members
  const why = primary === undefined ? undefined : spaceShortage(detector, primary)
  const to = backups.filter((id) => able.includes(id) && hasFreeSpace(detector, id)).sort(byFreeSpace(detector))[0]
  if (why === undefined || to === undefined) return undefined
  return { next: [to, ...s.members.filter((id) => id !== to)], detail: `${primary} ${why}: ${to} leads` }
}

/**
 * Replaces full members by spares with free space. Undefined if there are no full members or no such spares. `spares`
 * lists the healthy spares, best first.
 */
export function replaceFull(s: ConfigState, detector: Detector, spares: readonly NodeId[]): Cure | undefined {
  const withFreeSpace = spares.filter((id) => hasFreeSpace(detector, id))
  const reasons: string[] = []
  const next = s.members.map((id) => {
    const why = spaceShortage(detector, id)
    const spare = why === undefined ? undefined : withFreeSpace.shift()
    if (spare === undefined) return id
    reasons.push(`${id} ${why}: ${spare} takes its place`)
    return spare
  })
  return reasons.length === 0 ? undefined : { next, detail: reasons.join('; ') }
}

/**
 * Plans to remove the members that are about to exit for lack of space. Returns undefined if there are no such members,
 * or if the group cannot continue without them.
 */
export function leaveOutFull(s: ConfigState, detector: Detector, now: Millis): Cure | undefined {
  const ending = s.members.filter(
    (id) => spaceShortage(detector, id) !== undefined && freeSpaceAt(detector, id) < ENDING_PART,
  )
  const next = ending.length === 0 ? undefined : membersWithout(s, detector, now, ending)
  if (next === undefined || next.some((id) => spaceShortage(detector, id) !== undefined)) return undefined
  const reasons = ending.map((id) => `${id} ${spaceShortage(detector, id)}`).join(', ')
  return { next, detail: `${reasons}: the group goes on without` }
}

/**
 * The reason why the group rejects writes that need space. Undefined if the group accepts such writes, or will accept
 * them after a handover.
 */
export function groupIsFull(s: ConfigState, detector: Detector): string | undefined {
  const full = fullMembers(s, detector)
  if (full.length === 0) return undefined
  const enough = s.members.length - full.length >= Math.min(minReplicas(s), s.members.length)
  const canLead =
    spaceShortage(detector, s.members[0]!) === undefined || s.members.some((id) => hasFreeSpace(detector, id))
  if (enough && canLead) return undefined
  const reasons = full.map(([id, why]) => `${id} ${why}`).join(', ')
  return `the servers of group ${s.group} are out of space: ${reasons}. Deletes are accepted; other writes resume when there is free space`
}

/**
 * The former members that may fill a vacant place although they are low on space. A group that still grows takes none
 * that `leaveOutFull` would soon remove again.
 */
export function returningFull(s: ConfigState, detector: Detector, now: Millis): NodeId[] {
  const isGrowing = groupIsFull(s, detector) === undefined
  return fullFormerMembers(s, detector, now).filter(
    (id) => !isGrowing || freeSpaceAfterCatchUp(s, detector, id) >= RETURNING_PART,
  )
}

/** Like `freeSpaceAt`, once a former member has received the deletes that it has missed (V4). */
function freeSpaceAfterCatchUp(s: ConfigState, detector: Detector, id: NodeId): number {
  const { freeDiskBytes, copyBytes = 0, memory } = detector.report(id)!
  const groupBytes = Math.max(...s.members.map((member) => detector.report(member)?.copyBytes ?? Infinity))
  const deletedBytes = Math.max(0, copyBytes - COPY_MARGIN_FACTOR * groupBytes)
  return roomOf({ freeDiskBytes: freeDiskBytes + deletedBytes, memory })
}

export function hasFreeSpace(detector: Detector, id: NodeId): boolean {
  return freeSpaceAt(detector, id) >= ROOMY_FACTOR
}

/** A server's free space, as a multiple of the watermark. */
function freeSpaceAt(detector: Detector, id: NodeId): number {
  const report = detector.report(id)
  return report === undefined ? 0 : roomOf(report)
}

function byFreeSpace(detector: Detector): (a: NodeId, b: NodeId) => number {
  return (a, b) => freeSpaceAt(detector, b) - freeSpaceAt(detector, a)
}
