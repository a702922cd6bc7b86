// The timers and clocks of a browser, captured when this module is loaded. This file replaces timers.ts there.
import type { Timer } from '../time/timers.ts'

const page = globalThis as unknown as {
  setTimeout(run: () => void, delayMs: number): number
  clearTimeout(id: number | undefined): void
  setInterval(run: () => void, delayMs: number): number
  clearInterval(id: number | undefined): void
  readonly performance: { now(): number }
}
const own = {
  setTimeout: page.setTimeout.bind(page),
  clearTimeout: page.clearTimeout.bind(page),
  setInterval: page.setInterval.bind(page),
  clearInterval: page.clearInterval.bind(page),
}

/** Timers do not keep a page alive, so `unref` has no effect. */
class PageTimer implements Timer {
  readonly id: number

  constructor(id: number) {
    this.id = id
  }

  unref(): this {
    return this
  }
}

export const setTimeout = (run: () => void, delayMs: number): Timer => new PageTimer(own.setTimeout(run, delayMs))
export const clearTimeout = (timer: Timer | undefined): void => own.clearTimeout((timer as PageTimer | undefined)?.id)
export const setInterval = (run: () => void, delayMs: number): Timer => new PageTimer(own.setInterval(run, delayMs))
export const clearInterval = (timer: Timer | undefined): void => own.clearInterval((timer as PageTimer | undefined)?.id)

const nextTurns: (() => void)[] = []
const { port1, port2 } = new MessageChannel()
Object.assign(port1, { onmessage: () => nextTurns.shift()!() })

/**
 * Runs `run` in the next event loop turn. A message channel is used instead of a timer, because browsers delay timers
 * by 4 ms, and by seconds in a hidden page.
 */
export function setImmediate(run: () => void): void {
  nextTurns.push(run)
  port2.postMessage(undefined)
}

/** Milliseconds of the page's monotonic clock. */
export const monotonicMs = page.performance.now.bind(page.performance)

/** Milliseconds since 1970 by the wall clock. */
export const wallMs = Date.now

/** A page cannot read the boot time of its host. */
export const bootMs = undefined
