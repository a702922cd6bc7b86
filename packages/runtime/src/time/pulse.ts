// One timer for the cores of all groups that a process hosts beside its first one. What each does now and
// then it does in the same turn as the others: then it goes to another server in one piece, and a config
// leader confirms all their leases by one round.
import { clearInterval, setInterval, type Timer } from './timers.js'

/** How often it looks at them. */
const PULSE_MS = 100
/** What is due sooner does not wait for a pulse. */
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
