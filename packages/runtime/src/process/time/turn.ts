// The phases at the end of an event loop turn, which run in one shared setImmediate callback:
// 1. Batches are closed (a core's flush, a clerk's frame).
// 2. Sockets are uncorked, so that a turn's output takes one system call per connection.
// 3. Disk writes start. They come last because a short durable write blocks the event loop, and by this point the other
// processes have already received their work.
//
// Messages that were waiting for such a write are sent in the same turn.
import { setImmediate } from './timers.ts'

const PHASES = 3
/**
 * The maximum number of times that the end-of-turn phases repeat in one event loop turn. Callbacks that are added later
 * wait for the next turn, so that sockets are read in between.
 */
const MAX_ROUNDS = 3

type Run = () => void

const lists: Run[][] = [[], [], []]
let scheduled = false

/** Calls `run` when the inputs of this turn have been processed. Use it to close a batch. */
export function atEndOfTurn(run: Run): void {
  add(0, run)
}

/** Calls `run` after all `atEndOfTurn` callbacks of this turn. Use it to uncork a socket. */
export function afterTurn(run: Run): void {
  add(1, run)
}

/** Calls `run` after all `afterTurn` callbacks of this turn. Use it for a write that may block briefly. */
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
  let isDone = false
  for (let round = 0; round < MAX_ROUNDS && !isDone; round++) {
    for (let phase = 0; phase < PHASES; phase++) if (lists[phase]!.length > 0) runAll(phase)
    isDone = lists[0]!.length === 0 && lists[1]!.length === 0 && lists[2]!.length === 0
  }
  scheduled = !isDone
  if (scheduled) setImmediate(endTurn)
}

// Runs the callbacks of one phase. A callback that throws must not prevent the others from running, so its error is
// rethrown asynchronously as an uncaught exception.
function runAll(phase: number): void {
  const list = lists[phase]!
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
