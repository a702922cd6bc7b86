// The random choices from which a program is drawn.
import { seeded } from '../../kit/random.mjs'

/** Whether version `a` is older than version `b`. */
export const isOlder = (a, b) => a.localeCompare(b, 'en', { numeric: true }) < 0

export class Draw {
  #random
  #release

  /** The program may use only what `release` has. */
  constructor(seed, release) {
    this.#random = seeded(seed)
    this.#release = release
  }

  /** Whether the program may use a feature that first appeared in this release. */
  has(since) {
    return !isOlder(this.#release, since)
  }

  chance(probability) {
    return this.#random() < probability
  }

  /** Both bounds are inclusive. */
  int(least, most) {
    return least + Math.floor(this.#random() * (most - least + 1))
  }

  pick(choices) {
    return choices[this.int(0, choices.length - 1)]
  }

  times(least, most, make) {
    return Array.from({ length: this.int(least, most) }, (_, index) => make(index))
  }

  /** Returns a subset that is not empty. */
  some(choices, probability) {
    const chosen = choices.filter(() => this.chance(probability))
    return chosen.length > 0 ? chosen : [this.pick(choices)]
  }

  /** Takes pairs of a weight and a function, and calls one of the functions. A weight of `false` excludes its pair. */
  oneOf(...choices) {
    let rest = this.#random() * choices.reduce((sum, [weight]) => sum + Number(weight), 0)
    return choices.find(([weight]) => (rest -= Number(weight)) < 0)[1]()
  }
}
