// Limits the operations that the callers of one token can have in flight to a share of the primary's window, so that a
// runaway program leaves capacity for others.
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
  /** The run is committed once the entry before this index is. */
  readonly end: Index
}

export class WindowShares {
  /** In the order of the log; those below `#done` are committed. */
  #runs: Run[] = []
  #done = 0
  readonly #byToken = new Map<Index, Taken>()

  /** Token 0 means no token. A request larger than a token's share is admitted only on its own. */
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
