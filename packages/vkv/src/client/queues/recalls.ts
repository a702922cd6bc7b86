// Tells the workers of a connection which reserved jobs its own calls have made obsolete (PROTOCOL 9, rule Q13). The reply to
// a cancellation or a replacement can arrive before the watch's change, and a new limit causes no change at all.
import { sameBytes } from '@coppice/protocol'
import { perClerk } from '../calls/per-clerk.ts'

/** Without an id, the recall concerns all jobs of the queue. */
type OnRecall = (id: Uint8Array | undefined) => void

export const recallsOf = perClerk(() => new Recalls())

class Recalls {
  readonly #workers = new Set<{ readonly queue: Uint8Array; readonly onRecall: OnRecall }>()

  /** Returns the function that ends the subscription. */
  subscribe(queue: Uint8Array, onRecall: OnRecall): () => void {
    const worker = { queue, onRecall }
    this.#workers.add(worker)
    return () => void this.#workers.delete(worker)
  }

  /** Must be called after the store has answered, and before the caller gets that answer. */
  recall(queue: Uint8Array, id?: Uint8Array): void {
    for (const worker of this.#workers) if (sameBytes(worker.queue, queue)) worker.onRecall(id)
  }
}
