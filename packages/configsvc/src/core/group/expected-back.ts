// Tracks members that shut down cleanly. These members are not replaced for a while, because they usually return soon
// and need only the entries that they missed.
import type { Millis, NodeId } from '@coppice/protocol'
import { RETURN_MS } from '../tuning.ts'

export class ExpectedBack {
  readonly #untilById = new Map<NodeId, Millis>()

  add(now: Millis, id: NodeId): void {
    this.#untilById.set(id, now + RETURN_MS)
  }

  /** The members that are expected back, with their deadlines. */
  expected(now: Millis): ReadonlyMap<NodeId, Millis> {
    for (const [id, until] of this.#untilById) if (now >= until) this.#untilById.delete(id)
    return this.#untilById
  }
}
