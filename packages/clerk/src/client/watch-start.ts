// Determines the first index of a watch that starts "now". The replica starts the watch at the end of its log. But the
// client may have written something between its `watch` call and that moment, and the user expects the watch to deliver
// that write. Delivery therefore waits until the index of the client's first write after the `watch` call is known. The
// watch starts at that index or at the replica's start index, whichever is lower.
import type { Change, Index } from '@coppice/protocol'
import type { Marker } from './writes/markers.ts'

/** One message to a watcher. */
export interface WatchBatch {
  readonly changes: readonly Change[]
  readonly next: Index
  /** The bytes of the flow control window that the message used. */
  readonly bytes: number
}

export class WatchStart {
  /** For each client session, its position in its sequence of requests at the time when the watch was opened. */
  readonly markers: readonly Marker[]
  /** The messages received from the replica so far. */
  batches: WatchBatch[] = []

  constructor(markers: readonly Marker[]) {
    this.markers = markers
  }

  /**
   * The index of this client's first write since the watch was opened: Infinity if there is none, undefined while it is
   * not known.
   */
  get own(): Index | undefined {
    let own = Infinity
    for (const { open, index } of this.markers) {
      if (open) return undefined
      own = Math.min(own, index)
    }
    return own
  }

  /**
   * An upper bound on the index at which the replica started the watch. It is undefined until the replica's first
   * message arrives.
   */
  get latest(): Index | undefined {
    const first = this.batches[0]
    return first === undefined ? undefined : (first.changes[0]?.index ?? first.next)
  }
}
