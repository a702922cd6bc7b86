// The lag rule (PROTOCOL 2.8, S4, S7): a replica lags if it answers much later than the `minReplicas` fastest other members,
// which could commit without it. Slowness that those members share cancels out. These functions are pure.
import { timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, SlowServer } from '@coppice/protocol'
import { ALLOWANCE_FACTOR, LAG_FACTOR, MARGIN } from '../tuning.ts'
import type { Evidence } from './evidence.ts'
import { minReplicas } from './verdict.ts'

/** The measurements of a wait (see `Recent.typical`). */
type Measure = 'lowMs' | 'ms' | 'highMs'
type Source = Pick<Evidence, 'freshReport' | 'machineMs'> & { judge: Pick<Evidence['judge'], 'now' | 'chosen'> }

export function lags(e: Source, id: NodeId, measure: Measure = 'ms'): boolean {
  const { members } = e.judge.chosen
  const { slowMs } = timeoutsOf(e.judge.chosen)
  const { cpu, load, ms: hostMs } = hostOf(e, id)
  // A replacement would inherit the replica's own work and the user code (S7).
  const workMs = Math.max(load.includes('cpu') ? cpu : 0, e.machineMs(id), e.machineMs(members[0]!))
  const ms = delayOf(e, id, measure) - ALLOWANCE_FACTOR * workMs
  if (slowMs === 0 || ms < slowMs) return false
  const distanceMs = hostMs < slowMs ? distanceOf(e, id) : 0
  const expectedMs = load.includes('disk') ? slowMs : Math.min(slowMs, distanceMs)
  return ms >= Math.max(ALLOWANCE_FACTOR * expectedMs, LAG_FACTOR * quorumMs(e, id))
}

/** S7: whether the replica's own traffic fills its link, while its host is about as fast as the quorum. */
export function fillsLink(e: Source, id: NodeId): boolean {
  const { ms, load } = hostOf(e, id)
  return load.includes('link') && ms < Math.max(timeoutsOf(e.judge.chosen).slowMs, quorumMs(e, id) * LAG_FACTOR)
}

/** How long a write waits for the replica, or would if it were a member. */
export function delayOf(e: Source, id: NodeId, measure: Measure = 'ms'): Millis {
  return Math.max(hostOf(e, id).ms, answerMs(e, id, measure) ?? 0)
}

/** How long the primary waits for the replica. The primary's own delay is part of every such wait, even the shortest. */
export function answerMs(e: Source, id: NodeId, measure: Measure = 'ms', members = e.judge.chosen.members) {
  return shortestWait(e, members.slice(0, 1), id === members[0] ? members.slice(1) : [id], measure)
}

/** The backups, fastest first. A slow primary's waits hide their differences, so their probes of each other decide. */
export function backupsBySpeed(e: Source): NodeId[] {
  const backups = e.judge.chosen.members.slice(1)
  const msOf = (id: NodeId): Millis =>
    Math.max(hostOf(e, id).ms, shortestWait(e, backups, [id], 'highMs') ?? delayOf(e, id))
  return backups.toSorted((a, b) => msOf(a) - msOf(b))
}

/** The replica's own measurements, which it also takes while there are no writes. */
export function hostOf(e: Source, id: NodeId) {
  const { diskMs, timing } = e.freshReport(e.judge.now, id) ?? {}
  const { stallMs: cpu = 0, syncMs = 0, load = [] } = timing ?? {}
  const disk = Math.max(diskMs ?? 0, syncMs)
  return { cpu, disk, load, ms: Math.max(cpu, disk), isKnown: diskMs !== undefined || syncMs > 0 }
}

/** Describes a lagging replica for operators. No decision depends on the cause. */
export function describeLag(e: Source, id: NodeId): SlowServer {
  const [{ cpu, disk }, ms, usualMs] = [hostOf(e, id), delayOf(e, id), quorumMs(e, id)]
  const rest = `the others ${usualMs.toFixed(usualMs < 10 ? 1 : 0)} ms at the most`
  // A process that stalls also sees its disk late.
  if (MARGIN * disk >= ms && disk > MARGIN * cpu)
    return { id, cause: 'disk', why: `needs ${Math.round(disk)} ms for a write to its disk, ${rest}` }
  if (ALLOWANCE_FACTOR * cpu >= ms && cpu > MARGIN * usualMs)
    return { id, cause: 'cpu', why: `stalls or waits for a processor for up to ${Math.round(cpu)} ms at a time` }
  return { id, cause: 'link', why: `has a slow link, or loses packets: it answers in ${Math.round(ms)} ms, ${rest}` }
}

/** The shortest round trip to the replica's zone. Distance delays even the fastest answers, which lost packets do not. */
function distanceOf(e: Source, id: NodeId): Millis {
  const { servers, members } = e.judge.chosen
  const zoneOf = (server: NodeId): string | undefined => servers.find((entry) => entry.id === server)?.zone
  const neighbors = members.filter((other) => other !== id && zoneOf(other) === zoneOf(id))
  if (zoneOf(id) === undefined || (neighbors.length > 0 && zoneOf(members[0]!) === zoneOf(id))) return 0
  return Math.min(delayOf(e, id, 'lowMs'), ...neighbors.map((other) => answerMs(e, other, 'lowMs') ?? Infinity))
}

/** The time within which `minReplicas` other members reliably answer, or Infinity if too few are measured. */
function quorumMs(e: Source, id: NodeId): Millis {
  const { members } = e.judge.chosen
  const others = members.filter((other) => other !== id)
  const isOwnFault = MARGIN * hostOf(e, id).ms >= delayOf(e, id)
  const delays = others.map((other) => {
    const { ms, isKnown } = hostOf(e, other)
    // A slow primary delays all its waits, so the backups measure each other.
    const waitMs = id === members[0] ? shortestWait(e, others, [other], 'highMs') : answerMs(e, other, 'highMs', others)
    return Math.max(ms, waitMs ?? (isOwnFault && isKnown ? 0 : Infinity))
  })
  return delays.sort((a, b) => a - b)[Math.min(minReplicas(e.judge.chosen), others.length) - 1] ?? Infinity
}

function shortestWait(e: Source, from: readonly NodeId[], to: readonly NodeId[], measure: Measure): Millis | undefined {
  const trips = from.flatMap((id) => e.freshReport(e.judge.now, id)?.timing?.roundTrips ?? [])
  const waits = trips.flatMap((trip) => (to.includes(trip.id) ? (trip[measure] ?? trip.ms) : []))
  return waits.length < to.length || to.length === 0 ? undefined : Math.min(...waits)
}
