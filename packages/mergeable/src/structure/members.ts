// Finds members of maps and records in a stored text. The text is trusted: it has no white space, and its keys are sorted.
import { firstAbove } from '../delta.ts'
import { compareTexts } from '../elements/order.ts'
import type { Chars } from './chars.ts'
import { LONG_CHARS, MemberIndex } from './member-index.ts'
import { type Container, keyedContainerOf, traitsOf } from './traits.ts'

const QUOTE = 0x22
export const COMMA = 0x2c
const BACKSLASH = 0x5c
const OPEN_BRACKET = 0x5b
const CLOSE_BRACKET = 0x5d
const OPEN_BRACE = 0x7b
const CLOSE_BRACE = 0x7d

/** A range of the text: [start, end). */
export interface Range {
  readonly start: number
  readonly end: number
}

/**
 * A member of an object, from the comma before its key to the end of its value. A missing member is represented by the
 * empty range at the position where it would be.
 */
interface Member extends Range {
  readonly key: string
  /** The start of the value, or undefined if the member is missing. */
  readonly valueAt: number | undefined
}

/** A map or a record in a stored text. */
export interface StoredObject {
  readonly text: Chars
  readonly container: Container
  /** The position of the opening brace. */
  readonly at: number
  readonly index: MemberIndex
}

/** Locates the members with these keys, in key order. */
export function membersOf(object: StoredObject, keys: readonly string[]): readonly Member[] {
  const { text } = object
  let start = object.at + 1
  return keys.toSorted(compareTexts).map((key) => {
    start = skipped(object, start, key)
    while (text.charCodeAt(start) !== CLOSE_BRACE) {
      const next = keyOfMember(object, start)
      const order = compareTexts(next.key, key)
      if (order > 0) break
      const member = { ...next, start, end: memberEnd(object, next.key, next.valueAt) }
      start = member.end
      if (order === 0) return member
    }
    return { key, start, end: start, valueAt: undefined }
  })
}

/**
 * Uses the index to skip ahead. Returns the start of the last indexed member that lies after `start` and whose key is
 * at most `key`. Returns `start` if there is no such member.
 */
function skipped({ text, index: { marks } }: StoredObject, start: number, key: string): number {
  // An indexed key after `start` never belongs to the object's first member, so a comma precedes it.
  let low = firstAbove(marks, start)
  let high = marks.length
  // Search with doubling steps before bisecting, because consecutive keys of a long patch are usually close to each
  // other in the text.
  for (let step = 1; low < high; step *= 2) {
    const probe = high === marks.length ? Math.min(low + step, high) - 1 : (low + high) >>> 1
    if (compareTexts(keyAt(text, marks[probe]!).key, key) > 0) high = probe
    else {
      start = marks[probe]! - 1
      low = probe + 1
    }
  }
  return start
}

/** Reads the key of the member that begins at `start`, and lets the index record the key's position. */
function keyOfMember(object: StoredObject, start: number): ReturnType<typeof keyAt> {
  const at = object.text.charCodeAt(start) === COMMA ? start + 1 : start
  object.index.note(at, object.at)
  return keyAt(object.text, at)
}

function keyAt(text: Chars, at: number): { readonly key: string; readonly valueAt: number } {
  const end = stringEnd(text, at)
  const raw = text.slice(at + 1, end - 1)
  return { key: raw.includes('\\') ? (JSON.parse(`"${raw}"`) as string) : raw, valueAt: end + 1 }
}

/** The position after a member's value. A long map, record, text or list is indexed, so that it is scanned only once. */
function memberEnd({ text, container, index }: StoredObject, key: string, valueAt: number): number {
  let child = index.children.get(key)
  if (child === undefined) {
    const end = valueEnd(text, valueAt)
    if (end - valueAt < LONG_CHARS) return end
    const isText = traitsOf(container.typeAt(key)!).chunked !== undefined
    if (!isText && keyedContainerOf(container.typeAt(key)!) === undefined) return end
    index.children.set(key, (child = new MemberIndex()))
    if (isText) child.text = { length: end - valueAt }
  }
  if (child.text !== undefined) return valueAt + child.text.length
  const inner = { text, container: keyedContainerOf(container.typeAt(key)!)!, at: valueAt, index: child }
  let start = child.marks.at(-1) ?? valueAt + 1
  while (text.charCodeAt(start) !== CLOSE_BRACE) {
    const next = keyOfMember(inner, start)
    start = memberEnd(inner, next.key, next.valueAt)
  }
  return start + 1
}

/** Returns the position just after the JSON value that begins at `start`. The value must be a member of an object. */
function valueEnd(text: Chars, start: number): number {
  let depth = 0
  let at = start
  while (at < text.length) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) {
      at = stringEnd(text, at)
      continue
    }
    if (code === OPEN_BRACE || code === OPEN_BRACKET) depth++
    else if (code === CLOSE_BRACE || code === CLOSE_BRACKET ? depth-- === 0 : code === COMMA && depth === 0) return at
    at++
  }
  throw new Error('a stored value is not canonical JSON')
}

/** The position after the string that begins at `start`. */
function stringEnd(text: Chars, start: number): number {
  for (let at = start + 1; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) return at + 1
    if (code === BACKSLASH) at++
  }
  throw new Error('a stored value is not canonical JSON')
}
