// Encodes a string as pieces of another string with literal text between them. The encoder makes one
// pass, and a long string with small edits in several places has a short delta. Stores keep deltas
// in their replicated state, so the encoder's output for given inputs must never change.
import { invalid, MergeError } from './errors.ts'
import { MESSAGES } from './messages.ts'
import type { Chars } from './structure/chars.ts'

/** The parts of a string, in order: literal text, or `[from, length]` for a piece of the base string. */
export type Delta = readonly (string | readonly [from: number, length: number])[]

/** The shortest match that is worth a reference, in characters. */
export const MIN_MATCH = 24
/**
 * For the first NEAR_SEARCHES positions of unmatched text, the encoder searches only the NEAR characters of the base
 * that follow the last match.
 */
const NEAR = 1_000
const NEAR_SEARCHES = 200
/** Long matches are extended in blocks of this many characters, which the engine compares natively. */
const BLOCK = 512

/**
 * Returns the delta that turns `base` into `next`, or undefined if it would be no shorter than `next`
 * or would contain more than about `maxLiteral` characters of literal text.
 */
export function deltaOf(base: string, next: string, maxLiteral = Infinity): Delta | undefined {
  return deltaOfChars(
    base,
    next,
    maxLiteral,
    (from, at) => matchLength(base, from, next, at),
    () => searchIn(base),
  )
}

/** Returns the first multiple of MIN_MATCH at which a text has these MIN_MATCH characters, or -1. */
export type Search = (piece: string) => number

/** Like `deltaOf`, for texts that are read in parts. `matching` is their `matchLength`, and `searching` is `searchIn(base)`. */
export function deltaOfChars(
  base: Chars,
  next: Chars,
  maxLiteral: number,
  matching: (inBase: number, inNext: number) => number,
  searching: () => Search,
): Delta | undefined {
  const delta: (string | [number, number])[] = []
  let search: Search | undefined
  // `encoded` is the length of the prefix of `next` that is already encoded. `expected` is the position in `base` at
  // which the last match ended.
  let encoded = 0
  let expected = 0
  let misses = 0
  // The NEAR characters of `base` from `expected` on.
  let nearby: string | undefined
  for (let at = 0; at + MIN_MATCH <= next.length;) {
    const piece = next.slice(at, at + MIN_MATCH)
    let from = -1
    nearby ??= base.slice(expected, Math.min(base.length, expected + NEAR))
    if (nearby.startsWith(piece)) from = expected
    else if (at - encoded < NEAR_SEARCHES) {
      const near = nearby.indexOf(piece)
      if (near >= 0) from = expected + near
    } else from = (search ??= searching())(piece)
    if (from < 0) {
      if (++misses > maxLiteral) return undefined
      at++
      continue
    }
    while (at > encoded && from > 0 && base.charCodeAt(from - 1) === next.charCodeAt(at - 1)) {
      at--
      from--
    }
    const length = matching(from, at)
    if (at > encoded) delta.push(next.slice(encoded, at))
    delta.push([from, length])
    expected = from + length
    nearby = undefined
    encoded = at += length
  }
  if (encoded < next.length) delta.push(next.slice(encoded, next.length))
  const { length } = JSON.stringify(delta)
  return length < next.length || length < JSON.stringify(next.slice(0, next.length)).length ? delta : undefined
}

/** Returns the length of the common prefix of `a.slice(i)` and `b.slice(j)`. */
export function matchLength(a: string, i: number, b: string, j: number): number {
  const max = Math.min(a.length - i, b.length - j)
  let n = 0
  while (n + BLOCK <= max && a.slice(i + n, i + n + BLOCK) === b.slice(j + n, j + n + BLOCK)) n += BLOCK
  while (n < max && a.charCodeAt(i + n) === b.charCodeAt(j + n)) n++
  return n
}

/** Indexes the base by aligned pieces, to find text that was moved or that follows a long deletion. */
export function searchIn(base: string): Search {
  const offsets = new Map<string, number>()
  for (let at = 0; at + MIN_MATCH <= base.length; at += MIN_MATCH) {
    const piece = base.slice(at, at + MIN_MATCH)
    if (!offsets.has(piece)) offsets.set(piece, at)
  }
  return (piece) => offsets.get(piece) ?? -1
}

/**
 * Returns the string that `delta` encodes. Throws a MergeError if `delta` is not a delta of `base`, or
 * if the result would have more than `longest` characters.
 */
export function applyDelta(base: string, delta: unknown, longest = Infinity): string {
  if (!Array.isArray(delta)) throw invalid(MESSAGES.notArray('a delta'))
  const pieces: string[] = []
  let length = 0
  for (const each of delta as readonly unknown[]) {
    const piece = typeof each === 'string' ? each : pieceOf(base, each)
    length += piece.length
    if (length > longest) throw new MergeError('TOO_LARGE', `the delta produces more than ${longest} characters`)
    pieces.push(piece)
  }
  return pieces.join('')
}

function pieceOf(base: string, reference: unknown): string {
  if (!isRangeOf(reference, base.length)) throw invalid(MESSAGES.wrongDeltaBase())
  return base.slice(reference[0], reference[0] + reference[1])
}

function isRangeOf(part: unknown, baseLength: number): part is readonly [from: number, length: number] {
  const isPair = Array.isArray(part) && part.length === 2 && part.every((n) => Number.isSafeInteger(n) && n >= 0)
  return isPair && part[0] + part[1] <= baseLength
}

/** Whether `applyDelta` accepts a delta for a base of this length. */
export function isDeltaOf(delta: unknown, baseLength: number, longest: number): delta is Delta {
  if (!Array.isArray(delta) || !delta.every((part) => typeof part === 'string' || isRangeOf(part, baseLength)))
    return false
  return (delta as Delta).reduce((sum, part) => sum + (typeof part === 'string' ? part.length : part[1]), 0) <= longest
}

/**
 * Combines one or more valid deltas, which apply one after another, into a single delta. It splits the list in halves
 * recursively, so that each piece is copied only a logarithmic number of times.
 */
export function composeDeltas(deltas: readonly Delta[]): Delta {
  if (deltas.length === 1) return deltas[0]!
  const middle = deltas.length >>> 1
  const [first, second] = [composeDeltas(deltas.slice(0, middle)), composeDeltas(deltas.slice(middle))]
  const ends: number[] = []
  for (const part of first) ends.push((ends.at(-1) ?? 0) + (typeof part === 'string' ? part.length : part[1]))
  const result: Delta[number][] = []
  for (const part of second) {
    if (typeof part === 'string') {
      result.push(part)
      continue
    }
    const end = part[0] + part[1]
    for (let at = part[0], i = firstAbove(ends, at); at < end; i++) {
      const source = first[i]!
      const offset = at - (ends[i - 1] ?? 0)
      const length = Math.min(end, ends[i]!) - at
      result.push(typeof source === 'string' ? source.slice(offset, offset + length) : [source[0] + offset, length])
      at += length
    }
  }
  return result
}

/** The position of the first number in an ascending array that is greater than `value`. */
export function firstAbove(sorted: readonly number[], value: number): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! <= value) low = middle + 1
    else high = middle
  }
  return low
}
