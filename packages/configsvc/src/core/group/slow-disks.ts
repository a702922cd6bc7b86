// Finds the one member whose disk slows all writes down: every write waits for the disks of all
// members. It is clearly slower than each other member for a while without a break; when all are
// slow, the load is the reason, and nobody is blamed. Volatile, like all that a leader watches.
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { SLOW_DISK_AFTER_MS, SLOW_DISK_FACTOR, SLOW_DISK_MS } from '../bounds.js'
import type { Detector } from '../liveness/detector.js'

export interface SlowDisk {
  readonly id: NodeId
  /** Plain words, for operators and the history of epochs. */
  readonly why: string
}

export class SlowDisks {
  #suspect: { readonly id: NodeId; readonly since: Millis } | undefined

  /** Answers the member that has been clearly the slow one for long enough. */
  look(now: Millis, s: ConfigState, detector: Detector): SlowDisk | undefined {
    const found = slowest(now, s, detector)
    if (found?.id !== this.#suspect?.id) this.#suspect = found === undefined ? undefined : { id: found.id, since: now }
    return this.#suspect !== undefined && now - this.#suspect.since >= SLOW_DISK_AFTER_MS ? found : undefined
  }
}

/** Whether a server's disk is clearly better than that of `slow`. */
export function isClearlyFaster(detector: Detector, id: NodeId, slow: NodeId): boolean {
  const own = detector.report(id)?.diskMs
  const other = detector.report(slow)?.diskMs
  return own !== undefined && other !== undefined && own * SLOW_DISK_FACTOR <= other
}

function slowest(now: Millis, { members }: ConfigState, detector: Detector): SlowDisk | undefined {
  const took = members.map((id) => ({ id, ms: detector.freshReport(now, id)?.diskMs ?? Infinity }))
  const [first, second] = took.sort((a, b) => b.ms - a.ms)
  // Who says nothing is of the first release, or has no disk: then nobody can be compared.
  if (first === undefined || second === undefined || first.ms === Infinity) return undefined
  if (first.ms < SLOW_DISK_MS || first.ms < SLOW_DISK_FACTOR * second.ms) return undefined
  const [slow, next] = [first.ms, second.ms].map((ms) => (ms < 10 ? ms.toFixed(1) : ms.toFixed(0)))
  return { id: first.id, why: `needs ${slow} ms for a write to its disk, the others ${next} ms at the most` }
}
