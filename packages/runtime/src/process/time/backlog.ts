// Tells whether the clients of this process have lately had to wait to connect, log in or renew, and whether any of them
// holds an etcd lease (PROTOCOL 6, rule G1).
import { monotonicMs } from './timers.ts'

/** A wait of this many ms is a backlog, which then counts for as long again. */
const BACKLOG_MS = 1_000
/** Such waits are a storm if they keep ending for this many ms. Those that one stall has caused end together. */
const STORM_MS = 1_500
/** A wait that begins within this many ms of the end of another continues its series. */
const GAP_MS = 100

let backlogAt = -Infinity
/** When the first and the last wait of the latest series ended. */
const waits = { firstAt: -Infinity, lastAt: -Infinity }
let leasesEndAt = -Infinity

/** Records that a queue of clients has not been empty from `since` until now. Each of them may have waited only briefly. */
export function noteQueue(since: number): void {
  if (monotonicMs() - since >= BACKLOG_MS) backlogAt = monotonicMs()
}

/** Records that a client has waited from `since` until now. */
export function noteWait(since: number): void {
  const now = monotonicMs()
  if (now - since < BACKLOG_MS) return
  backlogAt = now
  if (since > waits.lastAt + GAP_MS) waits.firstAt = now
  waits.lastAt = now
}

/** Whether clients keep having to wait, as in a reconnection storm. */
export function hasStorm(): boolean {
  return waits.lastAt - waits.firstAt >= STORM_MS && monotonicMs() - waits.lastAt < BACKLOG_MS
}

/** Records that a client of this process has been granted an etcd lease, or has renewed one. */
export function noteLease(ttlMs: number): void {
  leasesEndAt = Math.max(leasesEndAt, monotonicMs() + ttlMs)
}

/** Whether such a lease was within its TTL at any time in the last `withinMs`. */
export function hasLeases(withinMs: number): boolean {
  return monotonicMs() - withinMs < leasesEndAt
}

/** Whether there was a backlog in the last `withinMs`. */
export function hasBacklog(withinMs = BACKLOG_MS): boolean {
  return monotonicMs() - backlogAt < withinMs
}
