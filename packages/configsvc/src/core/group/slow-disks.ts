// Finds the member whose disk slows down all writes, since every write waits for all members. That member must be
// clearly slower than every other member for a continuous period. If all members are slow, the cause is load and no
// member is blamed. Like all of the leader's observations, this state is not stored.
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { SLOW_DISK_AFTER_MS, SLOW_DISK_FACTOR, SLOW_DISK_MS } from '../bounds.js'
import type { Detector } from '../liveness/detector.js'

export interface SlowDisk {
  readonly id: NodeId
  /** A message for operators and for the history of epochs. */
  readonly why: string
}

export class SlowDisks {
  #suspect: { readonly id: NodeId; readonly since: Millis } | undefined

  /** Returns the member that has been clearly the slowest for long enough. */
  look(now: Millis, s: ConfigState, detector: Detector): SlowDisk | undefined {
    const found = slowest(now, s, detector)
    if (found?.id !== this.#suspect?.id) this.#suspect = found === undefined ? undefined : { id: found.id, since: now }
    return this.#suspect !== undefined && now - this.#suspect.since >= SLOW_DISK_AFTER_MS ? found : undefined
  }
}

/** Whether the disk of server `id` is clearly faster than the disk of server `slow`. */
export function isClearlyFaster(detector: Detector, id: NodeId, slow: NodeId): boolean {
  const own = detector.report(id)?.diskMs
  const other = detector.report(slow)?.diskMs
  return own !== undefined && other !== undefined && own * SLOW_DISK_FACTOR <= other
}

function slowest(now: Millis, { members }: ConfigState, detector: Detector): SlowDisk | undefined {
  const took = members.map((id) => ({ id, ms: detector.freshReport(now, id)?.diskMs ?? Infinity }))
  const [first, second] = took.sort((a, b) => b.ms - a.ms)
  // A member that reports no disk time runs 0.1.0 or has no disk, so no comparison is possible.
  if (first === undefined || second === undefined || first.ms === Infinity) return undefined
  if (first.ms < SLOW_DISK_MS || first.ms < SLOW_DISK_FACTOR * second.ms) return undefined
  const [slow, next] = [first.ms, second.ms].map((ms) => (ms < 10 ? ms.toFixed(1) : ms.toFixed(0)))
  return { id: first.id, why: `needs ${slow} ms for a write to its disk, the others ${next} ms at the most` }
}
