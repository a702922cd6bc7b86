// The clocks of one host (PROTOCOL 0, A1). The monotonic clock runs up to ρ too fast or too slow. It stops while the
// host is suspended, unless a third clock counts that time. The wall clock may jump; a jump is how the host detects
// that more time may have passed than the monotonic clock shows.
import type { Kernel } from './kernel.js'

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
   * Until this true time, the host may rely on something that has expired, because it slept and none of its clocks
   * revealed that.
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
    // The initial offset counts as an earlier jump of the wall clock.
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

  /** Sets the wall clock. The host cannot distinguish this from a sleep. */
  setWall(byMs: number): void {
    this.wallOffsetMs += byMs
    this.doubtMs += Math.abs(byMs)
  }

  /**
   * Wakes the host after a sleep of `ms`, during which its monotonic clock was stopped. If `told` is true, the wall
   * clock reveals the sleep. Otherwise the host may keep relying on an expired grant, such as a lease, for up to
   * `beliefMs`, which is the duration of such a grant.
   */
  wake(ms: number, told: boolean, beliefMs: number): void {
    this.sleeps++
    const lostMs = ms * this.#rate
    this.#baseLocal -= lostMs
    if (told) {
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

  /** True duration of `localMs` of this clock. */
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
