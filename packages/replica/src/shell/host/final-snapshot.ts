// Limits how long a stop waits for the replica's last snapshot. A snapshot that is cut off loses nothing: the log is
// complete, and the next start drops the snapshot's chunks.
import { within } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { holdingTimers } from '@coppice/runtime/internal/helpers'

/** The time from the first request to leave or stop. A host kills a server that has not exited after eight seconds. */
const WITHIN_MS = 6_000

export class FinalSnapshot {
  #deadline: number | undefined
  #ended: Promise<void> | undefined
  /** Ends the wait, if there is one. */
  end: () => void = () => undefined

  /** Starts the time limit, and returns its end. Only the first call has an effect. */
  startClock(): number {
    return (this.#deadline ??= monotonicMs() + WITHIN_MS)
  }

  /** Calls `begin` once, and resolves at `end` or at the time limit. */
  take(begin: () => void): Promise<void> {
    return (this.#ended ??= within(
      holdingTimers,
      this.startClock() - monotonicMs(),
      new Promise<void>((resolve) => {
        this.end = resolve
        begin()
      }),
    ))
  }
}
