// Collects the changes of watches that catch up together. A block of the journal has only a few for each of them, and a
// message costs more than its bytes. Flow control counts the changes as sent, which bounds their memory.
import { WATCH_BATCH_BYTES, type Index, type Millis, type Ops } from '@coppice/protocol'
import { WATCHES } from '../../tuning.ts'
import { joinChanges } from './join-changes.ts'
import type { Watch } from './watch.ts'

type Send = (watch: Watch, changes: Ops, next: Index) => void

export class CatchUpBatches {
  readonly #send: Send
  readonly #byWatch = new Map<Watch, { readonly parts: Ops[]; bytes: number; next: Index }>()
  #firstAt: Millis = 0

  constructor(send: Send) {
    this.#send = send
  }

  get dueAt(): Millis {
    return this.#byWatch.size === 0 ? Infinity : this.#firstAt + WATCHES.maxCollectMs
  }

  add(now: Millis, watch: Watch, changes: Ops, next: Index): void {
    const bytes = changes.end - changes.start
    if (bytes + (this.#byWatch.get(watch)?.bytes ?? 0) > WATCH_BATCH_BYTES) this.release(watch)
    if (2 * bytes > WATCH_BATCH_BYTES && !this.#byWatch.has(watch)) return this.#send(watch, changes, next)
    if (this.#byWatch.size === 0) this.#firstAt = now
    const batch = this.#byWatch.get(watch) ?? { parts: [], bytes: 0, next }
    batch.parts.push(changes)
    batch.bytes += bytes
    batch.next = next
    this.#byWatch.set(watch, batch)
  }

  /** Must be called before any other message to the watch. */
  release(watch: Watch): void {
    const batch = this.#byWatch.get(watch)
    if (batch === undefined) return
    this.#byWatch.delete(watch)
    this.#send(watch, batch.parts.length === 1 ? batch.parts[0]! : joinChanges(batch.parts), batch.next)
  }

  discard(watch: Watch): void {
    this.#byWatch.delete(watch)
  }

  tick(now: Millis): void {
    if (now >= this.dueAt) for (const watch of this.#byWatch.keys()) this.release(watch)
  }
}
