// Builds a linearization from ordered blocks of operations (see blocks.ts), inserts the failed comparisons where they
// fit, and replays the result. An order that replays correctly proves that the history is linearizable, no matter how
// the order was found.
import { ABSENT, DIFFERS, INITIAL, READ, after } from './encode.ts'
import type { Encoded } from './encode.ts'
import { forwardBlocks, membersOf, zoneBefore } from './blocks.ts'
import type { Block, Following } from './blocks.ts'

/** The number of times that blocks are moved to make a place for a failed comparison. */
const ROUNDS = 16

/** Returns true if an order was found for the blocks and the failed comparisons that explains every response. */
export function findWitness(h: Encoded, blocks: readonly Block[], following: Following): boolean {
  const schedule = new Schedule(blocks)
  for (let round = 0; round < ROUNDS; round++) {
    const { whole, homeless } = withDiffers(h, schedule.order(h, following))
    if (homeless.length === 0) return playsThrough(h, whole)
    if (!homeless.every((op) => schedule.makeSpace(h, op))) return false
  }
  return false
}

/** The moment at which each block is placed. */
class Schedule {
  readonly #forward: readonly Block[]
  readonly #places: { readonly block: Block; moment: number }[]

  constructor(blocks: readonly Block[]) {
    this.#forward = forwardBlocks(blocks)
    // A block whose first response precedes its last invocation must span that interval (its zone), and is placed at
    // the zone's start. Any other block is placed as early as possible outside of all zones.
    this.#places = blocks.map((block) => ({
      block,
      moment: block.firstReturn < block.lastCall ? block.firstReturn : this.#outsideZones(block.lastCall),
    }))
  }

  order(h: Encoded, following: Following): number[] {
    // If two blocks have the same moment, the one that must complete first goes first.
    const sorted = [...this.#places].sort((x, y) => x.moment - y.moment || x.block.firstReturn - y.block.firstReturn)
    const order: number[] = []
    for (const { block } of sorted)
      for (const group of membersOf(block, following))
        order.push(...[...group].sort((x, y) => h.returns[x]! - h.returns[y]!))
    return order
  }

  /**
   * Makes room for the failed comparison `differs`, by moving a block so that the state changes while the comparison is
   * pending. Returns false if no block can be moved.
   */
  makeSpace(h: Encoded, differs: number): boolean {
    for (const place of this.#places) {
      const { firstReturn, lastCall } = place.block
      const latest = Math.min(firstReturn, h.returns[differs]!)
      const earliest = Math.max(lastCall, h.calls[differs]!)
      if (firstReturn < lastCall || earliest >= latest || place.block.root === INITIAL) continue
      const moment = this.#outsideZones(earliest)
      if (moment >= latest || moment === place.moment) continue
      place.moment = moment
      return true
    }
    return false
  }

  #outsideZones(moment: number): number {
    const zone = zoneBefore(this.#forward, moment)
    return zone === undefined ? moment : Math.max(moment, zone.lastCall)
  }
}

// Inserts the failed comparisons into the order. A comparison needs a gap between two operations in which the state
// differs from its expected value. The last such gap between its invocation and its response is used, because it delays
// no other operation. `homeless` lists the comparisons for which there is no such gap.
function withDiffers(h: Encoded, order: readonly number[]): { whole: number[]; homeless: number[] } {
  const n = order.length
  // Gap i follows the first i operations. It starts no earlier than `from[i]` and ends no later than `to[i]`.
  const from = new Float64Array(n + 1).fill(-1)
  const to = new Float64Array(n + 1).fill(Infinity)
  const states = new Int32Array(n + 1).fill(ABSENT)
  for (let i = 0; i < n; i++) {
    from[i + 1] = Math.max(from[i]!, h.calls[order[i]!]!)
    states[i + 1] = h.kind[order[i]!] === READ ? states[i]! : after(h, order[i]!, states[i]!)
  }
  for (let i = n - 1; i >= 0; i--) to[i] = Math.min(to[i + 1]!, h.returns[order[i]!]!)
  const inGap = new Map<number, number[]>()
  const homeless: number[] = []
  for (let op = 0; op < h.n; op++) {
    if (h.kind[op] !== DIFFERS) continue
    const [call, answer] = [h.calls[op]!, h.returns[op]!]
    let gap = lastGap(from, answer)
    while (gap >= 0 && states[gap] === h.a[op] && to[gap]! > call) gap--
    if (gap < 0 || to[gap]! <= call) {
      homeless.push(op)
      continue
    }
    const others = inGap.get(gap)
    if (others === undefined) inGap.set(gap, [op])
    else others.push(op)
  }
  const whole: number[] = []
  for (let i = 0; i <= n; i++) {
    // Within a gap, the comparison that returned first goes first.
    whole.push(...(inGap.get(i) ?? []).sort((x, y) => h.returns[x]! - h.returns[y]!))
    if (i < n) whole.push(order[i]!)
  }
  return { whole, homeless }
}

// Returns the last gap between operations that starts before the history line `answer`.
function lastGap(from: Float64Array, answer: number): number {
  let low = 0
  let high = from.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if (from[middle]! < answer) low = middle
    else high = middle - 1
  }
  return low
}

/**
 * Whether this order explains all responses and respects real time. Only unanswered operations may be missing from the
 * order.
 */
function playsThrough(h: Encoded, order: readonly number[]): boolean {
  const done = new Uint8Array(h.n)
  let state = ABSENT
  let moment = -1
  for (const op of order) {
    if (done[op] === 1) return false
    done[op] = 1
    moment = Math.max(moment, h.calls[op]!)
    if (h.returns[op]! <= moment) return false
    if (h.kind[op] === READ ? h.a[op] !== state : h.kind[op] === DIFFERS && h.a[op] === state) return false
    if (h.kind[op] !== READ && h.kind[op] !== DIFFERS) state = after(h, op, state)
    if (state < 0) return false
  }
  for (let op = 0; op < h.n; op++) if (done[op] === 0 && h.returns[op] !== Infinity) return false
  return true
}
