// Tracks which numbers of a growing sequence have arrived (PROTOCOL 5 R1, 6). All numbers below a low-water mark have
// arrived. A number that arrives in order advances the mark. Numbers that arrive early are kept as ranges above the
// mark, within a window. The design follows Ignite's partition counters.
import { assert } from './assert.ts'

/** [from, to): exclusive end. */
export type Range = readonly [from: number, to: number]

/**
 * Tracks which numbers of a growing sequence have arrived. The counter stores a low-water mark, below which all numbers
 * have arrived, and the ranges that have arrived above the mark. An in-order addition costs two comparisons.
 */
export class RangeCounter {
  /** The low-water mark: all numbers below it have arrived. */
  low: number
  /**
   * The ranges above `low`, flattened as from, to, from, to, … They are in ascending order, and no range touches the
   * next.
   */
  readonly #above: number[] = []
  readonly #window: number

  /** Numbers at or above `low` + `window` are rejected, unless they follow the low-water mark without a gap. */
  constructor(low: number, window = Infinity) {
    this.low = low
    this.#window = window
  }

  /** Whether there are no gaps, which means no ranges above the mark. */
  get whole(): boolean {
    return this.#above.length === 0
  }

  /** Adds [from, to). Returns true if the range was accepted and contained a new number. */
  add(from: number, to: number): boolean {
    if (from > this.low) return this.#addAbove(from, to)
    if (to <= this.low) return false
    this.low = to
    if (this.#above.length > 0) this.#absorb()
    return true
  }

  /** Whether all of [from, to) has arrived. */
  has(from: number, to: number): boolean {
    if (to <= this.low) return true
    const at = this.#reaching(to)
    return at < this.#above.length && this.#above[at]! <= Math.max(from, this.low)
  }

  /** The lowest `max` ranges above the mark, ascending. */
  ranges(max = Infinity): Range[] {
    const ranges: Range[] = []
    for (let i = 0; i < this.#above.length && ranges.length < max; i += 2)
      ranges.push([this.#above[i]!, this.#above[i + 1]!])
    return ranges
  }

  /** The missing ranges below `end`, ascending. */
  holes(end: number): Range[] {
    const holes: Range[] = []
    let from = this.low
    for (let i = 0; i < this.#above.length && this.#above[i]! < end; i += 2) {
      holes.push([from, this.#above[i]!])
      from = this.#above[i + 1]!
    }
    if (from < end) holes.push([from, end])
    return holes
  }

  /** Forgets everything and begins at `low`, with `ranges` above it. */
  reset(low: number, ranges: readonly Range[] = []): void {
    this.low = low
    if (this.#above.length > 0) this.#above.length = 0
    for (let i = 0; i < ranges.length; i++) this.add(ranges[i]![0], ranges[i]![1])
  }

  #addAbove(from: number, to: number): boolean {
    assert(from < to, 'a range is not empty')
    if (to - this.low > this.#window) return false
    const above = this.#above
    // An early range usually comes after all existing ranges.
    const at = above.length > 0 && above[above.length - 1]! < from ? above.length : this.#reaching(from)
    let end = at
    while (end < above.length && above[end]! <= to) end += 2
    if (end === at) {
      above.splice(at, 0, from, to)
      return true
    }
    if (above[at]! <= from && to <= above[at + 1]!) return false
    const last = Math.max(to, above[end - 1]!)
    above.splice(at, end - at, Math.min(from, above[at]!), last)
    return true
  }

  /** Merges the ranges that the advanced mark has reached. */
  #absorb(): void {
    const above = this.#above
    let n = 0
    while (n < above.length && above[n]! <= this.low) {
      if (above[n + 1]! > this.low) this.low = above[n + 1]!
      n += 2
    }
    if (n > 0) above.splice(0, n)
  }

  /** The position of the first range that ends at or after `number`. */
  #reaching(number: number): number {
    let low = 0
    let high = this.#above.length / 2
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#above[2 * middle + 1]! < number) low = middle + 1
      else high = middle
    }
    return 2 * low
  }
}
