// One timer that the protocol cores of all additional groups of a process share. The cores thus do their periodic work
// in the same event loop turn. As a result, their messages to a server are sent together, and the config leader
// confirms all their leases in one round.
import { PULSE_MS, type Pulsed } from '@coppice/protocol/internal/helpers'
import { clearInterval, setInterval, type Timer } from './timers.ts'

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
