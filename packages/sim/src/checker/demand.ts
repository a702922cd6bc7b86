// Tracks which operations will require a state, and which operations can still produce that state. The search must not
// overwrite a value, or drop a write of it, if an operation requires the value and nothing can produce it again in
// time. Every linearization satisfies this condition, so the pruning loses no solution.
import { CAS, DEAD, DIFFERS, READ, WRITE, makes } from './encode.ts'
import { Windows, firstAbove } from './windows.ts'
import type { Encoded } from './encode.ts'
import type { Classes } from './classes.ts'
import type { Configuration } from './configuration.ts'

interface Askers {
  /**
   * The invocation lines of the operations that require a state, in ascending order. `earliestFrom[i]` is the earliest
   * response among the operations that were invoked at or after `calls[i]`.
   */
  readonly calls: number[]
  readonly returns: number[]
  readonly earliestFrom: number[]
}

export class Demand {
  readonly #askers = new Map<number, Askers>()
  /**
   * For each state, the invocation lines of the open cas operations (those without a response) that expect this state.
   * Such an operation may observe the state, but need not.
   */
  readonly #openComparerCalls = new Map<number, number[]>()
  readonly #makerCalls = new Map<number, number[]>()
  // True if the history has only appends and reads. The value then only grows, so an earlier value never returns.
  readonly #growsOnly: boolean
  readonly #lastRead: number
  readonly #windows: Windows
  readonly #strict: boolean
  readonly #h: Encoded
  readonly #classes: Classes

