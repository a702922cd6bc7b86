// Timers for a server's periodic checks of its disk and files. While every core of the process is idle, the
// checks run less often; an overdue check runs as soon as a core has work again.
import { clearTimeout, monotonicMs, setTimeout, type Timer } from './timers.ts'

/** An idle process runs its checks this many times less often. */
const IDLE_FACTOR = 10

const idleByCore = new Map<object, boolean>()
let busyCores = 0
/** The checks that were scheduled while the process was idle. */
const postponed = new Set<Housekeeping>()

/** Records whether a core is idle; undefined means that the core has stopped. */
export function setIdle(core: object, idle: boolean | undefined): void {
  if (idleByCore.get(core) === false) busyCores--
  if (idle === undefined) idleByCore.delete(core)
  else idleByCore.set(core, idle)
  if (idle !== false) return
  busyCores++
  for (const check of [...postponed]) check.resume()
}

/**
 * A timer that runs `run` once after `delayMs`, or later while the process is idle. It does not keep the process alive.
 */
export class Housekeeping {
  readonly #run: () => void
  readonly #dueAt: number
  #timer: Timer

  constructor(run: () => void, delayMs: number) {
    this.#run = run
    this.#dueAt = monotonicMs() + delayMs
    const isIdle = busyCores === 0 && idleByCore.size > 0
    if (isIdle) postponed.add(this)
    this.#timer = this.#after(isIdle ? delayMs * IDLE_FACTOR : delayMs)
  }

  cancel(): void {
    postponed.delete(this)
    clearTimeout(this.#timer)
  }

  /** Moves a postponed check back to its regular time. */
  resume(): void {
    this.cancel()
    this.#timer = this.#after(Math.max(0, this.#dueAt - monotonicMs()))
  }

  #after(delayMs: number): Timer {
    const timer = setTimeout(() => {
      postponed.delete(this)
      this.#run()
    }, delayMs)
    timer.unref()
    return timer
  }
}
