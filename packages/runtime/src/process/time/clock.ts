// The monotonic time and the timers of this process, as an implementation of the `Clock` interface of
// packages/protocol.
import { MAX_TIMER_MS, type Clock } from '@coppice/protocol'
import { MachineClock } from './host-clock.ts'
import { bootMs, clearInterval, clearTimeout, monotonicMs, setInterval, setTimeout, wallMs } from './timers.ts'
import { atEndOfTurn } from './turn.ts'

const machine = new MachineClock({ monotonic: monotonicMs, wall: wallMs, boot: bootMs })

/** The elapsed time on this host, and timers that do not keep the process alive. */
export const systemClock: Required<Omit<Clock, 'skippedMs'>> = {
  now: () => machine.now(),
  latest: () => machine.latest(),
  get doubtMs() {
    return machine.doubtMs
  },
  onJump: (run) => machine.onJump(run),
  after(delayMs, run) {
    const timer = startTimer(delayMs, run)
    timer.unref()
    return () => clearTimeout(timer)
  },
  endOfTurn: atEndOfTurn,
}

/** Timers that keep the process alive, for a wait that must end even if nothing else is open. */
export const holdingTimers: Pick<Clock, 'after'> = {
  after(delayMs, run) {
    const timer = startTimer(delayMs, run)
    return () => clearTimeout(timer)
  },
}

function startTimer(delayMs: number, run: () => void): ReturnType<typeof setTimeout> {
  return setTimeout(run, Math.min(Math.max(Math.ceil(delayMs), 0), MAX_TIMER_MS))
}

/**
 * Keeps the process alive until the returned function is called. This is needed because the timers of `systemClock` do
 * not keep the process alive. Use it in code that must still deliver a result while no socket is open, such as a call
 * that waits to reconnect.
 */
export function holdProcess(): () => void {
  const timer = setInterval(() => undefined, MAX_TIMER_MS)
  return () => clearInterval(timer)
}
