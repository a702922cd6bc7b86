// Finds and applies deltas on the stored JSON of a shared text without building that JSON. Both skip the chunks that a
// change leaves alone. Their results are exactly those of `deltaOf` and `applyDelta` on the whole JSON, because stores
// keep these results in their replicated state.
import {
  type Delta,
  deltaOfChars,
  firstAbove,
  isDeltaOf,
  matchLength,
  MIN_MATCH,
  type Search,
  searchIn,
} from '../delta.ts'
import type { Json } from '../elements/element.ts'
import type { Chars } from '../structure/chars.ts'
import { beginsRun, type Chunk, ChunkWriter, type Piece, pieceOf, RunList, runsOf } from './run-list.ts'
import type { TextRun } from './runs.ts'

/** A search compares every SAMPLE_STEP-th character before it reads a piece. This divides MIN_MATCH. */
const SAMPLE_STEP = 8
/** After this many scans of the samples, or reads of pieces, an index of all pieces is faster. */
const MAX_PROBES = 400

/**
 * The stored JSON of a RunList. It consists of parts: part 2i is the text before the body of chunk i, which is empty
 * inside a run, part 2i + 1 is that body, and the last part closes the JSON.
 */
export class StoredRuns implements Chars {
  readonly length: number
  readonly #chunks: readonly Chunk[]
  /** The position of each part. */
  readonly #starts = [0]

  constructor({ chunks, storedLength }: RunList) {
    this.length = storedLength
    this.#chunks = chunks
    for (let i = 0, at = -2; i < chunks.length; i++) {
      if (beginsRun(chunks, i)) at += chunks[i]!.pieces[0]!.headChars
      this.#starts.push(at, (at += chunks[i]!.bodyChars))
    }
  }

  charCodeAt(at: number): number {
    const part = this.#partAt(at)
    return this.#text(part).charCodeAt(at - this.#starts[part]!)
  }

