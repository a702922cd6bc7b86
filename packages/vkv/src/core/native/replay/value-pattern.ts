// Compares a JSON value with a pattern (vkv/11). The logs of 0.8.0 contain one for each compared value that omitted a
// generated default.
//
//   pattern:  text · { u8 0 · head · u8 0 · text }
//
// Each text must be there. A head, such as `,"id":`, may be missing, and is otherwise followed by any JSON value. The
// spaces that mark a generated default in the value need not be in a text.
import type { Table } from '../../table/table.ts'
import { countWork } from '../../table/work.ts'

const [SPACE, QUOTE, COMMA, COLON, BACKSLASH] = [0x20, 0x22, 0x2c, 0x3a, 0x5c]
const isOpening = (byte: number): boolean => byte === 0x5b || byte === 0x7b
const isClosing = (byte: number): boolean => byte === 0x5d || byte === 0x7d
const SCANNED_BYTES_SHIFT = 3

/** A longer value never matches, so that the work is in proportion to the operation's size. */
export const longestMatch = (patternBytes: number): number => 8 * patternBytes + 512

/** Whether the key's value matches the pattern in b[start, end). */
export function valueMatches(keys: Table, handle: number, b: Uint8Array, start: number, end: number): boolean {
  const length = keys.valueLengthOf(handle)
  if (length > longestMatch(end - start)) return false
  countWork((length + end - start) >> SCANNED_BYTES_SHIFT)
  return matchesPattern(keys.valueOf(handle), b.subarray(start, end))
}

export function matchesPattern(value: Uint8Array, pattern: Uint8Array): boolean {
  let at = 0
  for (let i = 0, isHead = false; i < pattern.length; i++, isHead = !isHead) {
    let next = at
    let isThere = true
    for (let isQuoted = false, isEscaped = false; i < pattern.length && pattern[i] !== 0; i++) {
      const byte = pattern[i]
      if (!isQuoted && byte !== SPACE && isMark(value, next)) next++
      isThere &&= byte === value[next++]
      if (byte === QUOTE && !isEscaped) isQuoted = !isQuoted
      isEscaped = byte === BACKSLASH && !isEscaped
    }
    if (isThere) at = isHead ? jsonEnd(value, next) : next
    else if (!isHead) return false
  }
  return at + Number(value[at] === SPACE) === value.length
}

/** Whether there is a space before or after a JSON value at this position, which is outside strings. */
function isMark(b: Uint8Array, at: number): boolean {
  if (b[at] !== SPACE) return false
  const [before, after] = [b[at - 1]!, b[at + 1]!]
  return before === COLON || before === COMMA || isOpening(before) || after === COMMA || isClosing(after)
}

/** Returns the end of the JSON value that begins at `at`. */
function jsonEnd(b: Uint8Array, at: number): number {
  for (let depth = 0, isQuoted = false; at < b.length; at++) {
    const byte = b[at]!
    if (byte === BACKSLASH) at++
    else if (byte === QUOTE) isQuoted = !isQuoted
    else if (isQuoted) continue
    else if (depth === 0 && (byte === COMMA || isClosing(byte))) break
    else if (isOpening(byte)) depth++
    else if (isClosing(byte)) depth--
  }
  return at
}
