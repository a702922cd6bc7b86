// How much a server delays a write, or would as a member (PROTOCOL 2.8, S4). A wait between two servers may be the fault
// of either, so it counts against the one for which no member has a shorter wait. These functions are pure.
import { timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, SlowServer } from '@coppice/protocol'
import { completed } from '../compat/timing.js'
import { MARGIN, SLOWER_FACTOR } from '../tuning.js'
import type { Evidence } from './evidence.js'

/** A server's typical delays by resource, where they are measured. That of its `link` includes the other two. */
interface Delay extends Readonly<Record<SlowServer['cause'], Millis | undefined>> {
  /** The longest of the three. */
  readonly ms: Millis
  /** The resources that the server's own work occupies. */
  readonly load: readonly SlowServer['cause'][]
}

export function delayOf(e: Evidence, id: NodeId): Delay {
  const { diskMs, timing } = e.freshReport(e.judge.now, id) ?? {}
  const { stallMs: cpu, syncMs, load = [] } = timing === undefined ? {} : completed(timing)
  // S7: user code delays the core's log, but not what the host measures by itself.
  const disk = e.waitsForMachine(id) || syncMs === undefined ? diskMs : Math.max(diskMs ?? 0, syncMs)
  const link = tripTo(e, id)
  return { cpu, disk, link, ms: Math.max(cpu ?? 0, disk ?? 0, link ?? 0), load }
}

/** The primary's waits for each of its backups. */
export function commitWaits(e: Evidence): { ms: Millis; highMs: Millis }[] {
  const [primary, ...backups] = e.judge.chosen.members
  return backups.flatMap((backup) => waitOf(e, primary!, backup) ?? [])
}

/** The backups, with those last for which the primary waits clearly longer. */
export function backupsByWait(e: Evidence): NodeId[] {
  const [primary, ...backups] = e.judge.chosen.members
  const rankOf = (id: NodeId): number =>
    Math.round((waitOf(e, primary!, id)?.ms ?? 0) / timeoutsOf(e.judge.chosen).slowMs)
  return backups.sort((a, b) => rankOf(a) - rankOf(b))
}

/** The delay that nearly all messages between `id` and the farthest member have. Lost packets do not raise it. */
export function distanceOf(e: Evidence, id: NodeId): Millis {
  const waits = e.judge.chosen.members.flatMap((other) => [waitOf(e, other, id), waitOf(e, id, other)])
  return Math.max(...waits.map((wait) => wait?.lowMs ?? 0))
}

function tripTo(e: Evidence, id: NodeId): Millis | undefined {
  const { members } = e.judge.chosen
  const trips = members.flatMap((other) => {
    // A member whose own work holds back its answers keeps everybody waiting.
    const isLoaded = e.report(other)?.timing?.load?.includes('link') === true && members.includes(id)
    const waits = [waitOf(e, other, id), isLoaded ? undefined : waitOf(e, id, other)].flatMap((w) => w?.ms ?? [])
    return waits.length === 0 ? [] : [Math.max(...waits)]
  })
  const felt = members.includes(id) ? waitOf(e, members[0]!, id) : undefined
  if (felt !== undefined) {
    const waits = commitWaits(e)
    // The wait of commits decides, once a backup that is reliably faster has cleared the primary.
    if (waits.some(({ highMs }) => felt.ms >= MARGIN * highMs)) return felt.ms
    // A backup that has just joined has no waits yet, so the primary alone cannot tell whose fault a long one is.
    if (trips.length === 1 && waits.length === 1 && members.length > 2 && felt.ms >= timeoutsOf(e.judge.chosen).slowMs)
      return undefined
    trips.push(...waits.map(({ ms }) => ms))
  }
  return trips.length === 0 ? undefined : Math.min(...trips)
}

/** How long `witness` waits for `id`. The typical wait is without the part that user code may explain (S7). */
function waitOf(e: Evidence, witness: NodeId, id: NodeId): { ms: Millis; lowMs: Millis; highMs: Millis } | undefined {
  const trip = e.freshReport(e.judge.now, witness)?.timing?.roundTrips?.find((each) => each.id === id)
  if (trip === undefined) return undefined
  // A write passes through each core several times.
  const ms = Math.max(0, trip.ms - SLOWER_FACTOR * Math.max(e.machineMs(witness), e.machineMs(id)))
  return { ms, lowMs: trip.lowMs ?? trip.ms, highMs: trip.highMs ?? trip.ms }
}