  slice(from: number, to: number): string {
    const end = Math.min(to, this.length)
    if (end - from === this.length) return JSON.stringify(runsOf(this.#chunks))
    let text = ''
    for (let part = this.#partAt(from); from + text.length < end; part++)
      text += this.#text(part).slice(from + text.length - this.#starts[part]!, end - this.#starts[part]!)
    return text
  }

  /** Like `deltaOf` from this JSON to `next`. */
  deltaTo(next: StoredRuns, maxLiteral: number): Delta | undefined {
    return deltaOfChars(
      this,
      next,
      maxLiteral,
      (from, at) => this.#matchLength(from, next, at),
      () => this.#search(),
    )
  }

  /**
   * Applies a delta, and reads the result. `read` parses and validates an array of runs. Only the text between the
   * chunks that the delta copies is parsed. Returns undefined or throws if the result is not valid, and in some unusual
   * valid cases. The caller must then apply the delta to the whole JSON, which also yields the proper error.
   */
  patched(delta: Json, maxChars: number, read: (json: string) => readonly TextRun[]): RunList | undefined {
    if (!isDeltaOf(delta, this.length, maxChars)) return undefined
    const writer = new ChunkWriter()
    // `gap` is the new JSON after the last copied chunk. It is completed with a placeholder character at each end where
    // it meets a chunk, so that it is an array of runs.
    let gap = ''
    let isFirst = true
    const writeGap = (isLast: boolean): TextRun => {
      const runs = [...read(isLast ? gap : `${gap} "]]`)]
      const last = runs.at(-1)!
      if (!isLast) runs[runs.length - 1] = [last[0], last[1], last[2].slice(0, -1)]
      if (!isFirst) runs[0] = [runs[0]![0], runs[0]![1] + 1, runs[0]![2].slice(1)]
      writer.runs(runs)
      return last
    }
    for (const part of delta) {
      if (typeof part === 'string') {
        gap += part
        continue
      }
      const end = part[0] + part[1]
      let at = part[0]
      let i = firstAbove(this.#starts, at - 1) >>> 1
      for (let isAligned = false; i < this.#chunks.length && this.#starts[2 * i + 2]! <= end; i++) {
        const chunk = this.#chunks[i]!
        let first = chunk.pieces[0]!
        if (isAligned) writer.chunk(chunk)
        else {
          gap += this.slice(at, this.#starts[2 * i + 1]!)
          const [id, offset, text] = writeGap(false)
          // In a repetitive text, a delta can copy equal characters that have other ids.
          if (id === first.writer && offset + text.length - 1 === first.offset) writer.chunk(chunk)
          else {
            writer.piece((first = pieceOf(id, offset + text.length - 1, first.text)))
            writer.part(chunk, first.text.length)
          }
          isFirst = false
        }
        const last: Piece = chunk.pieces.length > 1 ? chunk.pieces.at(-1)! : first
        isAligned = last === chunk.pieces.at(-1)
        const isNextCopied = isAligned && i + 1 < this.#chunks.length && this.#starts[2 * i + 4]! <= end
        if (!isNextCopied) gap = `[[${JSON.stringify(last.writer)},${last.offset + last.text.length - 1}," `
        at = this.#starts[2 * i + 2]!
      }
      gap += this.slice(at, end)
    }
    writeGap(true)
    return RunList.of(writer.finish())
  }

  #matchLength(from: number, next: StoredRuns, at: number): number {
    let n = 0
    while (from + n < this.length && at + n < next.length) {
      let [a, b] = [this.#partAt(from + n), next.#partAt(at + n)]
      const [i, j] = [from + n - this.#starts[a]!, at + n - next.#starts[b]!]
      const isShared = (): boolean => a >>> 1 < this.#chunks.length && this.#chunks[a >>> 1] === next.#chunks[b >>> 1]
      if (i === j && a % 2 === 1 && b % 2 === 1 && isShared()) {
        for (; isShared(); a += 2) b += 2
        n = this.#starts[a - 1]! - from
        continue
      }
      const [x, y] = [this.#text(a), next.#text(b)]
      const same = matchLength(x, i, y, j)
      n += same
      if (i + same < x.length && j + same < y.length) break
    }
    return n
  }

  /**
   * Like `searchIn`. A long deletion needs a few searches, and so does a keystroke among runs with long writer ids.
   * Scanning samples of the text is much faster for them than building it and an index.
   */
  #search(): Search {
    const sums = new Int32Array(Math.floor(this.length / MIN_MATCH))
    const mixed = (sum: number, code: number): number => (Math.imul(sum, 1_021) + code) | 0
    for (let part = 0, at = 0, n = 0, sum = 0; n < sums.length; part++) {
      const text = this.#text(part)
      for (let i = at - this.#starts[part]!; i < text.length && n < sums.length; i += SAMPLE_STEP) {
        sum = mixed(sum, text.charCodeAt(i))
        at += SAMPLE_STEP
        if (at % MIN_MATCH !== 0) continue
        sums[n++] = sum
        sum = 0
      }
    }
    let probes = 0
    let indexed: Search | undefined
    return (piece) => {
      let sum = 0
      for (let i = 0; i < MIN_MATCH; i += SAMPLE_STEP) sum = mixed(sum, piece.charCodeAt(i))
      for (let n = -1; probes++ < MAX_PROBES;) {
        n = sums.indexOf(sum, n + 1)
        if (n < 0) return -1
        if (this.slice(n * MIN_MATCH, (n + 1) * MIN_MATCH) === piece) return n * MIN_MATCH
      }
      return (indexed ??= searchIn(this.slice(0, this.length)))(piece)
    }
  }

  #partAt(at: number): number {
    return firstAbove(this.#starts, at) - 1
  }

  #text(part: number): string {
    const chunk = this.#chunks[part >>> 1]
    if (chunk === undefined) return part === 0 ? '[]' : '"]]'
    if (part % 2 === 1) return chunk.body
    if (!beginsRun(this.#chunks, part >>> 1)) return ''
    const { head } = chunk
    return part === 0 ? `[${head.slice(3)}` : head
  }
}
