// Determines the first index of a watch that starts "now". The replica starts the watch at the end of its log. By that
// time, this client may already have made a write that its user expects the watch to deliver. Delivery therefore waits
// until the index of the client's first write since the `watch` call is known, and the watch starts at that index if it
// is the earlier one.
import type { Change, Index } from '@coppice/protocol'
import type { Moment } from './writes/moments.js'

/** One message to a watcher. */
export interface Told {
  readonly changes: readonly Change[]
  readonly next: Index
  /** The bytes of the flow control window that the message used. */
  readonly bytes: number
}

export class WatchStart {
  /** The position of each session at the time when the watch was opened. */
  readonly moments: readonly Moment[]
  /** The messages received from the replica so far. */
  told: Told[] = []

  constructor(moments: readonly Moment[]) {
    this.moments = moments
  }

  /**
   * The index of this client's first write since the watch was opened: Infinity if there is none, undefined while it is
   * not known.
   */
  get own(): Index | undefined {
    let own = Infinity
    for (const { open, index } of this.moments) {
      if (open) return undefined
      own = Math.min(own, index)
    }
    return own
  }

  /** An upper bound on the index at which the replica started; undefined until its first message. */
  get latest(): Index | undefined {
    const first = this.told[0]
    return first === undefined ? undefined : (first.changes[0]?.index ?? first.next)
  }
}
