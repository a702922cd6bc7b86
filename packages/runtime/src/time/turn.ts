// The phases at the end of an event loop turn, on one shared setImmediate. First, batches are closed (a core's flush, a
// clerk's frame). Then sockets are uncorked, so that a turn's output takes one system call per connection. Disk writes
// come last, because a short durable write blocks the loop and the other processes have their work by then. Messages
// that such a write releases are sent in the same turn.
import { setImmediate } from './timers.js'

const PHASES = 3
/** The number of rounds per turn. Later callbacks wait for the next turn, so that sockets are read in between. */
const MAX_ROUNDS = 3

type Run = () => void

const lists: Run[][] = [[], [], []]
let scheduled = false

/** Calls `run` when the inputs of this turn are consumed: the place to close a batch. */
export function atEndOfTurn(run: Run): void {
  add(0, run)
}

/**
 * Calls `run` after everything given to `atEndOfTurn` in this turn: the place to uncork a socket.
 */
export function afterTurn(run: Run): void {
  add(1, run)
}

/**
 * Calls `run` after everything given to `afterTurn` in this turn: the place for a write that may
 * block for a moment.
 */
export function afterSending(run: Run): void {
  add(2, run)
}

function add(phase: number, run: Run): void {
  lists[phase]!.push(run)
  if (scheduled) return
  scheduled = true
  setImmediate(endTurn)
}

function endTurn(): void {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    for (let phase = 0; phase < PHASES; phase++) runAll(phase)
    if (isDone()) break
  }
  scheduled = !isDone()
  if (scheduled) setImmediate(endTurn)
}

function isDone(): boolean {
  return lists[0]!.length === 0 && lists[1]!.length === 0 && lists[2]!.length === 0
}

// One failing callback must not prevent the others. Its error is rethrown asynchronously, where the process sees it.
function runAll(phase: number): void {
  const list = lists[phase]!
  if (list.length === 0) return
  lists[phase] = []
  for (let i = 0; i < list.length; i++) {
    try {
      list[i]!()
    } catch (error) {
      queueMicrotask(() => {
        throw error
      })
    }
  }
}
