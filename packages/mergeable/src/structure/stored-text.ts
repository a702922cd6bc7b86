// Reads and changes parts of a stored value directly in its canonical text, so that a store parses only
// the members that a patch touches. The text is trusted: it has no white space, and its keys are sorted.
import { applyDelta, type Delta, deltaOf } from '../delta.js'
import type { Json } from '../elements/element.js'
import { compareTexts, textOf } from '../elements/order.js'
import type { MergeType } from '../merge-type.js'
import { isNested, isRemoval, MAX_LITERAL_CHARS } from './patch.js'
import { keyedContainerOf } from './traits.js'

const QUOTE = 0x22
const COMMA = 0x2c
const BACKSLASH = 0x5c
const OPEN_BRACKET = 0x5b
const CLOSE_BRACKET = 0x5d
const OPEN_BRACE = 0x7b
const CLOSE_BRACE = 0x7d

/** A range of the text: [start, end). */
interface Range {
  readonly start: number
  readonly end: number
}

/** A member of an object, from its key to the end of its value. A missing one is the empty range where it would be. */
interface Member extends Range {
  readonly key: string
  /** The start of the value, or undefined if the member is missing. */
  readonly valueAt: number | undefined
}

/** Returns the JSON of a value with only those members of its maps and records that the patch names. */
export function touchedJson(type: MergeType, text: string, patch: Json, start = 0, end = text.length): Json {
  const container = keyedContainerOf(type)
  if (container === undefined || !isNested(patch)) return JSON.parse(text.slice(start, end)) as Json
  const found: [string, Json][] = []
  for (const { key, valueAt, end: valueEnd } of membersOf(text, start, Object.keys(patch))) {
    if (valueAt !== undefined)
      found.push([key, touchedJson(container.typeAt(key)!, text, patch[key]!, valueAt, valueEnd)])
  }
  return Object.fromEntries(found)
}

/**
 * Applies a patch that `diff` has made for the value with this text. Returns the new text, and the
 * delta that turns it back into the old one.
 */
export function patchText(text: string, patch: Json): { readonly text: string; readonly reverse: Delta } {
  const writer = new TextWriter(text)
  writer.write(patch, { start: 0, end: text.length })
  return writer.finish()
}

/** Builds a new text from an old one by replacing ranges in ascending order. */
class TextWriter {
  readonly #old: string
  readonly #pieces: string[] = []
  readonly #reverse: Delta[number][] = []
  /** The old text is consumed up to here. */
  #consumed = 0
  /** The length of the new text so far. */
  #length = 0

  constructor(old: string) {
    this.#old = old
  }

  write(patch: Json, range: Range): void {
    if (!isNested(patch)) return this.#replace(range, this.#textOf(patch, range))
    // Whether a member precedes the current position in the new object, and so a comma must.
    let isAfterMember = false
    let at = range.start + 1
    const separator = (): string => (isAfterMember ? ',' : '')
    // Keeps the untouched members in [at, end), each of which is preceded by a comma unless it was the first.
    const keepUntil = (end: number): void => {
      if (at >= end) return
      const hasComma = this.#old.charCodeAt(at) === COMMA
      if (hasComma !== isAfterMember) this.#replace({ start: at, end: at + Number(hasComma) }, separator())
      isAfterMember = true
      at = end
    }
    for (const { key, start, end, valueAt } of membersOf(this.#old, range.start, Object.keys(patch))) {
      const part = patch[key]!
      keepUntil(start)
      if (isRemoval(part)) this.#replace({ start, end }, '')
      else if (valueAt === undefined) {
        this.#replace({ start, end }, `${separator()}${JSON.stringify(key)}:${this.#textOf(part, { start, end })}`)
        isAfterMember = true
      } else {
        keepUntil(valueAt)
        this.write(part, { start: valueAt, end })
      }
      at = end
    }
    keepUntil(range.end - 1)
  }

  finish(): { readonly text: string; readonly reverse: Delta } {
    this.#copyUntil(this.#old.length)
    return { text: this.#pieces.join(''), reverse: this.#reverse }
  }

  #textOf(patch: Json, { start, end }: Range): string {
    if (!Array.isArray(patch)) return JSON.stringify(patch)
    return patch.length === 1 ? textOf(patch[0] as Json) : applyDelta(this.#old.slice(start, end), patch[1])
  }

  #replace({ start, end }: Range, next: string): void {
    this.#copyUntil(start)
    const old = this.#old.slice(start, end)
    for (const part of deltaOf(next, old, MAX_LITERAL_CHARS) ?? (old === '' ? [] : [old]))
      this.#reverse.push(typeof part === 'string' ? part : [this.#length + part[0], part[1]])
    this.#pieces.push(next)
    this.#length += next.length
    this.#consumed = end
  }

  #copyUntil(end: number): void {
    const length = end - this.#consumed
    if (length === 0) return
    this.#pieces.push(this.#old.slice(this.#consumed, end))
    this.#reverse.push([this.#length, length])
    this.#length += length
    this.#consumed = end
  }
}

/**
 * Locates the members with these keys in the object that begins at `objectAt`, in key order. The range
 * of a member includes the comma before it.
 */
function membersOf(text: string, objectAt: number, keys: readonly string[]): readonly Member[] {
  const wanted = keys.toSorted(compareTexts)
  const found: Member[] = []
  for (let start = objectAt + 1; found.length < wanted.length;) {
    if (text.charCodeAt(start) === CLOSE_BRACE) {
      found.push({ key: wanted[found.length]!, start, end: start, valueAt: undefined })
      continue
    }
    const keyAt = text.charCodeAt(start) === COMMA ? start + 1 : start
    const keyEnd = stringEnd(text, keyAt)
    const raw = text.slice(keyAt + 1, keyEnd - 1)
    const key = raw.includes('\\') ? (JSON.parse(`"${raw}"`) as string) : raw
    const end = valueEnd(text, keyEnd + 1)
    while (found.length < wanted.length && compareTexts(wanted[found.length]!, key) < 0)
      found.push({ key: wanted[found.length]!, start, end: start, valueAt: undefined })
    if (wanted[found.length] === key) found.push({ key, start, end, valueAt: keyEnd + 1 })
    start = end
  }
  return found
}

/** The position after the value of an object's member that begins at `start`. */
function valueEnd(text: string, start: number): number {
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
function stringEnd(text: string, start: number): number {
  for (let at = start + 1; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) return at + 1
    if (code === BACKSLASH) at++
  }
  throw new Error('a stored value is not canonical JSON')
}
