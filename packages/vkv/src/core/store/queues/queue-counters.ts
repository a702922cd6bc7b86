// Counts what happens in each queue, for the metrics. The counts are not replicated, and begin at zero in each process.
import type { Millis, QueueCounts } from '@coppice/protocol'
import { readOrdered } from '../../table/expiry-index.ts'
import { byteName } from '../../wire/byte-name.ts'
import type { JobRecord } from './queue-rows.ts'

/** The counts of the queues that were first used longest ago are dropped beyond this number. */
const MAX_QUEUES = 10_000

export type Counts = { -readonly [Name in keyof QueueCounts]: QueueCounts[Name] }

export function countStart(counts: Counts, { place }: JobRecord, now: Millis): void {
  counts.started++
  counts.waitedMs += now - readOrdered(place, 0)
}

export class QueueCounters {
  readonly #byQueue = new Map<string, Counts>()

  of(queue: Uint8Array): Counts {
    const all = this.#byQueue
    const name = byteName(queue)
    let counts = all.get(name)
    if (counts !== undefined) return counts
    if (all.size === MAX_QUEUES) all.delete(all.keys().next().value!)
    all.set(name, (counts = { started: 0, waitedMs: 0, completed: 0, failed: 0 }))
    return counts
  }
}
