// Tracks when each server process last sent a message for any of its groups. A quiescent group sends nothing, so its
// replicas count as alive while their processes are alive.
import { firstStoreOf, type Millis, type StoreId } from '@coppice/protocol'
import { MAX_PROCESSES, MAX_REST_MS } from '../tuning.ts'

/** A process whose heartbeats prove that a quiescent member in that process is alive. */
export interface Voucher {
  readonly process: StoreId
  /**
   * The time of the member's own last message. The process's heartbeats prove the member's liveness only for
   * MAX_REST_MS after this time.
   */
  readonly reportedAt: Millis
  /** The longest time for which the process may be silent. */
  readonly failMs: Millis
}

export class Processes {
  readonly #lastContactByFirstStore = new Map<StoreId, Millis>()

  onContact(now: Millis, storeId: StoreId): void {
    const first = firstStoreOf(storeId)
    const lastContactAt = this.#lastContactByFirstStore
    if (!lastContactAt.has(first) && lastContactAt.size >= MAX_PROCESSES) lastContactAt.clear()
    lastContactAt.set(first, now)
  }

  /**
   * Returns the time of the process's last message, as proof of liveness for a quiescent replica whose last report
   * arrived at `reportedAt`. Returns -Infinity if that report is too old.
   */
  vouchedAt(storeId: StoreId, reportedAt: Millis): Millis {
    const lastContactAt = this.#lastContactByFirstStore.get(firstStoreOf(storeId)) ?? -Infinity
    return lastContactAt - reportedAt > MAX_REST_MS ? -Infinity : lastContactAt
  }
}
