// A marker is a position in a session's sequence of requests. For each marker, the session records the index of the
// first log entry that was created by a request after that position. A watch that starts "now" takes a marker, and must
// not start after the recorded index.
import { REPLY_SKIPPED, readU32 } from '@coppice/protocol'
import type { Index, RepliesMessage, RequestId } from '@coppice/protocol'
import type { RequestWindow } from './window.ts'

export class Marker {
  readonly #window: RequestWindow
  /** The first request id after this marker. */
  first: RequestId
  /**
   * The lowest request id after this marker that is known to have created a log entry. `index` is the index of that
   * entry.
   */
  executed: RequestId = Infinity
  index: Index = Infinity
  users = 1

  constructor(window: RequestWindow) {
    this.#window = window
    this.first = window.nextId
  }

  /** Whether a request that was sent after this marker may have created an entry before `index`. */
  get open(): boolean {
    const { firstIncomplete, nextId } = this.#window
    return Math.max(firstIncomplete, this.first) < Math.min(this.executed, nextId)
  }
}

/** The markers that are in use. Usually there are none. */
export class Markers {
  readonly #window: RequestWindow
  readonly #all = new Set<Marker>()
  #newest: Marker | undefined = undefined

  constructor(window: RequestWindow) {
    this.#window = window
  }

  get any(): boolean {
    return this.#all.size > 0
  }

  /** Returns a marker at the current position. The caller must `release` it. */
  take(): Marker {
    const newest = this.#newest
    if (newest?.first === this.#window.nextId) {
      newest.users++
      return newest
    }
    const marker = new Marker(this.#window)
    this.#all.add(marker)
    this.#newest = marker
    return marker
  }

  release(marker: Marker): void {
    if (--marker.users > 0) return
    this.#all.delete(marker)
    if (this.#newest === marker) this.#newest = undefined
  }

  onReplies({ firstRequestId, count, minIndex, replies }: RepliesMessage): void {
    let at = replies.start
    for (let id = firstRequestId; id < firstRequestId + count; id++) {
      const status = replies.buffer[at]!
      at += 5 + readU32(replies.buffer, at + 1)
      // Skipped requests changed nothing, and many of them may share one entry.
      if (status === REPLY_SKIPPED) continue
      // The executed requests of one message have consecutive log indexes, and the last of these indexes is `minIndex -
      // 1`.
      const index = minIndex - (firstRequestId + count - id)
      for (const marker of this.#all) {
        if (id < marker.first || id >= marker.executed) continue
        marker.executed = id
        marker.index = Math.min(marker.index, index)
      }
    }
  }

  /** Called when the session is replaced and its ids restart at 1. */
  renew(): void {
    for (const marker of this.#all) {
      marker.first = 1
      marker.executed = Infinity
    }
    this.#newest = undefined
  }
}
