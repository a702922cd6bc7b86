// Measures how long a process has waited for the answer to a keep-alive. It counts ticks instead of reading the clock,
// because a blocked event loop or a skip of an embedded cluster moves the clock although the store would have answered.
import type { Clock, Millis } from '@coppice/protocol'

const TICK_MS = 500

export class Silence {
  readonly #clock: Clock
  #ticks = 0
  #cancelTick: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get ms(): Millis {
    return this.#ticks * TICK_MS
  }

  /** Has no effect if the silence has already begun. */
  begin(): void {
    this.#cancelTick ??= this.#clock.after(TICK_MS, () => {
      this.#ticks++
      this.#cancelTick = undefined
      this.begin()
    })
  }

  end(): void {
    this.#cancelTick?.()
    this.#cancelTick = undefined
    this.#ticks = 0
  }
}
