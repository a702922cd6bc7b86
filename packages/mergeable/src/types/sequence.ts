// Merges two orders of unique elements. The members merge as a set, and so do the pairs "x before y". The result is
// built by repeatedly taking the smallest element that has no remaining predecessor. If the merged pairs form a cycle,
// some pairs must be dropped, but never a pair on which both sides agree.
import { spend } from '../effort.ts'
import type { Element } from '../elements/element.ts'
import { longestIncreasing } from '../elements/increasing.ts'
import { compare, keyOf } from '../elements/order.ts'
import { MergeError } from '../errors.ts'
import { isLegacy } from '../replay/legacy-rules.ts'
import { MESSAGES } from '../messages.ts'

type Sequence = readonly Element[]
type Positions = ReadonlyMap<unknown, number>
type Three = readonly [lca: Positions, current: Positions, incoming: Positions]

/**
 * The maximum number of elements that can be merged when both sides have reordered them. That merge takes quadratic
 * time.
 */
const MAX_REORDERED = 5_000

/** Returns the position of each element by its `keyOf`. Throws DUPLICATE_ELEMENT for a repeated element. */
export function positionsOf(sequence: Sequence): Positions {
  const positions = new Map<unknown, number>()
  for (const [i, element] of sequence.entries()) positions.set(keyOf(element), i)
  if (positions.size !== sequence.length) throw new MergeError('DUPLICATE_ELEMENT', MESSAGES.duplicate())
  return positions
}

export function mergeSequences(lca: Sequence, current: Sequence, incoming: Sequence): Sequence {
  const three: Three = [positionsOf(lca), positionsOf(current), positionsOf(incoming)]
  const [inLca, inCurrent, inIncoming] = three
  const survives = (other: Positions) => (element: Element) => {
    const key = keyOf(element)
    return other.has(key) || !inLca.has(key)
  }
  const left = current.filter(survives(inIncoming))
  const right = incoming.filter(survives(inCurrent))
  const merged = interleave(left, right, inCurrent, inIncoming)
  if (merged !== undefined) return merged
  if (isLegacy()) return sortByPairs([...left, ...right.filter((element) => !inCurrent.has(keyOf(element)))], three)
  const shared = orderShared(
    left.filter((element) => inIncoming.has(keyOf(element))),
    right.filter((element) => inCurrent.has(keyOf(element))),
    three,
  )
  return placeInsertions(shared, left, right)
}

/**
 * Merges in one pass if both sides have their shared elements in the same order, so that only
 * insertions need a decision. Returns undefined otherwise.
 */
function interleave(left: Sequence, right: Sequence, inLeft: Positions, inRight: Positions): Sequence | undefined {
  const merged: Element[] = []
  let l = 0
  let r = 0
  while (l < left.length || r < right.length) {
    const x = left[l]
    const y = right[r]
    const xIsShared = x === undefined || inRight.has(keyOf(x))
    const yIsShared = y === undefined || inLeft.has(keyOf(y))
    if (xIsShared && yIsShared) {
      if (x === undefined || y === undefined || compare(x, y) !== 0) return undefined
      merged.push(x)
      l++
      r++
    } else if (yIsShared || (!xIsShared && compare(x, y) < 0)) {
      merged.push(x!)
      l++
    } else {
      merged.push(y)
      r++
    }
  }
  return merged
}

/** Orders the elements that both sides have. If only one side has moved any, its order is the result. */
function orderShared(left: Sequence, right: Sequence, three: Three): Sequence {
  const isUnmoved = (side: Sequence): boolean => {
    const positions = side.map((element) => three[0].get(keyOf(element)) ?? Number.NaN)
    return positions.every((position, i) => position > (positions[i - 1] ?? -1))
  }
  return isUnmoved(left) ? right : isUnmoved(right) ? left : sortByPairs(left, three)
}

