// Tells whether the clients of this process have lately had to wait to connect, log in or renew (PROTOCOL 6, rule G1).
import { monotonicMs } from './timers.js'

/** A wait of this many ms is a backlog, which then counts for as long again. */
const BACKLOG_MS = 1_000

let backlogAt = -Infinity

/** @internal Records that a client, or an unbroken queue of clients, has waited from `since` until now. */
export function noteWait(since: number): void {
  if (monotonicMs() - since >= BACKLOG_MS) backlogAt = monotonicMs()
}

/** @internal Whether there was a backlog in the last `withinMs`. */
export function hasBacklog(withinMs = BACKLOG_MS): boolean {
  return monotonicMs() - backlogAt < withinMs
}
