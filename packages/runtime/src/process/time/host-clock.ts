// The elapsed time on this host, including suspension (PROTOCOL 3, guards). Linux's monotonic clock stops during
// suspension. Whenever an upper bound of the time is needed, the monotonic clock is therefore compared with the wall
// clock and with the time since boot.
import type { Millis } from '@coppice/protocol'
import { ClockDistance } from './clock-offset.ts'
import { clearInterval, setInterval, type Timer } from './timers.ts'

/** The clocks of one host, in ms. */
export interface MachineClocks {
  readonly monotonic: () => Millis
  /** In whole milliseconds. */
  readonly wall: () => Millis
  /**
   * The time since boot, including suspension. Undefined if the monotonic clock includes suspension, or if no clock
   * does.
   */
  readonly boot: (() => Millis) | undefined
}

/**
 * The interval in ms at which the clocks are compared. Listeners learn of a clock jump within this time. A suspension
 * of the host can go undetected if the wall clock is set back during the same interval.
 */
const LOOK_EVERY_MS = 50
/** The resolution of the time since boot, in ms. Some systems report whole seconds. */
const BOOT_GRAIN_MS = 10
const SECOND_MS = 1_000
/**
 * Jumps below this many ms are counted but not reported to listeners, because a wall clock that is being slewed makes
 * such jumps constantly.
 */
const NOTIFY_MS = 5

/** Measures elapsed time by combining the clocks of this host. */
export class MachineClock {
  readonly #clocks: MachineClocks
  readonly #bootGrain: Millis
  readonly #wallApart = new ClockDistance()
  readonly #bootApart = new ClockDistance()
  /** The time for which the host has certainly been suspended. The monotonic clock does not count this time. */
  #slept: Millis = 0
  #doubt: Millis = 0
  #bootDue: Millis = -Infinity
  /**
   * The wall clock's value at the last comparison of the clocks. `#wallSince` is the time at which that value was first
   * seen, and `#latestAt` is the upper bound that the comparison computed.
   */
  #wallAt: Millis = Number.NaN
  #wallSince: Millis = 0
  #latestAt: Millis = 0
  /**
   * Whether the wall clock has been seen to advance. Until then, an unchanged reading does not prove that no time has
   * passed.
   */
  #wallGoes = false
  readonly #listeners = new Set<() => void>()
  #timer: Timer | undefined

  constructor(clocks: MachineClocks) {
    this.#clocks = clocks
    const wholeSeconds = clocks.boot !== undefined && clocks.boot() % SECOND_MS === 0
    this.#bootGrain = wholeSeconds ? SECOND_MS : BOOT_GRAIN_MS
  }

  /** A lower bound of the elapsed time: monotonic time plus the suspensions that were detected. */
  now(): Millis {
    return this.#clocks.monotonic() + this.#slept
  }

  /** The time that may have elapsed in addition to `now`, as of the last comparison. It grows with each clock jump. */
  get doubtMs(): Millis {
    return this.#doubt
  }

  /**
   * An upper bound of the current time, to the millisecond. Each call checks whether the host was suspended. A
   * suspension always advances the wall clock. The other clocks are therefore read only if the wall clock has changed
   * since the last call.
   */
  latest(): Millis {
    return this.#wallGoes && this.#clocks.wall() === this.#wallAt ? this.#latestAt : this.#compare()
  }

  /** Calls `run` soon after a clock jump, even if no one reads the time. Returns a function that unsubscribes. */
  onJump(run: () => void): () => void {
    const listener = (): void => run()
    this.#listeners.add(listener)
    if (this.#timer === undefined) {
      this.#timer = setInterval(() => void this.#compare(), LOOK_EVERY_MS)
      this.#timer.unref()
    }
    return () => {
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return
      clearInterval(this.#timer)
      this.#timer = undefined
    }
  }

  #compare(): Millis {
    const { monotonic, wall, boot } = this.#clocks
    const before = monotonic()
    const wallAt = wall()
    let at = monotonic()
    const stepped = this.#wallApart.observe(wallAt - at, wallAt + 1 - before)
    // A jump of the wall clock in either direction may mean that time has passed. For example, when a paused virtual
    // machine resumes, its wall clock is set to the correct time.
    let passed = stepped === undefined ? 0 : Math.abs(stepped.most)
    let slept = 0
    if (boot !== undefined && (passed > 0 || at >= this.#bootDue)) {
      const bootAt = boot()
      const read = monotonic()
      const moved = this.#bootApart.observe(bootAt - this.#bootGrain - read, bootAt + this.#bootGrain - at)
      if (moved !== undefined && moved.least > 0) {
        slept = moved.least
        passed = Math.max(passed, moved.most)
      }
      at = read
      this.#bootDue = at + LOOK_EVERY_MS
    }
    this.#slept += slept
    this.#doubt += passed - slept
    if (wallAt !== this.#wallAt) {
      this.#wallGoes = !Number.isNaN(this.#wallAt)
      this.#wallAt = wallAt
      this.#wallSince = at
    } else if (before - this.#wallSince > 2) this.#wallGoes = false
    this.#latestAt = at + this.#slept + this.#doubt
    if (passed > NOTIFY_MS) queueMicrotask(() => this.#notify())
    return this.#latestAt
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }
}
