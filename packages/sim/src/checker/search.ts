// The general check: Wing and Gong's search with Lowe's memoization of configurations and just-in-time linearization
// (Lowe, "Testing for linearizability", 2017; Horn and Kroening's P-compositionality). Events are processed in order. A
// read takes effect as soon as the state satisfies it. A mutation takes effect only when that is needed to explain the
// current response (moves.ts).
import type { Encoded } from './encode.ts'
import { Classes } from './classes.ts'
import { Configuration } from './configuration.ts'
import { Demand } from './demand.ts'
import { findOrder } from './find-order.ts'
import { DROP, forcedMove, movesOf, openMovesOf } from './moves.ts'

export type SearchResult =
  | { readonly verdict: 'ok' | 'unknown' }
  /**
   * `stuckAt` is the operation whose response could not be explained, at the furthest point that the search reached.
   */
  | { readonly verdict: 'illegal'; readonly stuckAt: number }

/** Called every thousand steps, and returns whether there is time left. */
export type Budget = () => boolean

/** The maximum number of memoized configurations. Beyond it the search continues without memoizing more. */
const MAX_REMEMBERED = 2_000_000
/**
 * The number of steps that the exhaustive search takes before the randomized search is tried. The next constant is the
 * factor by which this number grows in each round.
 */
const FIRST_STEPS = 100_000
const STEPS_GROWTH = 4

/**
 * A point in the search to backtrack to, with its remaining moves. Moves that apply unanswered operations are generated
 * only after all other moves have failed.
 */
interface Choice {
  readonly mark: number
  readonly waiting: number
  moves: readonly number[]
  next: number
  triedOpen: boolean
  remembered: boolean
}

export function search(h: Encoded, budget: Budget): SearchResult {
  for (let round = 1, steps = FIRST_STEPS; ; round++, steps *= STEPS_GROWTH) {
    const result = exhaust(h, budget, !h.hasDiffers, steps)
    if (result.verdict !== 'unknown' || !budget()) return result
    if (findOrder(h, budget, round)) return { verdict: 'ok' }
  }
}

/**
 * The exhaustive search, limited to `maxSteps`. With `commit`, a heuristically best move is taken without trying its
 * alternatives. That shortcut can lose solutions if the history has failed comparisons.
 */
function exhaust(h: Encoded, budget: Budget, commit: boolean, maxSteps: number): SearchResult {
  const classes = new Classes(h)
  const demand = new Demand(h, classes)
  const c = new Configuration(h, classes)
  const seen = new Set<string>()
  const choices: Choice[] = []
  let stuckAt = -1
  let stuckPosition = -1
  // Memoizes the current configuration. Returns false if that configuration was explored before.
  const remember = (choice: Choice): boolean => {
    if (choice.remembered) return true
    choice.remembered = true
    const key = c.key()
    if (seen.has(key)) return false
    if (seen.size < MAX_REMEMBERED) seen.add(key)
    return true
  }
  for (let steps = 1; ; steps++) {
    if (steps > maxSteps || (steps % 1024 === 0 && !budget())) return { verdict: 'unknown' }
    const waiting = c.advance()
    if (waiting < 0) return { verdict: 'ok' }
    if (c.position > stuckPosition) {
      stuckPosition = c.position
      stuckAt = waiting
    }
    const forced = commit ? forcedMove(h, c, demand, waiting) : -1
    const moves = forced >= 0 ? [forced] : movesOf(h, c, demand, classes, waiting, commit)
    const entered: Choice = { mark: c.mark(), waiting, moves, next: 0, triedOpen: forced >= 0, remembered: false }
    if (moves.length < 2 || remember(entered)) choices.push(entered)
    for (;;) {
      const choice = choices[choices.length - 1]
      if (choice === undefined) return { verdict: 'illegal', stuckAt }
      if (choice.next === choice.moves.length) {
        c.undoTo(choice.mark)
        if (choice.triedOpen || !remember(choice)) {
          choices.pop()
          continue
        }
        choice.triedOpen = true
        choice.next = 0
        choice.moves = openMovesOf(h, c, demand, classes, choice.waiting)
        continue
      }
      c.undoTo(choice.mark)
      const move = choice.moves[choice.next++]!
      if (move === DROP) c.drop(choice.waiting)
      else c.apply(move)
      break
    }
  }
}
