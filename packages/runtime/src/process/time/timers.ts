// The timers and clocks of this process, captured when this module is loaded. An application's tests may later replace
// Node's timers with fakes. Links, elections and leases use the captured timers, and so keep working during such tests.
import { uptime } from 'node:os'
import { performance } from 'node:perf_hooks'
import * as timers from 'node:timers'

/** A timer that was set. */
export interface Timer {
  /** Stops the timer from keeping the process alive. */
  unref(): this
  /** Undoes `unref`. Browsers have no such method. */
  ref?(): this
}

type SetTimer = (run: () => void, delayMs: number) => Timer
type ClearTimer = (timer: Timer | undefined) => void

/** Node's `setTimeout`, captured when this module was loaded. */
export const setTimeout: SetTimer = timers.setTimeout
/** Node's `clearTimeout`, captured when this module was loaded. */
export const clearTimeout = timers.clearTimeout as ClearTimer
/** Node's `setInterval`, captured when this module was loaded. */
export const setInterval: SetTimer = timers.setInterval
/** Node's `clearInterval`, captured when this module was loaded. */
export const clearInterval = timers.clearInterval as ClearTimer
/** Node's `setImmediate`, captured when this module was loaded. */
export const setImmediate: (run: () => void) => unknown = timers.setImmediate

/** Milliseconds of this process's monotonic clock. */
export const monotonicMs: () => number = performance.now.bind(performance)

/** Milliseconds since 1970 by the wall clock. */
export const wallMs: () => number = Date.now

/**
 * Milliseconds since boot, including suspension. Defined only on Linux, where the monotonic clock excludes suspension.
 * A call costs about 10 µs. Node reads /proc/uptime, or the clock itself if that file is missing.
 */
export const bootMs: (() => number) | undefined =
  process.platform === 'linux' || process.platform === 'android' ? () => uptime() * 1_000 : undefined

/** Resolves in the next turn of the event loop, after its I/O. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve))
}
