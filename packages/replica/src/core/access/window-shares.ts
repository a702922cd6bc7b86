// Limits the operations that the callers of one token can have in flight. Each token gets only a share of the primary's
// limit on uncommitted operations, so that a runaway program leaves capacity for other callers.
import { MAX_UNCOMMITTED_BYTES, MAX_UNCOMMITTED_OPERATIONS, type Index } from '@coppice/protocol'

const PART = 3 / 4
const MAX_OPERATIONS = MAX_UNCOMMITTED_OPERATIONS * PART
const MAX_BYTES = MAX_UNCOMMITTED_BYTES * PART

interface Taken {
  operations: number
  bytes: number
}

interface Run extends Readonly<Taken> {
  readonly token: Index
  /**
   * The index after the last entry of this run (consecutive entries charged to one token). The run is committed once
   * the commit index reaches `end`.
   */
  readonly end: Index
}

export class WindowShares {
  /**
   * The runs (ranges of consecutive entries charged to one token), in log order. The first `#done` runs are committed.
   */
  #runs: Run[] = []
  #done = 0
  readonly #byToken = new Map<Index, Taken>()

  /**
   * Whether the token's share has space for a request. Token 0 means no token. A request that is larger than the share
   * is admitted only if the token has nothing else in flight.
   */
  hasRoom(token: Index, operations: number, bytes: number, commitIndex: Index): boolean {
    if (token === 0) return true
    this.#release(commitIndex)
    const taken = this.#byToken.get(token)
    return taken === undefined || (taken.operations + operations <= MAX_OPERATIONS && taken.bytes + bytes <= MAX_BYTES)
  }

  /** Charges the entries in [first, end) to this token. */
  take(token: Index, first: Index, end: Index, bytes: number): void {
    if (token === 0 || end === first) return
    const operations = end - first
    this.#runs.push({ token, end, operations, bytes })
    const taken = this.#byToken.get(token)
    if (taken === undefined) this.#byToken.set(token, { operations, bytes })
    else {
      taken.operations += operations
      taken.bytes += bytes
    }
  }

  #release(commitIndex: Index): void {
    for (let run = this.#runs[this.#done]; run !== undefined && run.end <= commitIndex; run = this.#runs[this.#done]) {
      this.#done++
      const taken = this.#byToken.get(run.token)!
      taken.operations -= run.operations
      taken.bytes -= run.bytes
      if (taken.operations === 0) this.#byToken.delete(run.token)
    }
    if (this.#done * 2 < this.#runs.length) return
    this.#runs = this.#runs.slice(this.#done)
    this.#done = 0
  }
}
