// A set of character ids of a shared text, kept as ranges of offsets for each writer.
import { firstAbove } from '../delta.ts'
import type { TextRun } from './runs.ts'

export class IdSet {
  /** For each writer, the ascending bounds of its ranges: a start, the end of that range, the next start, and so on. */
  readonly #bounds = new Map<string, number[]>()

  static of(runs: Iterable<TextRun>): IdSet {
    const ranges = [...runs].sort((a, b) => a[1] - b[1])
    const ids = new IdSet()
    for (const [writer, offset, text] of ranges) ids.add(writer, offset, text.length)
    return ids
  }

  static union(sets: readonly IdSet[]): IdSet {
    const ids = new IdSet()
    for (const [writer, bounds] of sets.flatMap((each) => [...each.#bounds]))
      for (let i = 0; i < bounds.length; i += 2) ids.add(writer, bounds[i]!, bounds[i + 1]! - bounds[i]!)
    return ids
  }

  /** The number of ids. */
  get size(): number {
    let size = 0
    for (const bounds of this.#bounds.values()) for (const [i, at] of bounds.entries()) size += i % 2 === 0 ? -at : at
    return size
  }

  /** Each writer with its lowest offset. */
  get starts(): readonly (readonly [writer: string, offset: number])[] {
    return [...this.#bounds].map(([writer, bounds]) => [writer, bounds[0]!])
  }

  add(writer: string, offset: number, length: number): void {
    let bounds = this.#bounds.get(writer)
    if (bounds === undefined) this.#bounds.set(writer, (bounds = []))
    const [from, to] = [firstAbove(bounds, offset - 1), firstAbove(bounds, offset + length)]
    bounds.splice(from, to - from, ...(from % 2 === 0 ? [offset] : []), ...(to % 2 === 0 ? [offset + length] : []))
  }

  /** Whether the set has any id of this range. */
  overlaps(writer: string, offset: number, length: number): boolean {
    const bounds = this.#bounds.get(writer)
    if (bounds === undefined) return false
    const next = firstAbove(bounds, offset)
    return next % 2 === 1 || (next < bounds.length && bounds[next]! < offset + length)
  }

  /** Cuts a range of ids into parts that are in the set and parts that are not. `from` and `to` count from `offset`. */
  parts(writer: string, offset: number, length: number): readonly { from: number; to: number; isIn: boolean }[] {
    const bounds = this.#bounds.get(writer) ?? []
    const parts = []
    for (let from = 0, next = firstAbove(bounds, offset); from < length; next++) {
      const to = Math.min(length, (bounds[next] ?? Infinity) - offset)
      parts.push({ from, to, isIn: next % 2 === 1 })
      from = to
    }
    return parts
  }

  /** Returns the characters of `runs` whose ids are in the set. */
  within(runs: readonly TextRun[]): TextRun[] {
    return this.#filtered(runs, true)
  }

  /** Returns the characters of `runs` whose ids are not in the set. */
  without(runs: readonly TextRun[]): TextRun[] {
    return this.#filtered(runs, false)
  }

  #filtered(runs: readonly TextRun[], isKeptIn: boolean): TextRun[] {
    return runs.flatMap(([writer, offset, text]) =>
      this.parts(writer, offset, text.length)
        .filter(({ isIn }) => isIn === isKeptIn)
        .map(({ from, to }): TextRun => [writer, offset + from, text.slice(from, to)]),
    )
  }
}
