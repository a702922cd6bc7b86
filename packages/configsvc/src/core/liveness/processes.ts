// When each server's process was heard last, whichever of its groups spoke: those that rest say nothing.
import { firstStoreOf, type Millis, type StoreId } from '@coppice/protocol'

/** Processes that are remembered; a cluster has fewer, but anybody may report. */
const MAX_PROCESSES = 4_096
/** Two reports of a group that rests: without them it may not run any more where another one does, ms. */
const MAX_REST_MS = 600_000

/** Why a member of a group at rest may say nothing: its process speaks. */
export interface Voucher {
  readonly process: StoreId
  /** When the member itself was heard last: its process speaks for it for a time. */
  readonly reportedAt: Millis
  /** So long its process may be silent. */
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

  /** When the process was heard last, if that says that a group is there which reported at `reportedAt`. */
  vouchedAt(storeId: StoreId, reportedAt: Millis): Millis {
    const heardAt = this.#heardAtByFirstStore.get(firstStoreOf(storeId)) ?? -Infinity
    return heardAt - reportedAt > MAX_REST_MS ? -Infinity : heardAt
  }
}
