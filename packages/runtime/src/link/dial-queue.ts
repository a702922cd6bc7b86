// Limits the connections that the clients of one process begin in one event loop turn. In a process with thousands of
// clients, a single turn would otherwise outlast the timeouts of their handshakes.
import { setImmediate } from '../timers.js'

const DIALS_PER_TURN = 128

const waiting = new Set<() => void>()
let begun = 0

/** Calls `dial` now or in a later turn. Returns a function that cancels a call that is still waiting. */
export function queueDial(dial: () => void): () => void {
  waiting.add(dial)
  dialWaiting()
  return () => void waiting.delete(dial)
}

function dialWaiting(): void {
  for (const dial of waiting) {
    if (begun === DIALS_PER_TURN) return
    if (begun++ === 0) setImmediate(() => ((begun = 0), dialWaiting()))
    waiting.delete(dial)
    dial()
  }
}
