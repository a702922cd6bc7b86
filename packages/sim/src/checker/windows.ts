// Computes the latest time until which a value can stay current. Suppose that the value is current at some moment, and
// that an operation invoked after that moment writes or observes another value. The first value has then certainly been
// replaced by the time that operation returns.
import { APPEND, DIFFERS, READ, WRITE } from './encode.ts'
import type { Encoded } from './encode.ts'

export class Windows {
  readonly #calls: number[] = []
  // Three arrays, indexed by operation in order of invocation. Each element describes that operation and all later
  // ones. `#ends` holds their earliest response, and `#values` the value of the operation with that response.
  // `#otherEnds` holds the earliest response with any other value.
  readonly #ends: Float64Array
  readonly #values: Int32Array
  readonly #otherEnds: Float64Array

  constructor(h: Encoded) {
    const ops: number[] = []
    for (const event of h.events) {
      const op = event >> 1
      if ((event & 1) === 1 || h.returns[op] === Infinity || h.kind[op] === DIFFERS) continue
      ops.push(op)
      this.#calls.push(h.calls[op]!)
    }
    this.#ends = new Float64Array(ops.length + 1).fill(Infinity)
    this.#values = new Int32Array(ops.length + 1).fill(-1)
    this.#otherEnds = new Float64Array(ops.length + 1).fill(Infinity)
    for (let i = ops.length - 1; i >= 0; i--) this.#fold(i, valueOf(h, ops[i]!), h.returns[ops[i]!]!)
  }

  /** Returns the line by which `value` has certainly been replaced, if it was current at `moment`. */
  endOf(value: number, moment: number): number {
    const at = firstAbove(this.#calls, moment)
    return this.#values[at] === value ? this.#otherEnds[at]! : this.#ends[at]!
  }

  #fold(i: number, value: number, end: number): void {
    const best = this.#ends[i + 1]!
    const bestValue = this.#values[i + 1]!
    const other = this.#otherEnds[i + 1]!
    const wins = end < best
    this.#ends[i] = wins ? end : best
    this.#values[i] = wins ? value : bestValue
    this.#otherEnds[i] = value === bestValue ? other : wins ? best : Math.min(end, other)
  }
}

// Returns the state that a read or a write involves. A cas or an append gets a number that matches no state, because it
// replaces whatever value it finds.
function valueOf(h: Encoded, op: number): number {
  const kind = h.kind[op]
  if (kind === READ || kind === WRITE) return h.a[op]!
  return kind === APPEND ? -2 : -3
}

/** The index of the first element above `value` in an ascending list. */
export function firstAbove(list: readonly number[], value: number): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (list[middle]! > value) high = middle
    else low = middle + 1
  }
  return low
}
