// The clocks of one host (PROTOCOL 0, A1). The monotonic clock runs too fast or too slow by up to the drift bound ρ.
// That clock stops while the host is suspended, unless a third clock counts the suspension. The wall clock may jump.
// From such a jump, the host detects that more time may have passed than the monotonic clock shows.
import type { Kernel } from './kernel.ts'

/** True time when a run begins, ms since 1970. */
export const WALL_AT_START_MS = 1_700_000_000_000

export class NodeClock {
  readonly #kernel: Kernel
  #rate: number
  #baseTrue: number
  #baseLocal: number
  /** The offset of this process's clock from the host's clock, which keeps running between processes. */
  #processMs = 0
  /** The amount by which the real elapsed time may exceed `now`, according to a comparison of the host's clocks. */
  doubtMs: number
  /** Added to true time for the wall clock. */
  wallOffsetMs: number
  /**
   * After a suspension that no clock revealed, the host may wrongly rely on an expired lease or lock. That risk lasts
   * until this true time.
   */
  #deceivedUntil = -Infinity
  /** The number of sleeps in which the monotonic clock was stopped. */
  sleeps = 0

  constructor(kernel: Kernel, rate: number, offsetMs: number, wallOffsetMs: number) {
    this.#kernel = kernel
    this.#rate = rate
    this.#baseTrue = kernel.now
    this.#baseLocal = offsetMs
    this.wallOffsetMs = wallOffsetMs
    // Treat the wall clock's initial offset as an earlier jump, so that it counts toward the clock uncertainty.
    this.doubtMs = Math.abs(wallOffsetMs)
  }

  /** The current reading of the process's monotonic clock. */
  now(): number {
    return this.#baseLocal + (this.#kernel.now - this.#baseTrue) * this.#rate
  }

  /** The monotonic clock that all processes of this host share. */
  machine(): number {
    return this.now() - this.#processMs
  }

  /** Advances the host's clocks by `ms` beyond true time, without its processes noticing. */
  skipMachine(ms: number): void {
    this.#processMs -= ms
  }

  wall(): number {
    return WALL_AT_START_MS + this.#kernel.now + this.wallOffsetMs
  }

  /** The latest possible current time, as far as the host can tell. */
  latest(): number {
    return this.now() + this.doubtMs
  }

  /** Moves the wall clock by `byMs`. The host cannot distinguish this jump from a suspension. */
  setWall(byMs: number): void {
    this.wallOffsetMs += byMs
    this.doubtMs += Math.abs(byMs)
  }

  /**
   * Wakes the host after a suspension of `ms`, during which its monotonic clock was stopped. If `isNotified` is true, the
   * wall clock reveals the suspension. Otherwise the host may keep relying on an expired grant, such as a lease.
   * `beliefMs` is the duration of such a grant, and so bounds that period.
   */
  wake(ms: number, isNotified: boolean, beliefMs: number): void {
    this.sleeps++
    const lostMs = ms * this.#rate
    this.#baseLocal -= lostMs
    if (isNotified) {
      this.doubtMs += lostMs
      return
    }
    this.wallOffsetMs -= ms
    this.#deceivedUntil = this.#kernel.now + this.trueDuration(beliefMs)
  }

  get deceived(): boolean {
    return this.#kernel.now < this.#deceivedUntil
  }

  /** True time at which this clock will show `local`. */
  trueTimeOf(local: number): number {
    return this.#baseTrue + (local - this.#baseLocal) / this.#rate
  }

  /** Converts a duration of `localMs`, as measured by this clock, to true time. */
  trueDuration(localMs: number): number {
    return localMs / this.#rate
  }

  /** Changes the clock's rate without a jump in its value. */
  setRate(rate: number): void {
    this.#baseLocal = this.now()
    this.#baseTrue = this.#kernel.now
    this.#rate = rate
  }

  /** The clock of a restarted process starts at an arbitrary value. */
  restart(offsetMs: number): void {
    this.#processMs = offsetMs - this.machine()
    this.#baseTrue = this.#kernel.now
    this.#baseLocal = offsetMs
  }
}
