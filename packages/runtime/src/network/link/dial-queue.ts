// Limits the connections that the clients of one process begin in one event loop turn. A process with thousands of
// clients would otherwise dial for seconds after a failure, miss its timeouts, and then dial again.
import { monotonicMs, setImmediate } from '../../process/time/timers.ts'

/**
 * A turn begins one connection for each `everyMs` of the previous turn, within these bounds. A failover makes the turns
 * long, and with a fixed number, clients would wait for their new primary until their leases had expired. Connections
 * make the turns longer too, so a turn stops dialling after `forMs`. On a slow host, turns would otherwise grow until
 * handshakes time out.
 */
const DIALS_PER_TURN = { least: 8, most: 1_024, everyMs: 1.5, forMs: 200 }

const waiting = new Set<() => void>()
let begun = 0
let turnBeganAt = 0

/** Calls `dial` now or in a later turn. Returns a function that cancels a call that is still waiting. */
export function queueDial(dial: () => void): () => void {
  if (begun < DIALS_PER_TURN.least) begin(dial)
  else waiting.add(dial)
  return () => void waiting.delete(dial)
}

function begin(dial: () => void): void {
  if (begun++ === 0) {
    turnBeganAt = monotonicMs()
    setImmediate(onNextTurn)
  }
  dial()
}

function onNextTurn(): void {
  const { least, most, everyMs, forMs } = DIALS_PER_TURN
  const limit = Math.min((monotonicMs() - turnBeganAt) / everyMs, most)
  begun = 0
  for (const dial of waiting) {
    waiting.delete(dial)
    begin(dial)
    if (begun >= least && (begun >= limit || monotonicMs() - turnBeganAt >= forMs)) return
  }
}
