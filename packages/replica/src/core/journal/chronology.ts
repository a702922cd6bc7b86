// What a replica knows about the pauses of log time and the restores in its group's past (docs/internals/design/time.md). It is not part of
// the replicated state, so only queries may use it.
import type { Index, Millis } from '@coppice/protocol'

/** Bounds on the real time that has passed since an entry, but that log time has not counted. */
export interface Uncounted {
  readonly leastMs: Millis
  /** Infinity if there is no bound. */
  readonly mostMs: Millis
}

export interface Chronology {
  /** The index whose state the newest restore has installed, or 0 if there was none. */
  readonly restoredIndex: Index
  /** Whether a restore has skipped this index. A client that names it has seen writes that are lost. */
  isSkipped(index: Index): boolean
  /** Returns a function that is valid for one query. Neither of its bounds grows with the index. */
  uncounted(): (index: Index) => Uncounted
}
