// Keeps a server from being made a member automatically for a while, after the server was replaced because of a fault
// or failed to join. The period doubles each time. Without this backoff, a partly broken server would be added and
// removed indefinitely.
import { backoffMs } from '@coppice/protocol'
import type { Millis, NodeId } from '@coppice/protocol'
import { DISTRUST_MAX_MS, DISTRUST_MIN_MS } from '../bounds.js'

export class RejoinBackoff {
  readonly #byId = new Map<NodeId, { until: Millis; times: number }>()

  add(now: Millis, id: NodeId): void {
    const before = this.#byId.get(id)
    // The backoff resets once the server has had no fault for DISTRUST_MAX_MS after its last backoff ended.
    const times = before === undefined || now - before.until >= DISTRUST_MAX_MS ? 1 : before.times + 1
    const forMs = backoffMs(times - 1, DISTRUST_MIN_MS, DISTRUST_MAX_MS)
    this.#byId.set(id, { until: now + forMs, times })
  }

  /** The time from which `id` may be used again, or -Infinity if it is not excluded. */
  until(id: NodeId): Millis {
    return this.#byId.get(id)?.until ?? -Infinity
  }
}
