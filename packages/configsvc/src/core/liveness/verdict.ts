// The one verdict on the health of a group's servers (PROTOCOL 2.8): healthy, slow or dead, with the cause. It is a pure
// function of the evidence. The planner decides what follows from it.
import { timeoutsOf } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId, SlowServer } from '@coppice/protocol'
import { MARGIN, MAX_EXCUSED_MS, SLOWER_FACTOR } from '../tuning.js'
import { delayOf, distanceOf } from './delays.js'
import type { Evidence } from './evidence.js'
import { deadlineOf, timeoutOf } from './timeouts.js'

interface Dead {
  readonly kind: 'dead'
  /** A server that is `stuck` responds, but its disk or its acknowledgements make no progress. */
  readonly cause: 'ended' | 'silent' | 'lostData' | 'stuck'
  readonly why: string
  /** The time since which the server has held up commits. */
  readonly since: Millis
}
interface Slow extends Omit<SlowServer, 'id'> {
  readonly kind: 'slow'
  /** The server's own writes or copies occupy its link. That excuses a member for a while. */
  readonly isSaturated: boolean
}
type Verdict = { readonly kind: 'healthy' } | Slow | Dead

export function verdictOf(e: Evidence, id: NodeId): Verdict {
  return deathOf(e, id) ?? slow(e, id) ?? { kind: 'healthy' }
}

/** The first part of the verdict, which is cheap enough to be asked after every message. */
export function deathOf(e: Evidence, id: NodeId): Dead | undefined {
  return absent(e, id) ?? stuck(e, id)
}

/** The minimum number of members after an automatic change. */
export function minReplicas(s: ConfigState): number {
  return s.params.minReplicas ?? Math.floor(s.wanted / 2) + 1
}

function absent(e: Evidence, id: NodeId): Dead | undefined {
  const { now, chosen } = e.judge
  const [since, deadline] = [e.silentSince(id), deadlineOf(e, id)]
  if (now >= e.goneAt(id)) return { kind: 'dead', cause: 'ended', why: 'has ended', since }
  if (now >= deadline)
    return { kind: 'dead', cause: 'silent', why: `is silent for ${Math.round(deadline - since)} ms`, since }
  const hasLost = chosen.members.includes(id) && e.lostData(now, id)
  return hasLost ? { kind: 'dead', cause: 'lostData', why: 'has lost data', since: now } : undefined
}

/** Finds a member's report of a stuck fsync or of missing acknowledgements for which `id` is to blame. */
function stuck(e: Evidence, id: NodeId): Dead | undefined {
  const { now, chosen } = e.judge
  for (const reporter of chosen.members) {
    const { trouble, epoch } = e.freshReport(now, reporter) ?? {}
    if (trouble === undefined || epoch !== chosen.epoch) continue
    const { kind, sinceMs, waitingFor } = trouble
    const present = chosen.members.filter((member) => absent(e, member) === undefined)
    if (!present.includes(reporter) || sinceMs < timeoutOf(e, waitingFor[0] ?? reporter)) continue
    const owing = waitingFor.filter(
      (other) => present.includes(other) && (kind === 'fsync' || !isExcused(e, other, sinceMs)),
    )
    // A member that waits for too many others is probably the one that is cut off.
    const isCutOff =
      present.length - owing.length < minReplicas(chosen) && !owing.includes(reporter) && owing.length > 1
    if (isCutOff ? id !== reporter : !owing.includes(id)) continue
    const fault = kind === 'fsync' ? 'has a stuck fsync' : 'withholds acknowledgements'
    const why = `${isCutOff ? `waits for ${owing.join(', ')}` : fault} for ${Math.round(sinceMs)} ms`
    return { kind: 'dead', cause: 'stuck', why, since: now - sinceMs }
  }
  return undefined
}

/**
 * Whether the member's link is not why it withholds acknowledgements: it has promised a later epoch, it waits for user
 * code (S7), or it reports a stuck disk, for which it is judged by that report.
 */
function isExcused(e: Evidence, id: NodeId, sinceMs: Millis): boolean {
  const { epoch = 0, sealedFor = 0, trouble } = e.report(id) ?? {}
  if (trouble?.kind === 'fsync') return true
  return Math.max(epoch, sealedFor) > e.judge.chosen.epoch || (e.waitsForMachine(id) && sinceMs < MAX_EXCUSED_MS)
}

/** S4: compares the server with the fastest `minReplicas` other members, which could go on without it. */
function slow(e: Evidence, id: NodeId): Slow | undefined {
  const { chosen } = e.judge
  const { slowMs } = timeoutsOf(chosen)
  const { ms, cpu = 0, disk = 0, load } = delayOf(e, id)
  if (slowMs === 0 || ms < slowMs) return undefined
  // A write passes through a process several times, and a process that stalls also sees its disk late.
  const cause = MARGIN * disk >= ms && disk > MARGIN * cpu ? 'disk' : SLOWER_FACTOR * cpu >= ms ? 'cpu' : 'link'
  // Load excuses only the resource that it occupies. A snapshot, like an intended distance, explains a limited delay.
  const isSaturated = cause === 'link' && load.includes(cause)
  if (cause === 'cpu' && load.includes(cause)) return undefined
  const isFar = isAloneInZone(chosen, id) && ms < SLOWER_FACTOR * distanceOf(e, id)
  const isExpected = cause === 'link' ? isFar : cause === 'disk' && load.includes('disk')
  if (isExpected && ms < SLOWER_FACTOR * slowMs) return undefined
  const others = chosen.members.filter((other) => other !== id).map((other) => delayOf(e, other))
  // An idle group measures nothing, and a slow standby is no better for that.
  const measured = others.filter((other) => other[cause] !== undefined || !chosen.members.includes(id))
  const usualMs = measured.map((other) => other.ms).sort((a, b) => a - b)[
    Math.min(minReplicas(chosen), others.length) - 1
  ]
  if (usualMs === undefined || ms < SLOWER_FACTOR * usualMs) return undefined
  const rest = `the others ${usualMs.toFixed(usualMs < 10 ? 1 : 0)} ms at the most`
  const why = {
    disk: `needs ${Math.round(disk)} ms for a write to its disk, ${rest}`,
    link: `has a slow link, or loses packets: it answers in ${Math.round(ms)} ms, ${rest}`,
    cpu: `stalls or waits for a processor for up to ${Math.round(cpu)} ms at a time`,
  }[cause]
  return { kind: 'slow', cause, why, isSaturated }
}

function isAloneInZone({ servers, members }: ConfigState, id: NodeId): boolean {
  const zoneOf = (server: NodeId): string | undefined => servers.find((entry) => entry.id === server)?.zone
  return zoneOf(id) !== undefined && members.every((other) => other === id || zoneOf(other) !== zoneOf(id))
}
