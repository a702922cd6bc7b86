// The random numbers of a workload. The generator is seeded, so that two runs choose the same keys, and it is fast,
// because it runs inside the measured code. It is xoshiro128** (Blackman and Vigna), with the state derived from the
// seed by splitmix32.

export class Random {
  #a: number
  #b: number
  #c: number
  #d: number

  constructor(seed: number) {
    let state = seed | 0
    const spread = (): number => {
      state = (state + 0x9e3779b9) | 0
      return mix32(state)
    }
    this.#a = spread()
    this.#b = spread()
    this.#c = spread()
    this.#d = spread()
  }

  /** Returns an unsigned 32-bit integer. */
  bits(): number {
    const b = this.#b
    const scaled = Math.imul(b, 5)
    const result = Math.imul((scaled << 7) | (scaled >>> 25), 9)
    this.#c ^= this.#a
    this.#d ^= b
    this.#b = b ^ this.#c
    this.#a ^= this.#d
    this.#c ^= b << 9
    this.#d = (this.#d << 11) | (this.#d >>> 21)
    return result >>> 0
  }

  /** Returns a number in [0, 1) with 53 random bits. */
  fraction(): number {
    return (this.bits() * 0x200000 + (this.bits() >>> 11)) / 0x20000000000000
  }

  /** Returns an integer in [0, `end`). */
  below(end: number): number {
    return Math.floor(this.fraction() * end)
  }
}

/**
 * A 32-bit integer hash. Every bit of the result depends on every bit of `x`, and different inputs give different
 * results.
 */
export function mix32(x: number): number {
  let h = x
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}
