// One timer that the protocol cores of all additional groups of a process share. The cores thus do their periodic work
// in the same event loop turn. As a result, their messages to a server are sent together, and the config leader
// confirms all their leases in one round.
import { clearInterval, setInterval, type Timer } from './timers.js'

/** The interval of the shared timer. */
const PULSE_MS = 100
/** A wake-up that is due in fewer than this many ms gets its own timer instead of waiting for the shared timer. */
export const PULSED_FROM_MS = 50

export interface Pulsed {
  onPulse(): void
}

const members = new Set<Pulsed>()
let timer: Timer | undefined

export function joinPulse(member: Pulsed): void {
  members.add(member)
  timer ??= setInterval(() => {
    for (const each of members) each.onPulse()
  }, PULSE_MS).unref()
}

export function leavePulse(member: Pulsed): void {
  members.delete(member)
  if (members.size > 0) return
  clearInterval(timer)
  timer = undefined
}
