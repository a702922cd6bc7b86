// What callers with one token may have under way at the primary: a part of its window, so that a
// program that runs wild leaves room for the operations of others.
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
  /** Committed with the entry before this one. */
  readonly end: Index
}

export class WindowShares {
  /** In the order of the log; those below `#done` are committed. */
  #runs: Run[] = []
  #done = 0
  readonly #byToken = new Map<Index, Taken>()

  /** `token` 0 is nobody's. What is larger than its part goes alone. */
  hasRoom(token: Index, operations: number, bytes: number, commitIndex: Index): boolean {
    if (token === 0) return true
    this.#release(commitIndex)
    const taken = this.#byToken.get(token)
    return (
      taken === undefined || (taken.operations + operations <= MAX_OPERATIONS && taken.bytes + bytes <= MAX_BYTES)
    )
  }

  /** The entries from `first` to `end`, exclusive, are this token's. */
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
