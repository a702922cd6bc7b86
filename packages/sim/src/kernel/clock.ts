// One machine's clocks (PROTOCOL 0, A1): a monotonic clock that runs up to ρ too fast or too slow,
// and stands still while the machine sleeps unless a third clock counts that; and a wall clock that
// may jump, which is how the machine tells that time may have passed.
import type { Kernel } from './kernel.js'

/** True time when a run begins, ms since 1970. */
export const WALL_AT_START_MS = 1_700_000_000_000

export class NodeClock {
  readonly #kernel: Kernel
  #rate: number
  #baseTrue: number
  #baseLocal: number
  /**
   * What this process's clock shows more than the machine's, which runs on while no process does.
   */
  #processMs = 0
  /**
   * How much more than `now` may have passed, as the machine's clocks tell when they are compared.
   */
  doubtMs: number
  /** Added to true time for the wall clock. */
  wallOffsetMs: number
  /**
   * Until this true time something may be believed that is over: the machine slept, and no clock of
   * it has told.
   */
  #deceivedUntil = -Infinity
  /** Sleeps in which the monotonic clock stood still. */
  sleeps = 0

  constructor(kernel: Kernel, rate: number, offsetMs: number, wallOffsetMs: number) {
    this.#kernel = kernel
    this.#rate = rate
    this.#baseTrue = kernel.now
    this.#baseLocal = offsetMs
    this.wallOffsetMs = wallOffsetMs
    // It was set to that once.
    this.doubtMs = Math.abs(wallOffsetMs)
  }

  /** H_p now. */
  now(): number {
    return this.#baseLocal + (this.#kernel.now - this.#baseTrue) * this.#rate
  }

  /** The monotonic clock that all processes of this machine share. */
  machine(): number {
    return this.now() - this.#processMs
  }

  /** The machine's clocks run ahead of true time by so much, and its processes notice nothing. */
  skipMachine(ms: number): void {
    this.#processMs -= ms
  }

  wall(): number {
    return WALL_AT_START_MS + this.#kernel.now + this.wallOffsetMs
  }

  /** The latest that it can be, as far as the machine can tell. */
  latest(): number {
    return this.now() + this.doubtMs
  }

  /** Somebody sets the wall clock. Nobody can tell that from a sleep. */
  setWall(byMs: number): void {
    this.wallOffsetMs += byMs
    this.doubtMs += Math.abs(byMs)
  }

  /**
   * The machine wakes after a sleep of `ms`, in which its monotonic clock stood still. Its wall
   * clock tells of it, or nothing does: then what lasts `beliefMs` from its confirmation may be
   * believed for so long too much.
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

  /** Runs on at another rate; the value is continuous. */
  setRate(rate: number): void {
    this.#baseLocal = this.now()
    this.#baseTrue = this.#kernel.now
    this.#rate = rate
  }

  /** A restarted process's clock begins anywhere. */
  restart(offsetMs: number): void {
    this.#processMs = offsetMs - this.machine()
    this.#baseTrue = this.#kernel.now
    this.#baseLocal = offsetMs
  }
}
