// Chooses the operations that may take effect next in a configuration, so that the current response is eventually
// explained. These rules prune the search tree without losing a solution:
// - An unobserved write can be placed directly before another write, which hides it. It may therefore be dropped once
// some write has taken effect while it was pending.
// - Among equal mutations, the one that returns first is applied first, and open mutations are applied last.
// - A write or an open mutation takes effect only if some operation observes it.
// - A state is not left while an operation requires it and nothing can produce it again in time.
import { CAS, DIFFERS, READ, WRITE, after, makes } from './encode.ts'
import type { Encoded } from './encode.ts'
import type { Classes } from './classes.ts'
import { FRESH, UNSEEN } from './configuration.ts'
import type { Configuration } from './configuration.ts'
import type { Demand } from './demand.ts'

/**
 * The search move that treats the mutation whose response has been reached as having taken effect earlier, unobserved.
 */
export const DROP = -1

/**
 * Returns a random amount that is added to the rank of a move, to vary the order in which moves are tried. `to` is the
 * state that the operation produces, or -1 for the move DROP.
 */
export type Noise = (op: number, to: number) => number

/**
 * Returns a write that can take effect now without losing a solution, or -1 if there is none. Three conditions must
 * hold: reads of the write's value are pending, no other operation can use that value, and the next mutation must be a
 * write anyway.
 */
export function forcedMove(h: Encoded, c: Configuration, demand: Demand, waiting: number): number {
  if (h.states.appends || c.phase === UNSEEN || c.discharged[waiting] === 1) return -1
  const now = h.returns[waiting]!
  let usable: boolean | undefined
  for (let op = c.after(c.end); op !== c.end; op = c.after(op)) {
    if (h.kind[op] !== WRITE || h.a[op] === c.state || !c.isRead(h.a[op]!)) continue
    usable ??= !demand.comparesFrom(c, c.state)
    if (!usable) return -1
    if (demand.isWorthKeeping(c, op, now) || !demand.leaving(c, now)(op, h.a[op]!)) continue
    return c.firstOfClass(op)
  }
  return -1
}

/**
 * Returns the operations that may take effect next on the way to explaining the response of `waiting`, the most
 * promising first. Unanswered operations are not included.
 */
export function movesOf(
  h: Encoded,
  c: Configuration,
  demand: Demand,
  classes: Classes,
  waiting: number,
  commit: boolean,
  noise?: Noise,
): number[] {
  const firstOfClass = new Map<number, number>()
  for (let op = c.after(c.end); op !== c.end; op = c.after(op)) {
    if (h.kind[op] === READ || h.kind[op] === DIFFERS) continue
    const other = firstOfClass.get(classes.of[op]!)
    if (other === undefined || h.returns[op]! < h.returns[other]!) firstOfClass.set(classes.of[op]!, op)
  }
  const ranked: [op: number, rank: number][] = []
  // If the search has already applied mutations for this response, drop the mutation `waiting` only if it changes
  // nothing. Otherwise it could have been dropped before those mutations, and that case is explored separately.
  const droppable = c.discharged[waiting] === 1 && (c.phase === FRESH || after(h, waiting, c.state) === c.state)
  if (droppable && demand.canDrop(c, waiting)) {
    // If no operation requires its value, now or later, the mutation need not be observed.
    if (commit && isUseless(h, c, demand, waiting)) return [DROP]
    ranked.push([DROP, c.isAskedNow(makes(h, waiting)) ? 2.5 : 0])
  }
  const mayLeave = demand.leaving(c, h.returns[waiting]!)
  const until = holdOf(h, c, demand, waiting)
  for (const op of firstOfClass.values()) {
    const to = after(h, op, c.state)
    // Skip a write that would directly follow an unobserved write. Its only effect would be to hide the earlier write,
    // and that case is explored separately.
    if (to < 0 || (c.phase === UNSEEN && h.kind[op] === WRITE)) continue
    if (to === c.state ? !c.wouldHide(op, op === waiting) : !mayLeave(op, to)) continue
    if (op !== waiting && h.kind[op] === WRITE && !c.wouldBeSeen(op, to)) continue
    ranked.push([op, rankOf(h, c, waiting, op, to, until)])
  }
  if (noise !== undefined)
    for (const entry of ranked) entry[1] += noise(entry[0], entry[0] === DROP ? -1 : after(h, entry[0], c.state))
  if (ranked.length > 1) ranked.sort((x, y) => x[1] - y[1])
  return ranked.map(([op]) => op)
}

function isUseless(h: Encoded, c: Configuration, demand: Demand, waiting: number): boolean {
  const made = makes(h, waiting)
  if (h.states.appends || made === c.state || c.phase !== FRESH) return false
  return !c.isRead(made) && !demand.isWorthKeeping(c, waiting, h.returns[waiting]!)
}

// Ranks a move; lower ranks are tried first. First come the operations whose value is required before line `until`,
// then the operation that explains the current response. Other operations come last, because they may be more useful
// later.
function rankOf(h: Encoded, c: Configuration, waiting: number, op: number, to: number, until: number): number {
  const kind = h.kind[waiting]
  if ((kind === READ || kind === CAS) && h.a[waiting] === to) return 1.5
  if (op === waiting) return 2
  const asked = makes(h, op) >= 0 ? c.askedBefore(to) : Infinity
  return asked <= until ? 1 : asked < Infinity ? 2.8 : 3
}

// Returns the history line until which the state that explains the current response must remain current.
function holdOf(h: Encoded, c: Configuration, demand: Demand, waiting: number): number {
  const kind = h.kind[waiting]
  const now = h.returns[waiting]!
  if (kind === DIFFERS || h.states.appends) return now
  return demand.holdUntil(c, kind === READ ? h.a[waiting]! : makes(h, waiting), now, waiting)
}

/**
 * Returns the unanswered operations that may take effect next. These are the ones whose result a pending operation
 * would observe.
 */
export function openMovesOf(h: Encoded, c: Configuration, demand: Demand, classes: Classes, waiting: number): number[] {
  const mayLeave = demand.leaving(c, h.returns[waiting]!)
  const candidates = new Set<number>(classes.openCasFrom.get(c.state) ?? [])
  for (const id of classes.openAppends) candidates.add(id)
  if (c.phase !== UNSEEN) {
    let any = h.states.appends
    for (let op = c.after(c.end); op !== c.end; op = c.after(op)) {
      const id = classes.openWriteTo.get(h.a[op]!)
      if (h.kind[op] === DIFFERS) any = true
      else if (id !== undefined) candidates.add(id)
    }
    const same = classes.openWriteTo.get(c.state)
    if (same !== undefined) candidates.add(same)
    for (const [from] of classes.openCasFrom) {
      const id = classes.openWriteTo.get(from)
      if (id !== undefined) candidates.add(id)
    }
    if (any) for (const id of classes.openWriteTo.values()) candidates.add(id)
  }
  const moves: number[] = []
  for (const id of candidates) {
    if (c.openLeft[id] === 0) continue
    const op = classes.openSample[id]!
    const to = after(h, op, c.state)
    if (to < 0 || (to === c.state ? !c.wouldHide(op, false) : !mayLeave(op, to))) continue
    if (c.wouldBeSeen(op, to)) moves.push(op)
  }
  return moves
}
