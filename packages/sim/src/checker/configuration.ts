// One configuration of the search. It consists of the position in the list of events, the register's state, and the
// operations that were invoked but have not taken effect. Every change is recorded in an undo log, called the trail, so
// backtracking costs only as much as the forward steps did.
import { ABSENT, APPEND, CAS, DIFFERS, READ, WRITE, after } from './encode.ts'
import type { Encoded } from './encode.ts'
import type { Classes } from './classes.ts'

// The kinds of entries in the undo log (the trail). Each kind identifies the field that the entry restores.
const POSITION = 0
const STATE = 1
const PHASE = 2
const DISCHARGED = 3
const LINKED = 4
const TAKEN = 5
const OPENED = 6
const OPEN_USED = 7

/**
 * The phases of the search while it explains one response. FRESH: no mutation has been applied yet for this response.
 * SEEN: some operation observed the last applied mutation. UNSEEN: no operation observed it.
 */
export const FRESH = 0
export const SEEN = 1
export const UNSEEN = 2

export class Configuration {
  /** The index of the next event. */
  position = 0
  state = ABSENT
  phase = FRESH
  /**
   * For each pending operation, 1 if the operation could already have taken effect without being observed. The search
   * may drop such an operation when it reaches the operation's response.
   */
  readonly discharged: Uint8Array
  /**
   * For each class of equal mutations, the number of open mutations (those without a response) that were invoked and
   * have not been applied.
   */
  readonly openLeft: Int32Array
  readonly #done: Uint8Array
  // A linked list of the pending operations, in order of invocation. An operation is pending if it was invoked, will
  // get a response, and has not taken effect yet. Index `n` is the list's head.
  readonly #next: Int32Array
  readonly #previous: Int32Array
  readonly #trail: number[] = []
  // A hash of the open mutations (those without a response) that have been applied, for the memoization key.
  // `#usedHigh` and `#usedLow` are the sums of the two random words of those mutations' classes.
  #usedHigh = 0
  #usedLow = 0
  readonly #h: Encoded
  readonly #classes: Classes

  constructor(h: Encoded, classes: Classes) {
    this.#h = h
    this.#classes = classes
    this.discharged = new Uint8Array(h.n)
    this.#done = new Uint8Array(h.n)
    this.#next = new Int32Array(h.n + 1).fill(h.n)
    this.#previous = new Int32Array(h.n + 1).fill(h.n)
    this.openLeft = new Int32Array(classes.count)
  }

  /**
   * Advances to the next response whose operation has not taken effect yet, and returns that operation. Returns -1 at
   * the end of the history.
   */
  advance(): number {
    const h = this.#h
    const { events } = h
    const from = this.position
    let at = from
    let waiting = -1
    for (; at < events.length; at++) {
      const op = events[at]! >> 1
      if ((events[at]! & 1) === 0) this.#call(op)
      else if (this.#done[op] === 0) {
        waiting = op
        break
      }
    }
    if (at !== from) {
      this.#trail.push(POSITION, from, 0, PHASE, this.phase, 0)
      this.position = at
      this.phase = FRESH
    }
    return waiting
  }

  /** Applies the mutation now, followed by every read that it satisfies. */
  apply(op: number): void {
    const h = this.#h
    const trail = this.#trail
    const open = h.returns[op] === Infinity
    if (open) this.#useOpen(this.#classes.of[op]!)
    else this.#take(op)
    trail.push(STATE, this.state, 0, PHASE, this.phase, 0)
    this.state = after(h, op, this.state)
    const seen = this.#settle(h.kind[op] === WRITE)
    this.phase = seen || (!open && h.kind[op] !== WRITE) ? SEEN : UNSEEN
  }

  /**
   * Treats the mutation `op`, whose response has been reached, as having taken effect earlier without being observed.
   */
  drop(op: number): void {
    this.#take(op)
  }

  /**
   * Returns the pending operation that follows `op` in order of invocation. The list is circular: `after(end)` returns
   * the first operation, and the last operation is followed by `end`.
   */
  after(op: number): number {
    return this.#next[op]!
  }
  get end(): number {
    return this.#h.n
  }

  mark(): number {
    return this.#trail.length
  }

  undoTo(mark: number): void {
    const trail = this.#trail
    while (trail.length > mark) {
      trail.pop()
      const value = trail.pop()!
      this.#undo(trail.pop()!, value)
    }
  }

  /** Returns the memoization key. Two configurations have the same key if they allow the same continuations. */
  key(): string {
    let key = `${this.position} ${this.state} ${this.phase} ${this.#usedHigh} ${this.#usedLow}`
    for (let op = this.#next[this.#h.n]!; op !== this.#h.n; op = this.#next[op]!)
      key += this.discharged[op] === 1 ? `-${op}` : ` ${op}`
    return key
  }

  #call(op: number): void {
    const h = this.#h
    if (h.returns[op] === Infinity) {
      this.openLeft[this.#classes.of[op]!]!++
      this.#trail.push(OPENED, this.#classes.of[op]!, 0)
      return
    }
    const last = this.#previous[h.n]!
    this.#link(last, op)
    this.#trail.push(LINKED, op, 0)
    this.#settleOne(op, false)
  }

  // Applies every operation that the new state satisfies, and returns whether there was one.
  #settle(overwritten: boolean): boolean {
    let seen = false
    for (let op = this.#next[this.#h.n]!; op !== this.#h.n;) {
      const following = this.#next[op]!
      if (this.#settleOne(op, overwritten)) seen = true
      op = following
    }
    return seen
  }

  #settleOne(op: number, overwritten: boolean): boolean {
    const h = this.#h
    switch (h.kind[op]) {
      case READ:
        if (h.a[op] !== this.state) return false
        this.#take(op)
        return true
      case DIFFERS:
        if (h.a[op] === this.state) return false
        this.#take(op)
        return true
      case WRITE:
        if (overwritten || h.a[op] === this.state) this.#discharge(op)
        return false
      case APPEND:
        if (h.states.append(this.state, h.texts[op]!) === this.state) this.#discharge(op)
        return false
      default:
        return false
    }
  }