  /**
   * With `strict`, open operations (those without a response) do not count as able to produce a state. The pruning is
   * then stronger than necessary, and may lose solutions.
   */
  constructor(h: Encoded, classes: Classes, strict = false) {
    this.#h = h
    this.#classes = classes
    this.#strict = strict
    this.#windows = new Windows(h)
    const asking = new Map<number, number[]>()
    let lastRead = -1
    let growsOnly = h.states.appends
    for (const event of h.events) {
      if ((event & 1) === 1) continue
      const op = event >> 1
      const kind = h.kind[op]!
      const open = h.returns[op] === Infinity
      if (kind === WRITE || kind === CAS) {
        growsOnly = false
        if (!open || !strict) pushTo(this.#makerCalls, makes(h, op), h.calls[op]!)
      }
      if (kind === CAS && open && !strict) pushTo(this.#openComparerCalls, h.a[op]!, h.calls[op]!)
      if (open || (kind !== READ && kind !== CAS)) continue
      pushTo(asking, h.a[op]!, op)
      lastRead = h.calls[op]!
    }
    this.#growsOnly = growsOnly
    this.#lastRead = lastRead
    for (const [state, ops] of asking) {
      const earliestFrom: number[] = []
      let earliest = Infinity
      for (let i = ops.length - 1; i >= 0; i--) earliestFrom[i] = earliest = Math.min(earliest, h.returns[ops[i]!]!)
      const returns = ops.map((op) => h.returns[op]!)
      this.#askers.set(state, { calls: ops.map((op) => h.calls[op]!), returns, earliestFrom })
    }
  }

  /**
   * Returns a predicate for whether a mutation `op` may replace the current state with `to`. The decision is made at
   * the response on line `now`.
   */
  leaving(c: Configuration, now: number): (op: number, to: number) => boolean {
    const h = this.#h
    const { state } = c
    const later = this.#earliestLater(state, now)
    if (h.states.appends) {
      if (!this.#growsOnly) return () => true
      const asked = this.#lastRead > now || hasPendingRead(h, c)
      return (_, to) => later === Infinity && (to !== DEAD || !asked)
    }
    const { needed, made } = this.#tokens(c, state, now, -1)
    if (made >= needed) return () => true
    // A cas may still replace this state, because the cas is itself one of the operations that require the state.
    return (op) => h.kind[op] === CAS && made >= this.#tokens(c, state, now, op).needed
  }

  /**
   * Whether the write or append `waiting`, whose response has been reached, may take effect without any operation
   * observing it.
   */
  canDrop(c: Configuration, waiting: number): boolean {
    const made = makes(this.#h, waiting)
    if (this.#h.states.appends || made === c.state) return true
    const tokens = this.#tokens(c, made, this.#h.returns[waiting]!, waiting)
    return tokens.made >= tokens.needed
  }

  /**
   * Compares the demand for a state with its supply. `needed` is how often the state must be produced again. It counts
   * only the operations that require the state and that return before any later operation can produce it. Each cas
   * needs its own occurrence of the state, while reads can share one. `made` is how often the pending and open
   * operations, except `without`, can produce the state.
   */
  #tokens(c: Configuration, state: number, now: number, without: number): { needed: number; made: number } {
    const h = this.#h
    const again = this.#nextMade(state, now)
    let cas = 0
    let others = this.#earliestLater(state, now) < again ? 1 : 0
    let made = this.#strict ? 0 : this.#classes.openMakes(c.openLeft, state)
    for (let op = c.after(c.end); op !== c.end; op = c.after(op)) {
      if (op === without || h.kind[op] === DIFFERS) continue
      if (h.kind[op] !== READ && makes(h, op) === state) made++
      if (h.a[op] !== state || h.returns[op]! >= again) continue
      if (h.kind[op] === CAS) cas++
      else if (h.kind[op] === READ) others = 1
    }
    return { needed: Math.max(cas, others), made }
  }

  /**
   * Whether the pending write `op` should be saved for an operation that would not observe it now. That operation is
   * either a cas, or is invoked after `now` but while the written value can still be current.
   */
  isWorthKeeping(c: Configuration, op: number, now: number): boolean {
    const h = this.#h
    const made = makes(h, op)
    if (this.comparesFrom(c, made)) return true
    const nextAsked = Math.min(
      nextOf(this.#askers.get(made)?.calls, now),
      nextOf(this.#openComparerCalls.get(made), now),
    )
    return nextAsked !== Infinity && nextAsked < this.#windows.endOf(made, h.returns[op]!)
  }

  /**
   * Returns the line until which a state that is produced at `now` must remain current. The state must remain if later
   * operations require it and return before anything could produce it again.
   */
  holdUntil(c: Configuration, state: number, now: number, maker: number): number {
    const h = this.#h
    for (let op = c.after(c.end); op !== c.end; op = c.after(op))
      if (op !== maker && h.kind[op] !== READ && makes(h, op) === state) return now
    const asking = this.#askers.get(state)
    if (asking === undefined) return now
    const again = this.#nextMade(state, now)
    let until = now
    for (let i = firstAbove(asking.calls, now); i < asking.calls.length && asking.calls[i]! < again; i++)
      if (asking.returns[i]! < again) until = asking.calls[i]!
    return until
  }

  /** Whether a pending or open cas expects this state. */
  comparesFrom(c: Configuration, state: number): boolean {
    const h = this.#h
    for (let op = c.after(c.end); op !== c.end; op = c.after(op))
      if (h.kind[op] === CAS && h.a[op] === state) return true
    return !this.#strict && this.#classes.openSees(c.openLeft, -1, state)
  }

  // The earliest response among the operations that require the state and are invoked after `now`.
  #earliestLater(state: number, now: number): number {
    const asking = this.#askers.get(state)
    if (asking === undefined) return Infinity
    return asking.earliestFrom[firstAbove(asking.calls, now)] ?? Infinity
  }

  #nextMade(state: number, now: number): number {
    return nextOf(this.#makerCalls.get(state), now)
  }
}

function hasPendingRead(h: Encoded, c: Configuration): boolean {
  for (let op = c.after(c.end); op !== c.end; op = c.after(op)) if (h.kind[op] === READ) return true
  return false
}

// The first line after `now` in an ascending list.
function nextOf(calls: readonly number[] | undefined, now: number): number {
  return calls === undefined ? Infinity : (calls[firstAbove(calls, now)] ?? Infinity)
}

function pushTo(lists: Map<number, number[]>, key: number, value: number): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [value])
  else list.push(value)
}
