// A randomized search for a linearization. The search advances until it is stuck, backtracks some distance, and
// continues with other random choices. It backtracks further after each failure. It can find an order but can never
// refute a history. If thousands of operations overlap, it finds an order long before an exhaustive search has left its
// first dead end.
import { CAS, READ, after } from './encode.js'
import type { Encoded } from './encode.js'
import { Classes } from './classes.js'
import { Configuration } from './configuration.js'
import { Demand } from './demand.js'
import { DROP, forcedMove, movesOf, openMovesOf } from './moves.js'
import type { Noise } from './moves.js'
import type { Budget } from './search.js'

/**
 * The initial number of events to backtrack. The next constants give its growth after each failure and its maximum, at
 * which the search restarts.
 */
const FIRST_BACK = 40
const BACK_GROWTH = 1.04
const MAX_BACK = 800
/**
 * The maximum number of attempts at one position. The next constant limits the steps that each attempt may take in
 * addition to the events that it must traverse.
 */
const MAX_ATTEMPTS = 1_500
const EXTRA_STEPS = 600
/** The weight of randomness relative to the ranks of moves. */
const MIN_NOISE = 0.3
const MAX_NOISE = 3

/** The probability of trying only the move that is almost always best. */
const COMMIT = 0.8
/** The probability of trying open operations before completed ones. It grows with every attempt. */
const MAX_OPEN = 0.3
const MAX_OPEN_AFTER = 300

/** The rank that an operation gains each time it cannot be explained, and the maximum gain. */
const URGENCY = 0.1
const MAX_URGENCY = 3
const MAX_URGENT = 60_000

interface Choice {
  readonly mark: number
  readonly position: number
  readonly waiting: number
  moves: number[]
  triedOpen: boolean
}

/** Returns true if an order was found. A later `round` makes other choices, tries longer and backtracks further. */
export function findOrder(h: Encoded, budget: Budget, round = 1): boolean {
  const classes = new Classes(h)
  // Open operations are used only for responses that nothing else explains.
  const strict = new Demand(h, classes, true)
  const lenient = new Demand(h, classes)
  const c = new Configuration(h, classes)
  const random = newRandom(round)
  const choices: Choice[] = []
  // Counts how often each operation could not be explained, so that the next attempt handles it earlier.
  const urgency = new Uint16Array(h.n)
  let furthest = -1
  let attempts = 0
  let back = FIRST_BACK
  let left = EXTRA_STEPS
  for (let steps = 1; ; steps++) {
    if (steps % 1024 === 0 && !budget()) return false
    const waiting = c.advance()
    if (waiting < 0) return true
    if (c.position > furthest) {
      furthest = c.position
      attempts = 0
      back = FIRST_BACK
      left = EXTRA_STEPS
    }
    const weight = attempts === 0 ? 0 : Math.min(MIN_NOISE + attempts / 100, MAX_NOISE)
    const noise: Noise | undefined =
      weight === 0
        ? undefined
        : (op, to) => random() * weight - Math.min(urgencyOf(h, c, urgency, op, to) * URGENCY, MAX_URGENCY)
    // Sometimes try other moves too. The move that is usually best can be wrong if the history has failed comparisons,
    // or if open operations are needed.
    const commit = weight === 0 || random() < COMMIT
    const forced = commit ? forcedMove(h, c, strict, waiting) : -1
    const moves = forced >= 0 ? [forced] : movesOf(h, c, strict, classes, waiting, commit, noise)
    const early = weight > 0 && random() < Math.min(attempts / MAX_OPEN_AFTER, MAX_OPEN)
    if (moves.length === 0 || early) {
      const open = shuffled(openMovesOf(h, c, lenient, classes, waiting), random)
      open.sort((x, y) => serves(h, c, waiting, x) - serves(h, c, waiting, y))
      if (early) moves.unshift(...open.splice(0, 1))
      moves.push(...open)
      moves.push(...movesOf(h, c, lenient, classes, waiting, commit, noise).filter((op) => !moves.includes(op)))
    }
    choices.push({
      mark: c.mark(),
      position: c.position,
      waiting,
      moves: moves.reverse(),
      triedOpen: moves.length === 0,
    })
    if (moves.length === 0 && urgency[waiting]! < MAX_URGENT) urgency[waiting]!++
    const move = nextMove(choices, c)
    if (--left <= 0 || move === undefined) {
      if (++attempts > MAX_ATTEMPTS * round) return false
      back = back > MAX_BACK * round ? FIRST_BACK : back * BACK_GROWTH
      left = EXTRA_STEPS + 2 * back
      const target = furthest - back * (0.2 + random())
      while (choices.length > 1 && choices[choices.length - 1]!.position > target) choices.pop()
      if (choices.length === 0) c.undoTo(0)
      else c.undoTo(choices.pop()!.mark)
      continue
    }
    if (move === DROP) c.drop(choices[choices.length - 1]!.waiting)
    else c.apply(move)
  }
}

// The urgency of the operation itself and of the operations that would observe its value.
function urgencyOf(h: Encoded, c: Configuration, urgency: Uint16Array, op: number, to: number): number {
  let most = op >= 0 ? urgency[op]! : 0
  for (let other = c.after(c.end); other !== c.end; other = c.after(other))
    if ((h.kind[other] === READ || h.kind[other] === CAS) && h.a[other] === to) most = Math.max(most, urgency[other]!)
  return most
}

// Returns 0 for an operation that directly explains the current response.
function serves(h: Encoded, c: Configuration, waiting: number, op: number): number {
  const wants = h.kind[waiting] === READ || h.kind[waiting] === CAS ? h.a[waiting] : -1
  return after(h, op, c.state) === wants ? 0 : 1
}

// Returns the next move of the newest choice that has one left, and restores the configuration of that choice.
function nextMove(choices: Choice[], c: Configuration): number | undefined {
  for (let choice = choices[choices.length - 1]; choice !== undefined; choice = choices[choices.length - 1]) {
    c.undoTo(choice.mark)
    const move = choice.moves.pop()
    if (move !== undefined) return move
    choices.pop()
  }
  return undefined
}

function shuffled(moves: number[], random: () => number): number[] {
  for (let i = moves.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1))
    ;[moves[i], moves[j]] = [moves[j]!, moves[i]!]
  }
  return moves
}

// Seeded, so that the same history always leads to the same search.
function newRandom(round: number): () => number {
  let x = 0x2545_f491 ^ round
  return () => {
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    return (x >>> 0) / 0x1_0000_0000
  }
}
