// Clocks and timers of the runtime that can stand still: then nothing happens because time passes, no
// heartbeat, no renewal and no repetition, however slow the machine is.
import type * as Timers from '../../../packages/runtime/src/process/time/timers.ts'

let lostMs = 0
let stoppedAt: number | undefined
const due = new Set<() => void>()

export function stopTime() {
  stoppedAt = performance.now()
}

/** Time goes on where it stood, and the timers ring that would have meanwhile. */
export function letTimeGo() {
  lostMs += performance.now() - stoppedAt!
  stoppedAt = undefined
  const ringing = [...due]
  due.clear()
  for (const run of ringing) run()
}

/** The module timers.ts, made of the real one. */
export function stillTimers(real: typeof Timers): typeof Timers {
  const stoodMs = () => lostMs + (stoppedAt === undefined ? 0 : performance.now() - stoppedAt)
  const ring = (run: () => void) => () => {
    if (stoppedAt === undefined) run()
    else due.add(run)
  }
  const { bootMs } = real
  return {
    ...real,
    setTimeout: (run, ms) => real.setTimeout(ring(run), ms),
    setInterval: (run, ms) => real.setInterval(ring(run), ms),
    monotonicMs: () => (stoppedAt ?? real.monotonicMs()) - lostMs,
    wallMs: () => real.wallMs() - stoodMs(),
    bootMs: bootMs && (() => bootMs() - stoodMs()),
  }
}
