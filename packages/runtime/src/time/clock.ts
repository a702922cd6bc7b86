// The monotonic time and the timers of this process, as an implementation of the `Clock` interface of
// packages/protocol.
import type { Clock } from '@coppice/protocol'
import { MachineClock } from './host-clock.js'
import { bootMs, clearInterval, clearTimeout, monotonicMs, setInterval, setTimeout, wallMs } from '../timers.js'
import { atEndOfTurn } from './turn.js'

// The longest timer delay that Node supports. Node treats larger delays as 1 ms.
const MAX_TIMER_MS = 2 ** 31 - 1

const machine = new MachineClock({ monotonic: monotonicMs, wall: wallMs, boot: bootMs })

/** The elapsed time on this host, and timers that do not keep the process alive. */
export const systemClock: Required<Clock> = {
  now: () => machine.now(),
  latest: () => machine.latest(),
  get doubtMs() {
    return machine.doubtMs
  },
  onJump: (run) => machine.onJump(run),
  after(delayMs, run) {
    const timer = setTimeout(run, Math.min(Math.max(Math.ceil(delayMs), 0), MAX_TIMER_MS))
    timer.unref()
    return () => clearTimeout(timer)
  },
  endOfTurn: atEndOfTurn,
}

/**
 * Keeps the process alive until the returned function is called. This is needed because the timers of `systemClock` do
 * not keep the process alive. Use it in code that must still deliver a result while no socket is open, such as a call
 * that waits to reconnect.
 * @internal
 */
export function holdProcess(): () => void {
  const timer = setInterval(() => undefined, MAX_TIMER_MS)
  return () => clearInterval(timer)
}
