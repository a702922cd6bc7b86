// Turns edits of a string into splices that begin and end at grapheme boundaries. This runs only where
// an edit is made, never in a merge, so it can use the platform's Unicode tables.
import { diffIndices } from 'node-diff3'
import { matchLength } from '../delta.ts'
import type { Chars } from '../structure/chars.ts'
import { FEW_STEPS, MAX_CUT_DEPTH, partition, stepsOf, type Three, tokenCodes } from './partition.ts'
import { words } from './tokens.ts'

/** Replaces the characters in [from, to) with `text`. */
export interface Splice {
  readonly from: number
  readonly to: number
  readonly text: string
}

/** The number of characters that are examined on either side of a position. The search stops earlier at a space. */
const CONTEXT = 2_048

let segmenter: Intl.Segmenter | undefined

/** Returns the grapheme that contains the position, or an empty range if the position is a boundary. */
function graphemeAround(text: Chars, at: number): readonly [from: number, to: number] {
  if (at === 0 || at === text.length) return [at, at]
  const previous = text.charCodeAt(at - 1)
  // Below U+0300 only CR LF forms a grapheme of two characters.
  if (previous < 0x300 && previous !== 0x0d && text.charCodeAt(at) < 0x300) return [at, at]
  let start = Math.max(0, at - CONTEXT)
  start += Math.max(0, text.slice(start, at).lastIndexOf(' '))
  segmenter ??= new Intl.Segmenter(undefined, { granularity: 'grapheme' })
  const { index, segment } = segmenter
    .segment(text.slice(start, Math.min(text.length, at + CONTEXT)))
    .containing(at - start)!
  return start + index === at ? [at, at] : [start + index, start + index + segment.length]
}

/**
 * Aligns a splice to graphemes. An insertion inside a grapheme moves to the end of that grapheme, and a deletion is
 * extended to whole graphemes.
 */
export function snapped(value: Chars, { from, to, text }: Splice): Splice {
  const end = graphemeAround(value, to)[1]
  return { from: from === to ? end : graphemeAround(value, from)[0], to: end, text }
}

/**
 * Extends the ordered splices that turn `before` into `after` until their ends are grapheme boundaries in both strings.
 * Splices that then touch are joined. Adding a skin tone or an accent thus replaces the whole grapheme, so the addition
 * cannot combine with a concurrent change of the same grapheme.
 */
export function widened(before: Chars, splices: readonly Splice[], after: Chars): readonly Splice[] {
  const isBoundary = (text: Chars, at: number): boolean => graphemeAround(text, at)[0] === at
  // Whether `at` is a grapheme boundary in both strings. Position `at` in `before` corresponds to `at + shift` in
  // `after`.
  const isCut = (at: number, shift: number): boolean => isBoundary(before, at) && isBoundary(after, at + shift)
  const result: Splice[] = []
  let shift = 0
  for (let i = 0; i < splices.length;) {
    let from = splices[i]!.from
    while (!isCut(from, shift)) from--
    const start = from + shift
    let to: number
    do {
      const splice = splices[i++]!
      shift += splice.text.length - (splice.to - splice.from)
      to = splice.to
      while (to !== splices[i]?.from && !isCut(to, shift)) to++
    } while (to === splices[i]?.from)
    result.push({ from, to, text: after.slice(start, to + shift) })
  }
  return result
}

/** Returns the splices that turn `before` into `after`, ordered by position. */
export function splicesBetween(before: string, after: string): readonly Splice[] {
  const whole = trimmed(before, { from: 0, to: before.length, text: after })
  if (whole.from === whole.to || whole.text === '')
    return whole.from === whole.to && whole.text === '' ? [] : [aligned(before, whole)]
  const { encode, table } = tokenCodes()
  const decode = (codes: readonly number[]): string => codes.map((code) => table[code]!).join('')
  const splices: Splice[] = []
  let at = whole.from
  const visit = (three: Three, depth: number): void => {
    const [old, , next] = three
    const isCheap = stepsOf(three) <= FEW_STEPS
    const parts = isCheap || depth === MAX_CUT_DEPTH ? [] : partition(three)
    if (parts.length > 1) return parts.forEach((part) => visit(part, depth + 1))
    const offsets = [at]
    for (const code of old) offsets.push((at += table[code]!.length))
    const hunks = isCheap ? diffIndices([...old], [...next]) : [{ buffer1: [0, old.length], buffer2Content: next }]
    for (const { buffer1, buffer2Content } of hunks) {
      const [start, length] = buffer1 as unknown as [number, number]
      splices.push({ from: offsets[start]!, to: offsets[start + length]!, text: decode(buffer2Content) })
    }
  }
  const old = encode(words(before.slice(whole.from, whole.to)))
  visit([old, old, encode(words(whole.text))], 0)
  return splices.map((splice) => trimmed(before, splice)).filter(({ from, to, text }) => from < to || text !== '')
}

/** Returns the insertions, ordered by position, that fully explain some of the replacements from `before` to `after`. */
export function insertionsBetween(before: string, after: string): readonly Splice[] {
  return splicesBetween(before, after).flatMap(({ from, to, text }) => {
    if (from === to) return []
    const insertions: Splice[] = []
    let [at, rest] = [from, text]
    for (const kept of before.slice(from, to)) {
      const found = rest.indexOf(kept)
      if (found < 0) return []
      insertions.push({ from: at, to: at, text: rest.slice(0, found) })
      at += kept.length
      rest = rest.slice(found + kept.length)
    }
    return [...insertions, { from: to, to, text: rest }].filter((each) => each.text !== '' && each.text.isWellFormed())
  })
}

/**
 * Moves an insertion or a deletion of several words back to the start of a word, if that has the same result. Removing
 * the first line of `two\nthree` thus deletes `two\n` rather than `wo\nt`, and leaves the other word whole.
 */
function aligned(value: string, splice: Splice): Splice {
  const { from, to, text } = splice
  const piece = text || value.slice(from, to)
  if (!/\s/.test(piece)) return splice
  for (let n = 0; n <= piece.length; n++) {
    if (n === from || /\s/.test(value[from - n - 1]!))
      return { from: from - n, to: to - n, text: text && value.slice(from - n, from) + text.slice(0, text.length - n) }
    if (value[from - n - 1] !== piece[piece.length - n - 1]) break
  }
  return splice
}

/** Removes from a splice the characters at either end that it does not change. */
function trimmed(value: string, { from, to, text }: Splice): Splice {
  const max = Math.min(to - from, text.length)
  const prefix = Math.min(max, matchLength(value, from, text, 0))
  let suffix = 0
  while (prefix + suffix < max && value[to - 1 - suffix] === text[text.length - 1 - suffix]) suffix++
  return { from: from + prefix, to: to - suffix, text: text.slice(prefix, text.length - suffix) }
}
