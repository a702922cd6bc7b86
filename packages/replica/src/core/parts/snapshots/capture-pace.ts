// Paces the writing of a snapshot (PROTOCOL 7) to the growth of the log, so that the snapshot causes little load at any
// moment but is complete before the next one is due.
import type { Millis } from '@coppice/protocol'
import { SNAPSHOT } from '../../tuning.ts'

export class CapturePace {
  readonly #begunAt: Millis
  /** The bytes of state to capture for each byte that the log grows. */
  readonly #perLogByte: number

  /**
   * `stateBytes` is the approximate size of the state. `intervalBytes` is the log growth after which the next snapshot
   * is due.
   */
  constructor(begunAt: Millis, stateBytes: number, intervalBytes: number) {
    this.#begunAt = begunAt
    this.#perLogByte = stateBytes / (SNAPSHOT.partOfInterval * intervalBytes)
  }

  /** Returns when the next piece is due, given that `captured` bytes were written while the log grew by `logBytes`. */
  dueAt(captured: number, logBytes: number): Millis {
    return this.#begunAt + (captured - this.#perLogByte * logBytes) / SNAPSHOT.minBytesPerMs
  }

  /** Whether the log grows faster than the snapshot is written. The arguments are those of `dueAt`. */
  isBehind(captured: number, logBytes: number): boolean {
    return this.#perLogByte * logBytes - captured > SNAPSHOT.maxOverdueBytes
  }
}
