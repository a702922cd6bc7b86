// Tracks the last message from each server process, from any of its groups, because quiescent groups send nothing.
import { firstStoreOf, type Millis, type StoreId } from '@coppice/protocol'

/** The maximum number of processes that are tracked. A cluster has fewer, but unregistered servers can report too. */
const MAX_PROCESSES = 4_096
/**
 * The length of two report intervals of a quiescent group, in ms. After this long without a report, the group's replica
 * may have failed even though its process is alive.
 */
const MAX_REST_MS = 600_000

/** The liveness of a process, which counts as the liveness of a quiescent member that the process hosts. */
export interface Voucher {
  readonly process: StoreId
  /**
   * The time of the member's own last message. The process's liveness counts for the member only for a limited time
   * after this.
   */
  readonly reportedAt: Millis
  /** The longest time for which the process may be silent. */
  readonly failMs: Millis
}

export class Processes {
  readonly #heardAtByFirstStore = new Map<StoreId, Millis>()

  onHeard(now: Millis, storeId: StoreId): void {
    const first = firstStoreOf(storeId)
    const heardAt = this.#heardAtByFirstStore
    if (!heardAt.has(first) && heardAt.size >= MAX_PROCESSES) heardAt.clear()
    heardAt.set(first, now)
  }

  /**
   * The time of the process's last message, if that still proves the liveness of a group that reported at `reportedAt`.
   */
  vouchedAt(storeId: StoreId, reportedAt: Millis): Millis {
    const heardAt = this.#heardAtByFirstStore.get(firstStoreOf(storeId)) ?? -Infinity
    return heardAt - reportedAt > MAX_REST_MS ? -Infinity : heardAt
  }
}
