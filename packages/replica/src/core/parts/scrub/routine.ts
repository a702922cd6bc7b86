// Runs background work that is written as one function, although it waits for the disk, for peers and for time.
import type { Millis } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'

export type Steps<T = void> = Generator<(resume: () => void) => void, T, void>

/** Waits for the callback that `start` receives, and returns its argument. */
export function* waitFor<T = void>(start: (then: (result: T) => void) => void): Steps<T> {
  let result: T
  yield (resume) =>
    start((given) => {
      result = given
      resume()
    })
  return result!
}

/** Continues between two entries, or never if this core has given up its state. */
export function betweenEntries({ due, role, state }: Pick<Services, 'due' | 'role' | 'state'>): Steps {
  return waitFor((then) => due.between(() => (role.reloading || state.stateless ? undefined : then())))
}

/** Runs steps that never sleep, and passes their result on. */
export function runSteps<T>(steps: Steps<T>, then: (result: T) => void): void {
  const next = steps.next()
  if (next.done === true) then(next.value)
  else next.value(() => runSteps(steps, then))
}

export class Routine {
  /** Infinity unless the routine sleeps. */
  wakeAt: Millis = Infinity
  readonly #steps: Steps
  readonly #onSleep: () => void
  #isAsleep = true

  /** The routine starts asleep. `onSleep` must make sure that `tick` is called at `wakeAt`. */
  constructor(steps: Steps, onSleep: () => void) {
    this.#steps = steps
    this.#onSleep = onSleep
  }

  *sleepUntil(time: Millis): Steps {
    yield () => {
      this.#isAsleep = true
      this.wakeBy(time)
    }
  }

  /** Shortens a sleep. */
  wakeBy(time: Millis): void {
    if (!this.#isAsleep || time >= this.wakeAt) return
    this.wakeAt = time
    this.#onSleep()
  }

  tick(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = Infinity
    this.#isAsleep = false
    this.#resume()
  }

  readonly #resume = (): void => {
    const next = this.#steps.next()
    if (next.done !== true) next.value(this.#resume)
  }
}