/** Sorts topologically by the merged pairs. */
function sortByPairs(unsorted: Sequence, three: Three): Sequence {
  const n = unsorted.length
  if (n > MAX_REORDERED)
    throw new MergeError(
      'TOO_LARGE',
      `both sides have reordered a list of ${n} elements; the limit is ${MAX_REORDERED}`,
    )
  spend(8 * n * n)
  const elements = unsorted.toSorted(compare)
  const [l, c, i] = three.map((positions) =>
    Float64Array.from(elements, (element) => positions.get(keyOf(element)) ?? Number.NaN),
  ) as [Float64Array, Float64Array, Float64Array]
  // A comparison with NaN is false, so a side that lacks either element says nothing about their order.
  const isAgreed = (x: number, y: number): boolean => c[x]! < c[y]! && i[x]! < i[y]!
  const precedes = (x: number, y: number): boolean => (l[x]! < l[y]! ? isAgreed(x, y) : c[x]! < c[y]! || i[x]! < i[y]!)
  // For each element, `before` counts its predecessors that are not placed yet, and `agreed` counts those among them on
  // which both sides agree.
  const before = new Uint32Array(n)
  const agreed = new Uint32Array(n)
  const count = (x: number, y: number, by: number): void => {
    if (!precedes(x, y)) return
    before[y]! += by
    if (isAgreed(x, y)) agreed[y]! += by
  }
  for (let x = 0; x < n; x++) for (let y = 0; y < n; y++) count(x, y, 1)
  // To break a cycle, the legacy rules (vkv/4 to vkv/6) pick the smallest element, even if that reverses an order on
  // which both sides agree.
  const cost = isLegacy()
    ? (x: number): number => Math.min(before[x]!, 1)
    : (x: number): number => (agreed[x] === 0 ? before[x]! : Infinity)
  const remaining = Uint32Array.from(elements.keys())
  const merged: Element[] = []
  for (let size = n; size > 0; size--) {
    let at = 0
    let lowest = Infinity
    for (let k = 0; k < size && lowest > 0; k++) {
      const each = cost(remaining[k]!)
      if (each >= lowest) continue
      lowest = each
      at = k
    }
    const next = remaining[at]!
    remaining.copyWithin(at, at + 1, size)
    merged.push(elements[next]!)
    for (let k = 0; k < size - 1; k++) count(next, remaining[k]!, -1)
  }
  return merged
}

/**
 * An element that only one side has, with the constraints on its position among the merged elements that both sides
 * share.
 */
interface Insertion {
  readonly element: Element
  /**
   * The number of shared elements that must be placed first, so that all predecessors of this element have been placed.
   */
  readonly after: number
  /** Like `after`, but counting only the predecessors that the other side has not moved. */
  readonly afterUnmoved: number
  /** The lowest merged position of any shared element that follows this element on the side that inserted it. */
  readonly before: number
}

/**
 * Places the insertions of both sides among the shared elements. If the other side has moved a neighbour of an
 * insertion, the insertion's constraints can form a cycle. The insertion then stays with the neighbours that did not
 * move.
 */
function placeInsertions(shared: Sequence, left: Sequence, right: Sequence): Sequence {
  const positions = positionsOf(shared)
  // Each queue is reversed, so that its next insertion is at the end.
  const queues = [left, right].map((side) => insertionsOf(side, positions).reverse())
  const merged: Element[] = []
  for (let placed = 0; ;) {
    const waiting = queues.filter((queue) => queue.length > 0)
    if (waiting.length === 0) return merged.concat(shared.slice(placed))
    const isSharedFree = placed < shared.length && waiting.every((queue) => queue.at(-1)!.before > placed)
    let free = waiting.filter((queue) => queue.at(-1)!.after <= placed)
    if (free.length === 0 && !isSharedFree) free = waiting.filter((queue) => queue.at(-1)!.afterUnmoved <= placed)
    const [next] = free.sort((a, b) => compare(a.at(-1)!.element, b.at(-1)!.element))
    if (next === undefined || (isSharedFree && compare(shared[placed]!, next.at(-1)!.element) < 0))
      merged.push(shared[placed++]!)
    else merged.push(next.pop()!.element)
  }
}

function insertionsOf(side: Sequence, positions: Positions): Insertion[] {
  const ranks = side.map((element) => positions.get(keyOf(element)))
  const sharedRanks = ranks.filter((rank) => rank !== undefined)
  const unmoved = new Set(longestIncreasing(sharedRanks, (rank) => rank))
  const firstAfter: number[] = []
  for (let i = side.length - 1, first = Infinity; i >= 0; i--)
    firstAfter[i] = first = Math.min(first, ranks[i] ?? first)
  const insertions: Insertion[] = []
  let after = 0
  let afterUnmoved = 0
  for (const [i, rank] of ranks.entries()) {
    if (rank === undefined) insertions.push({ element: side[i]!, after, afterUnmoved, before: firstAfter[i]! })
    else {
      after = Math.max(after, rank + 1)
      if (unmoved.has(rank)) afterUnmoved = rank + 1
    }
  }
  return insertions
}
