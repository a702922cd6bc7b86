// What helps a group that runs although the disk or the memory of a member is nearly full: a primary
// takes nothing then that needs room, and a backup will end. First the lead goes to a member with
// room, which takes moments; then a spare with room takes the place. Where there is none, the group
// goes on without the member before that ends by itself; and where too few have room, nothing is
// taken that needs some. Pure judgement over the chosen value and the reports.
import { roomOf } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { lackOfRoom, type Detector } from '../liveness/detector.js'
import { membersWithout, minReplicas } from './triggers.js'

/**
 * Who takes over has so much more than the watermark: two that are both nearly full must not hand
 * over to each other again and again.
 */
const ROOMY_FACTOR = 5 / 4
/** With less than this part of the watermark a member is about to end. */
const ENDING_PART = 1 / 2

export interface Cure {
  /** Members of the next epoch, primary first. */
  readonly next: readonly NodeId[]
  /** Plain words, for the history of epochs. */
  readonly detail: string
}

/** Members that are short of room, with what is wrong, in plain words. */
export function fullMembers(s: ConfigState, detector: Detector): readonly (readonly [NodeId, string])[] {
  return s.members.flatMap((id) => {
    const why = lackOfRoom(detector, id)
    return why === undefined ? [] : [[id, why] as const]
  })
}

/**
 * The lead, for a member with room; undefined: the primary has room itself, or nobody has more.
 * `able`: who may be trusted with it.
 */
export function handOverFromFull(s: ConfigState, detector: Detector, able: readonly NodeId[]): Cure | undefined {
  const [primary, ...backups] = s.members
  const why = primary === undefined ? undefined : lackOfRoom(detector, primary)
  const to = backups.filter((id) => able.includes(id) && isRoomy(detector, id)).sort(byRoom(detector))[0]
  if (why === undefined || to === undefined) return undefined
  return { next: [to, ...s.members.filter((id) => id !== to)], detail: `${primary} ${why}: ${to} leads` }
}

/**
 * Spares with room in the places of full members; undefined: there is none of either. `spares`:
 * healthy ones, best first.
 */
export function replaceFull(s: ConfigState, detector: Detector, spares: readonly NodeId[]): Cure | undefined {
  const roomy = spares.filter((id) => isRoomy(detector, id))
  const words: string[] = []
  const next = s.members.map((id) => {
    const why = lackOfRoom(detector, id)
    const spare = why === undefined ? undefined : roomy.shift()
    if (spare === undefined) return id
    words.push(`${id} ${why}: ${spare} takes its place`)
    return spare
  })
  return words.length === 0 ? undefined : { next, detail: words.join('; ') }
}

/**
 * The group without members that are about to end for want of room; undefined: there are none, or it
 * needs them.
 */
export function leaveOutFull(s: ConfigState, detector: Detector, now: Millis): Cure | undefined {
  const ending = s.members.filter((id) => lackOfRoom(detector, id) !== undefined && roomAt(detector, id) < ENDING_PART)
  const next = ending.length === 0 ? undefined : membersWithout(s, detector, now, ending)
  if (next === undefined || next.some((id) => lackOfRoom(detector, id) !== undefined)) return undefined
  const words = ending.map((id) => `${id} ${lackOfRoom(detector, id)}`).join(', ')
  return { next, detail: `${words}: the group goes on without` }
}

/**
 * Why the group takes nothing that needs room, in plain words; undefined: it does, or will in a
 * moment, when another member leads.
 */
export function groupIsFull(s: ConfigState, detector: Detector): string | undefined {
  const full = fullMembers(s, detector)
  if (full.length === 0) return undefined
  const enough = s.members.length - full.length >= Math.min(minReplicas(s), s.members.length)
  const canLead = lackOfRoom(detector, s.members[0]!) === undefined || s.members.some((id) => isRoomy(detector, id))
  if (enough && canLead) return undefined
  const words = full.map(([id, why]) => `${id} ${why}`).join(', ')
  return `the servers of group ${s.group} have no room: ${words}. Deletes are accepted; other writes resume when there is free space`
}

function isRoomy(detector: Detector, id: NodeId): boolean {
  return roomAt(detector, id) >= ROOMY_FACTOR
}

/** As a multiple of the watermark. */
function roomAt(detector: Detector, id: NodeId): number {
  const report = detector.report(id)
  return report === undefined ? 0 : roomOf(report)
}

function byRoom(detector: Detector): (a: NodeId, b: NodeId) => number {
  return (a, b) => roomAt(detector, b) - roomAt(detector, a)
}
