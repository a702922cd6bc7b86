// Reads and changes parts of a stored value directly in its canonical text, so that a store parses only
// the members that a patch touches.
import { applyDelta, type Delta, deltaOf } from '../delta.ts'
import type { Json } from '../elements/element.ts'
import { textOf } from '../elements/order.ts'
import type { MergeType } from '../merge-type.ts'
import type { Chars } from './chars.ts'
import { LONG_CHARS, MemberIndex } from './member-index.ts'
import { COMMA, membersOf, type Range } from './members.ts'
import { withWholeCharacters } from './parsed-texts.ts'
import { isNested, isRemoval, MAX_LITERAL_CHARS } from './patch.ts'
import { keyedContainerOf, traitsOf } from './traits.ts'
import { readJson } from './read-json.ts'

/** A stored text, with the index of its members if it has one. */
export interface IndexedText extends Chars {
  readonly index?: MemberIndex | undefined
}

/** Parses a stored text partially. In maps and records, the result contains only the members that `patch` touches. */
export function touchedJson(type: MergeType, text: IndexedText, patch: Json): Json {
  const read = (at: MergeType, part: Json, { start, end }: Range, index = new MemberIndex()): Json => {
    const container = keyedContainerOf(at)
    const { chunked } = traitsOf(at)
    if (chunked !== undefined && end - start >= LONG_CHARS) {
      index.text ??= { length: end - start }
      return (index.text.json ??= chunked.reusable(at.fromJson(readJson(text.slice(start, end))), true))
    }
    if (container === undefined || !isNested(part)) return readJson(text.slice(start, end))
    const found: [string, Json][] = []
    for (const { key, valueAt, end: valueEnd } of membersOf({ text, container, at: start, index }, Object.keys(part))) {
      if (valueAt === undefined) continue
      const range = { start: valueAt, end: valueEnd }
      found.push([key, read(container.typeAt(key)!, part[key]!, range, index.children.get(key))])
    }
    return Object.fromEntries(found)
  }
  return read(type, patch, { start: 0, end: text.length }, text.index)
}

/** The deltas from an old text to a new one, and back. */
interface Splices {
  readonly splice: Delta
  readonly reverse: Delta
}

/** The values that a patch leads from and to. They can lack the members that the patch does not touch. */
type Values = readonly [before: unknown, after: unknown]

/** Applies a patch that `diff` has made from `values`, the first of which has this text. */
export function patchText(type: MergeType, text: IndexedText, patch: Json, values: Values): Splices {
  const writer = new TextWriter(text)
  writer.write(type, patch, values, { start: 0, end: text.length }, text.index)
  return writer.finish()
}

/** Describes a new text by replacing ranges of an old one in ascending order. */
class TextWriter {
  readonly #old: Chars
  readonly #splice: Delta[number][] = []
  readonly #reverse: Delta[number][] = []
  /** The old text is consumed up to here. */
  #consumed = 0
  /** The length of the new text so far. */
  #length = 0

  constructor(old: Chars) {
    this.#old = old
  }

  write(type: MergeType, patch: Json, [before, after]: Values, range: Range, index = new MemberIndex()): void {
    const { chunked } = traitsOf(type)
    if (chunked !== undefined && Array.isArray(patch) && patch.length === 2) {
      const splice = withWholeCharacters(patch[1] as Delta, chunked.stored(after))
      return this.#change(range, splice, chunked.delta(after, before))
    }
    if (!isNested(patch)) return this.#replace(range, this.#textOf(patch, range))
    // Whether the new object already has a member before the current position, so that the next member needs a comma.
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
    const container = keyedContainerOf(type)!
    const object = { text: this.#old, container, at: range.start, index }
    for (const { key, start, end, valueAt } of membersOf(object, Object.keys(patch))) {
      const part = patch[key]!
      keepUntil(start)
      if (isRemoval(part)) this.#replace({ start, end }, '')
      else if (valueAt === undefined) {
        this.#replace({ start, end }, `${separator()}${JSON.stringify(key)}:${this.#textOf(part, { start, end })}`)
        isAfterMember = true
      } else {
        keepUntil(valueAt)
        const values = [container.get(before, key), container.get(after, key)] as const
        this.write(container.typeAt(key)!, part, values, { start: valueAt, end }, index.children.get(key))
      }
      at = end
    }
    keepUntil(range.end - 1)
  }

  finish(): Splices {
    this.#copyUntil(this.#old.length)
    return { splice: this.#splice, reverse: this.#reverse }
  }

  #textOf(patch: Json, { start, end }: Range): string {
    if (!Array.isArray(patch)) return JSON.stringify(patch)
    return patch.length === 1 ? textOf(patch[0] as Json) : applyDelta(this.#old.slice(start, end), patch[1])
  }

  #replace(range: Range, next: string): void {
    this.#change(range, [next], deltaOf(next, this.#old.slice(range.start, range.end), MAX_LITERAL_CHARS))
  }

  /** Replaces a range by a delta on it. `reverse` is the delta back, or undefined if the old text is shorter. */
  #change({ start, end }: Range, splice: Delta, reverse: Delta | undefined): void {
    this.#copyUntil(start)
    for (const part of reverse ?? (start === end ? [] : [this.#old.slice(start, end)]))
      this.#reverse.push(typeof part === 'string' ? part : [this.#length + part[0], part[1]])
    for (const part of splice) {
      this.#splice.push(typeof part === 'string' ? part : [start + part[0], part[1]])
      this.#length += typeof part === 'string' ? part.length : part[1]
    }
    this.#consumed = end
  }

  #copyUntil(end: number): void {
    const length = end - this.#consumed
    if (length === 0) return
    this.#splice.push([this.#consumed, length])
    this.#reverse.push([this.#length, length])
    this.#length += length
    this.#consumed = end
  }
}
