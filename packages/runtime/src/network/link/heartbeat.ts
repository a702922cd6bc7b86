// The heartbeat timer that all links of a process share. A link measures silence by adding up the beats of this timer,
// and a beat never counts for more than its interval. A stall thus does not make the process consider all its peers dead.
import { clearInterval, monotonicMs, setImmediate, setInterval, type Timer } from '../../process/time/timers.ts'

/** The longest interval between two beats. */
const BEAT_MS = 500
/** The shortest interval between two beats. */
const EARLY_BEAT_MS = BEAT_MS / 2
/** A beat may make each link send a ping, so one turn of the event loop visits only this many. */
const LINKS_PER_TURN = 512

export interface Beating {
  onBeat(elapsedMs: number): void
}

const members = new Set<Beating>()
let timer: Timer | undefined
let beatAt = 0

export function joinHeartbeat(member: Beating): void {
  members.add(member)
  if (timer === undefined) restartTimer()
}

export function leaveHeartbeat(member: Beating): void {
  members.delete(member)
  if (members.size > 0) return
  clearInterval(timer)
  timer = undefined
}

/**
 * Brings the next beat forward if it is due soon. An idle server calls this when it is awake anyway, so that its links
 * need no wake-up of their own, and its pings arrive while the other servers are awake too.
 */
export function beatEarly(): void {
  const elapsedMs = monotonicMs() - beatAt
  if (timer === undefined || elapsedMs < EARLY_BEAT_MS) return
  restartTimer()
  beat(Math.min(elapsedMs, BEAT_MS))
}

function restartTimer(): void {
  // Node still wakes up at the time of a cleared timer, unless that timer kept the process alive.
  timer?.ref?.()
  clearInterval(timer)
  beatAt = monotonicMs()
  timer = setInterval(() => {
    beatAt = monotonicMs()
    beat(BEAT_MS)
  }, BEAT_MS).unref()
}

function beat(elapsedMs: number, links = [...members], from = 0): void {
  const to = Math.min(links.length, from + LINKS_PER_TURN)
  for (let i = from; i < to; i++) if (members.has(links[i]!)) links[i]!.onBeat(elapsedMs)
  if (to < links.length) setImmediate(() => beat(elapsedMs, links, to))
}
