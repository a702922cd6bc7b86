// The heartbeat timer that all links of a process share. A link measures silence in ticks of this timer (beats) instead
// of in milliseconds. The timer does not tick while the process is stalled, so a stall does not make the process
// consider all its peers dead.
import { clearInterval, setInterval, type Timer } from '../time/timers.js'

/** The interval at which links check their state. */
const BEAT_MS = 500
/** A link is closed after this many heartbeat ticks without a received frame, which is 3 s. */
export const DEAD_BEATS = 6
/** The number of heartbeat ticks between two pings. */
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
