// The heartbeat timer that all links of a process share. Links count the timer's beats instead of milliseconds, so that
// a process does not consider all its peers dead after it has itself stalled.
import { clearInterval, setInterval, type Timer } from '../time/timers.js'

/** The interval at which links check their state. */
const BEAT_MS = 500
/** The number of beats without a frame after which a link is closed: 3 s. */
export const DEAD_BEATS = 6
/** The number of beats between pings. */
export const PING_BEATS = 2

export interface Beating {
  onBeat(): void
}

const members = new Set<Beating>()
let timer: Timer | undefined

export function joinHeartbeat(member: Beating): void {
  members.add(member)
  timer ??= setInterval(() => {
    for (const each of members) each.onBeat()
  }, BEAT_MS).unref()
}

export function leaveHeartbeat(member: Beating): void {
  members.delete(member)
  if (members.size > 0) return
  clearInterval(timer)
  timer = undefined
}
