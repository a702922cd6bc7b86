// Members that were stopped in order. Nobody takes their place for a while, because they usually
// come back soon and need only what they missed.
import type { Millis, NodeId } from '@coppice/protocol'
import { RETURN_MS } from '../bounds.js'

export class ExpectedBack {
  readonly #untilById = new Map<NodeId, Millis>()

  add(now: Millis, id: NodeId): void {
    this.#untilById.set(id, now + RETURN_MS)
  }

  /** Who is waited for, and until when. */
  expected(now: Millis): ReadonlyMap<NodeId, Millis> {
    for (const [id, until] of this.#untilById) if (now >= until) this.#untilById.delete(id)
    return this.#untilById
  }
}
