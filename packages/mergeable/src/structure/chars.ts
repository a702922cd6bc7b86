// Texts that are read in parts, so that a store never builds a long value as one string.
import { type Delta, firstAbove } from '../delta.ts'
import type { MemberIndex } from './member-index.ts'

/** The methods of a string that a search needs. Positions must be within the text. */
export interface Chars {
  readonly length: number
  charCodeAt(at: number): number
  slice(start: number, end: number): string
}

/** The text that results from applying a valid delta to `base`. */
export class DeltaChars implements Chars {
  readonly length: number
  readonly index: MemberIndex | undefined
  readonly #base: Chars
  readonly #delta: Delta
  /** The position of each part of the delta, and the end of the last. */
  readonly #starts = [0]
  /** The part that was read last. */
  #part = 0

  constructor(base: Chars, delta: Delta, index?: MemberIndex) {
    this.index = index
    this.#base = base
    this.#delta = delta
    for (const part of delta)
      this.#starts.push(this.#starts.at(-1)! + (typeof part === 'string' ? part.length : part[1]))
    this.length = this.#starts.at(-1)!
  }

  charCodeAt(at: number): number {
    const offset = this.#seek(at)
    const part = this.#delta[this.#part]!
    return typeof part === 'string' ? part.charCodeAt(offset) : this.#base.charCodeAt(part[0] + offset)
  }

  slice(start: number, end: number): string {
    let text = ''
    while (start + text.length < end) {
      const from = this.#seek(start + text.length)
      const to = Math.min(end, this.#starts[this.#part + 1]!) - this.#starts[this.#part]!
      const part = this.#delta[this.#part]!
      text += typeof part === 'string' ? part.slice(from, to) : this.#base.slice(part[0] + from, part[0] + to)
    }
    return text
  }

  /** Selects the part that contains a position, and returns the offset in that part. */
  #seek(at: number): number {
    const starts = this.#starts
    if (at < starts[this.#part]! || at >= starts[this.#part + 1]!) this.#part = firstAbove(starts, at) - 1
    return at - starts[this.#part]!
  }
}