  #discharge(op: number): void {
    if (this.discharged[op] === 1) return
    this.discharged[op] = 1
    this.#trail.push(DISCHARGED, op, 0)
  }

  #take(op: number): void {
    this.#done[op] = 1
    this.#unlink(op)
    this.#trail.push(TAKEN, op, 0)
  }

  #useOpen(classOf: number): void {
    this.openLeft[classOf]!--
    this.#usedHigh = (this.#usedHigh + this.#classes.high[classOf]!) | 0
    this.#usedLow = (this.#usedLow + this.#classes.low[classOf]!) | 0
    this.#trail.push(OPEN_USED, classOf, 0)
  }

  #link(last: number, op: number): void {
    this.#next[last] = op
    this.#previous[op] = last
    this.#next[op] = this.#h.n
    this.#previous[this.#h.n] = op
  }

  #unlink(op: number): void {
    this.#next[this.#previous[op]!] = this.#next[op]!
    this.#previous[this.#next[op]!] = this.#previous[op]!
  }

  #undo(what: number, value: number): void {
    switch (what) {
      case POSITION:
        this.position = value
        return
      case STATE:
        this.state = value
        return
      case PHASE:
        this.phase = value
        return
      case DISCHARGED:
        this.discharged[value] = 0
        return
      case LINKED:
        this.#unlink(value)
        return
      case TAKEN:
        this.#done[value] = 0
        // Reinsert the operation into the linked list. Its own links are still valid, because changes are undone in
        // reverse order.
        this.#next[this.#previous[value]!] = value
        this.#previous[this.#next[value]!] = value
        return
      case OPENED:
        this.openLeft[value]!--
        return
      case OPEN_USED:
        this.openLeft[value]!++
        this.#usedHigh = (this.#usedHigh - this.#classes.high[value]!) | 0
        this.#usedLow = (this.#usedLow - this.#classes.low[value]!) | 0
        return
    }
  }

  /** Whether a pending operation or an open mutation would observe the state `to` if `op` produced it. */
  wouldBeSeen(op: number, to: number): boolean {
    const h = this.#h
    for (let other = this.#next[h.n]!; other !== h.n; other = this.#next[other]!) {
      if (other === op) continue
      const kind = h.kind[other]
      if (kind === APPEND) return true
      // A pending failed comparison would observe any change of the state.
      if (kind === DIFFERS ? to !== this.state : kind !== WRITE && h.a[other] === to) return true
    }
    return this.#classes.openSees(this.openLeft, h.returns[op] === Infinity ? this.#classes.of[op]! : -1, to)
  }

  /**
   * Whether a write `op` that does not change the current state is still worth applying. It is if another pending write
   * could be placed directly before `op`, where that write would never be observed. If the history has no cas or
   * append, this is considered only for the write whose response is being explained (`waiting`).
   */
  wouldHide(op: number, waiting: boolean): boolean {
    const h = this.#h
    if (h.kind[op] !== WRITE || !(waiting || this.#classes.stateful)) return false
    for (let other = this.#next[h.n]!; other !== h.n; other = this.#next[other]!)
      if (other !== op && h.kind[other] === WRITE && this.discharged[other] === 0) return true
    return false
  }

  /** Whether a pending read requires this state. */
  isRead(state: number): boolean {
    const h = this.#h
    for (let op = this.#next[h.n]!; op !== h.n; op = this.#next[op]!)
      if (h.kind[op] === READ && h.a[op] === state) return true
    return false
  }

  /** Among the pending operations with the same effect as `op`, the one that returns first. */
  firstOfClass(op: number): number {
    let first = op
    for (let other = this.#next[this.#h.n]!; other !== this.#h.n; other = this.#next[other]!)
      if (this.#classes.of[other] === this.#classes.of[op] && this.#h.returns[other]! < this.#h.returns[first]!)
        first = other
    return first
  }

  /**
   * The earliest response among the pending reads and cas operations that require this state, or Infinity if there is
   * none.
   */
  askedBefore(state: number): number {
    const h = this.#h
    let earliest = Infinity
    for (let op = this.#next[h.n]!; op !== h.n; op = this.#next[op]!)
      if ((h.kind[op] === READ || h.kind[op] === CAS) && h.a[op] === state && h.returns[op]! < earliest)
        earliest = h.returns[op]!
    return earliest
  }

  /** Whether a pending read or cas requires this state. */
  isAskedNow(state: number): boolean {
    const h = this.#h
    for (let op = this.#next[h.n]!; op !== h.n; op = this.#next[op]!)
      if ((h.kind[op] === READ || h.kind[op] === CAS) && h.a[op] === state) return true
    return false
  }
}
