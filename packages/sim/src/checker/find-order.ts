// A randomized search for a linearization. The search advances until it is stuck, backtracks some distance, and
// continues with other random choices. The distance grows after each failure. This search can find an order, but can
// never refute a history. If thousands of operations overlap, it finds an order long before an exhaustive search has
// left its first dead end.
import { CAS, READ, after } from './encode.ts'
import type { Encoded } from './encode.ts'
import { Classes } from './classes.ts'
import { Configuration } from './configuration.ts'
import { Demand } from './demand.ts'
import { DROP, forcedMove, movesOf, openMovesOf } from './moves.ts'
import type { Noise } from './moves.ts'
import type { Budget } from './search.ts'

/**
 * The number of events by which the search backtracks at first. BACK_GROWTH multiplies the distance after each failure.
 * Beyond MAX_BACK, the distance starts again from this value.
 */
const FIRST_BACK = 40
const BACK_GROWTH = 1.04
const MAX_BACK = 800
/**
 * The maximum number of attempts to get past one position in the history. EXTRA_STEPS limits the steps that each
 * attempt may take, in addition to the events that the attempt must traverse.
 */
const MAX_ATTEMPTS = 1_500
const EXTRA_STEPS = 600
/**
 * The lower bound of the random noise that is added to the ranks by which moves are ordered. MAX_NOISE is the upper
 * bound.
 */
const MIN_NOISE = 0.3
const MAX_NOISE = 3

/** The probability that a search step tries only the heuristically best move, without alternatives. */
const COMMIT = 0.8
/**
 * The maximum probability of trying an unanswered operation before the completed ones. The actual probability grows
 * with every attempt.
 */
const MAX_OPEN = 0.3
const MAX_OPEN_AFTER = 300

/**
 * Each time the search gets stuck at an operation's response, that operation's priority rises by this amount.
 * MAX_URGENCY caps the total rise.
 */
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

/**
 * Returns true if a linearization was found. With a higher `round`, the search makes other random choices, tries longer
 * and backtracks further.
 */
export function findOrder(h: Encoded, budget: Budget, round = 1): boolean {
  const classes = new Classes(h)
  // With the strict rules, unanswered operations are not relied on. They are used only for responses that nothing else
  // explains.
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
    // Sometimes also try alternatives to the heuristically best move. That move can be wrong if the history has failed
    // comparisons, or if unanswered operations are needed.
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

// The highest urgency among `op` and the pending operations that would observe its value. An operation's urgency counts
// how often the search got stuck at it.
function urgencyOf(h: Encoded, c: Configuration, urgency: Uint16Array, op: number, to: number): number {
  let most = op >= 0 ? urgency[op]! : 0
  for (let other = c.after(c.end); other !== c.end; other = c.after(other))
    if ((h.kind[other] === READ || h.kind[other] === CAS) && h.a[other] === to) most = Math.max(most, urgency[other]!)
  return most
}

// Returns 0 if `op` produces the value that the operation `waiting` observed, and 1 otherwise.
function serves(h: Encoded, c: Configuration, waiting: number, op: number): number {
  const wants = h.kind[waiting] === READ || h.kind[waiting] === CAS ? h.a[waiting] : -1
  return after(h, op, c.state) === wants ? 0 : 1
}

// Backtracks to the most recent choice point that has an untried move, and returns that move.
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
