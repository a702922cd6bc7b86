// The time that passes on this machine, its sleep included (PROTOCOL 3, guards). The monotonic
// clock of Linux stands still while the machine sleeps, so it is compared with the wall clock
// whenever somebody must know how late it can be, and with the time since the machine started.
import type { Millis } from '@coppice/protocol'
import { ClockDistance } from './clock-offset.js'
import { clearInterval, setInterval, type Timer } from './timers.js'

/** The clocks of one machine, ms. */
export interface MachineClocks {
  readonly monotonic: () => Millis
  /** In whole milliseconds. */
  readonly wall: () => Millis
  /**
   * Since the machine started, its sleep included. Undefined: the monotonic clock counts that
   * itself, or nothing does.
   */
  readonly boot: (() => Millis) | undefined
}

/**
 * Listeners hear of a jump so soon, and for so long a wall clock that was set back meanwhile can
 * hide a sleep, ms.
 */
const LOOK_EVERY_MS = 50
/** How exactly the time since the start is told, ms; some systems tell whole seconds. */
const BOOT_GRAIN_MS = 10
const SECOND_MS = 1_000
/**
 * Smaller jumps count, but listeners are not told: a wall clock that is brought to the right time
 * slowly makes them all the time.
 */
const TELL_MS = 5

/** Counts the time that passes, as well as the clocks of this machine can tell together. */
export class MachineClock {
  readonly #clocks: MachineClocks
  readonly #bootGrain: Millis
  readonly #wallApart = new ClockDistance()
  readonly #bootApart = new ClockDistance()
  /** What the machine has slept for sure, which the monotonic clock does not count. */
  #slept: Millis = 0
  #doubt: Millis = 0
  #bootDue: Millis = -Infinity
  /** The last comparison: what the wall clock showed, since when, and what `latest` said. */
  #wallAt: Millis = Number.NaN
  #wallSince: Millis = 0
  #latestAt: Millis = 0
  /** A wall clock that was not seen to go says nothing by standing still. */
  #wallGoes = false
  readonly #listeners = new Set<() => void>()
  #timer: Timer | undefined

  constructor(clocks: MachineClocks) {
    this.#clocks = clocks
    const wholeSeconds = clocks.boot !== undefined && clocks.boot() % SECOND_MS === 0
    this.#bootGrain = wholeSeconds ? SECOND_MS : BOOT_GRAIN_MS
  }

  /**
   * What has passed for sure: monotonic time, and what the machine has slept as far as it was seen.
   */
  now(): Millis {
    return this.#clocks.monotonic() + this.#slept
  }

  /**
   * How much more than `now` says may have passed, as of the last comparison. It grows with each
   * jump of a clock.
   */
  get doubtMs(): Millis {
    return this.#doubt
  }

  /**
   * The latest that it can be now, to the millisecond. Each call looks for a sleep: that moves the
   * wall clock, so while it shows the same millisecond there was none, and no other clock need be
   * read.
   */
  latest(): Millis {
    return this.#wallGoes && this.#clocks.wall() === this.#wallAt ? this.#latestAt : this.#compare()
  }

  /**
   * Calls `run` soon after a clock has jumped, also when nobody asks for the time. The answer ends
   * that.
   */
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
    // Whichever way it was set, so much may have passed: a machine that was stopped from outside
    // gets its wall clock set afterwards.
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
    if (passed > TELL_MS) queueMicrotask(() => this.#tell())
    return this.#latestAt
  }

  #tell(): void {
    for (const listener of this.#listeners) listener()
  }
}
