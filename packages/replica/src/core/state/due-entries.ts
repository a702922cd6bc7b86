// Entries that are in the log but have not been applied yet. The disk and the other members need only an entry's bytes,
// so the replica can defer applying an entry until its batch has been sent. Pending entries are applied immediately if
// anything reads the state, so the delay is not observable.
import { RECORD_HEADER_BYTES, RUN_TOKENS } from '@coppice/protocol'
import type { ClerkId, RecordHeader } from '@coppice/protocol'
import type { Applier } from './apply.js'

type Apply = (applier: Applier) => void

export class DueEntries {
  readonly #applier: Applier
  #list: Apply[] = []
  /**
   * The clerks whose requests are waiting to be applied. One event loop turn can bring requests from thousands of
   * clerks.
   */
  readonly #clerks = new Set<ClerkId>()
  /** The number of pending records, which may contain entries of any clerk. */
  #records = 0

  constructor(applier: Applier) {
    this.#applier = applier
  }

  get any(): boolean {
    return this.#list.length > 0
  }

  /** Queues consecutive requests of this clerk, to be applied after all pending entries. */
  run(clerkId: ClerkId, apply: Apply): void {
    this.#list.push(apply)
    this.#clerks.add(clerkId)
  }

  /** Queues a whole record whose header has been validated. */
  record(header: RecordHeader, bytes: Uint8Array): void {
    this.#list.push((applier) => applier.record(header, bytes))
    this.#records++
    // PROTOCOL 10: a replica must enforce a token change before it acknowledges it.
    if (bytes[RECORD_HEADER_BYTES] === RUN_TOKENS) this.settle()
  }

  /** Applies all pending entries in log order. */
  settle(): void {
    if (this.#list.length === 0) return
    const list = this.#list
    this.#list = []
    this.#clerks.clear()
    this.#records = 0
    for (const apply of list) apply(this.#applier)
  }

  /**
   * Applies all pending entries if they include requests that this primary has admitted, because the replies to those
   * requests exist only once they are applied.
   */
  settleRuns(): void {
    if (this.#clerks.size > 0) this.settle()
  }

  /** Applies all pending entries if any of them may belong to this clerk. */
  settleFor(clerkId: ClerkId): void {
    if (this.#records > 0 || this.#clerks.has(clerkId)) this.settle()
  }
}
