// The only source of randomness in a run. Each component forks its own stream, so that a change in one does not alter
// the random choices of the others.
import { SeededRandom } from '@coppice/protocol'

export class Prng extends SeededRandom {
  /** Integer in [0, n). */
  int(n: number): number {
    return Math.floor(this.next() * n)
  }

  chance(probability: number): boolean {
    return this.next() < probability
  }

  pick<T>(list: readonly T[]): T {
    return list[this.int(list.length)]!
  }

  /** A new list in random order. */
  shuffle<T>(list: readonly T[]): T[] {
    const out = list.slice()
    for (let i = out.length - 1; i > 0; i--) {
      const j = this.int(i + 1)
      const kept = out[i]!
      out[i] = out[j]!
      out[j] = kept
    }
    return out
  }

  /** Exponential with this mean. */
  exponential(mean: number): number {
    return -mean * Math.log(1 - this.next())
  }

  /** An independent stream. */
  fork(): Prng {
    return new Prng(Math.floor(this.next() * 0x1_0000_0000) + Math.floor(this.next() * 0x1f_ffff) * 0x1_0000_0000)
  }
}
