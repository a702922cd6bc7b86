// Applies an update to a stored JSON text, so that only what the caller has changed is written anew. Everything else keeps
// its characters: fields that a schema does not declare, numbers that a double cannot hold, white space and line ends.
import { readJson } from '@coppice/mergeable/internal/helpers'
import type { TextPort } from '@coppice/protocol'
import { jsonTextOf } from '../../core/native/json/json-text.ts'
import { editedText } from './codecs.ts'
import { ValueProblem, type ValuePath } from './invalid-value.ts'
import type { Origin, Origins } from './origins.ts'
import { differenceOf } from './same-value.ts'
import { remembered } from './remembered.ts'
import { fieldOf, isObject, isRecord } from './value-paths.ts'

const STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/.source
const NUMBERS = new RegExp(`${STRING}|-?\\d[\\d.eE+-]*`, 'g')
const FIELD_NAME = new RegExp(`^\\s*(${STRING})\\s*:`)
/** A double holds every number with fewer characters. */
const LONG_NUMBER = 16
const MAY_BE_LONG = new RegExp(`[\\d.eE+-]{${LONG_NUMBER}}`)

const AMBIGUOUS =
  'the stored elements have content that this view does not read, and the update does not show which of them it keeps; edit, add and remove elements in separate updates, or replace the value with put'
const ROUNDED = 'the update would store a number that was rounded when it was read; edit the value as text'

/**
 * `before` is the view's own JSON of the value that it has read from `stored`, and `encoded` that of the new value. A view
 * that hides content passes `origins`. Throws a ValueProblem if untouched content cannot be kept.
 */
export function editedJson(
  stored: Uint8Array,
  before: string,
  encoded: Uint8Array,
  text: TextPort,
  origins?: Origins,
): Uint8Array {
  const json = jsonTextOf(stored, text)
  let edited = text.decode(encoded)
  if (json !== before) {
    const after = readJson(edited)
    edited = new Edit(json, origins, after).apply(
      json,
      origins === undefined ? readJson(before) : origins.before,
      after,
      [],
    )
  }
  const mark = stored[0] === 0xef ? '\ufeff' : ''
  return editedText(stored, mark + json, mark + edited, text)
}

class Edit {
  readonly #json: string
  readonly #rounded: ReadonlySet<unknown>
  readonly #origins: Origins | undefined
  /** The origins of the objects of the new value. */
  readonly #inherited: ReadonlyMap<unknown, Origin>
  /** The texts of the fields or elements of stored containers, by the JSON of their paths. */
  readonly #texts = new Map<string, ReadonlyMap<string | number, string>>()
  readonly #parts = new Map<string, readonly string[]>()

  constructor(json: string, origins: Origins | undefined, after: unknown) {
    this.#json = json
    this.#rounded = roundedIn(json)
    this.#origins = origins
    this.#inherited = origins?.in(after) ?? new Map()
  }

  /** Returns the text of `after`, given that `json` was read as `before`. The white space around `json` stays. */
  apply(json: string, before: unknown, after: unknown, path: ValuePath): string {
    const start = json.length - json.trimStart().length
    const core = json.trim()
    return json.slice(0, start) + this.#value(core, before, after, path) + json.slice(start + core.length)
  }

  #value(json: string, before: unknown, after: unknown, path: ValuePath): string {
    if (this.#isUntouched(before, after)) return json
    if (this.#inherited.has(after) || this.#origins?.isOrigin(before) === true) return this.#fresh(after, path)
    if (json[0] === '{' && isRecord(before) && isRecord(after)) return this.#object(json, before, after, path)
    const parts = json[0] === '[' ? this.#partsOf(json) : undefined
    if (parts !== undefined && Array.isArray(before) && Array.isArray(after) && parts.length === before.length)
      return joined(json, parts, this.#elements(parts, before, after, path))
    if (differenceOf(before, after) === undefined) return json
    // The schema has hidden some of the elements.
    if (Array.isArray(before) && Array.isArray(after) && (parts?.length ?? 0) > before.length)
      throw new ValueProblem(AMBIGUOUS, path, undefined)
    return this.#fresh(after, path)
  }

  /** Whether both are equal, with their fields in the same order, and each object with hidden content is where it was. */
  #isUntouched(before: unknown, after: unknown): boolean {
    if (!isObject(before) || !isObject(after)) return before === after
    // A default must be stored, because the schema may compute another one at the next read.
    if (this.#origins?.isCompleted(before) === true) return false
    if (Array.isArray(before) || Array.isArray(after))
      return (
        Array.isArray(before) &&
        Array.isArray(after) &&
        before.length === after.length &&
        after.every((each, i) => this.#isUntouched(before[i], each))
      )
    if (this.#inherited.get(after)?.before !== (this.#origins?.isOrigin(before) === true ? before : undefined))
      return false
    const [old, names] = [Object.keys(before), Object.keys(after)]
    return (
      old.length === names.length &&
      names.every((name, i) => name === old[i] && this.#isUntouched(before[name], after[name]))
    )
  }

  #object(json: string, before: object, after: object, path: ValuePath): string {
    const parts = this.#partsOf(json)
    const fields = new Map<string, string>()
    for (const part of parts) {
      const [head, quoted] = FIELD_NAME.exec(part)!
      const name = nameOf(quoted!)
      if (Object.hasOwn(after, name)) {
        const value = this.apply(part.slice(head.length), fieldOf(before, name), fieldOf(after, name), [...path, name])
        fields.set(name, head.trimStart() + value)
      } else if (!Object.hasOwn(before, name)) fields.set(name, part.trimStart())
    }
    const [old, names] = [Object.keys(before), Object.keys(after)]
    const common = names.filter((name) => Object.hasOwn(before, name))
    const isReordered = old.filter((name) => Object.hasOwn(after, name)).some((name, i) => name !== common[i])
    for (const name of names) {
      const field = fields.get(name) ?? `${JSON.stringify(name)}:${this.#fresh(fieldOf(after, name), [...path, name])}`
      if (isReordered) fields.delete(name)
      fields.set(name, field)
    }
    return joined(json, parts, [...fields.values()])
  }

  #elements(parts: readonly string[], before: unknown[], after: unknown[], path: ValuePath): string[] {
    const places = placesBefore(parts, before, after, this.#origins?.isUnfollowed(before) === true)
    if (places === undefined) throw new ValueProblem(AMBIGUOUS, path, undefined)
    return after.map((element, i) => {
      const from = places[i]
      if (from === undefined) return this.#fresh(element, [...path, i])
      return this.apply(parts[from]!.trimStart(), before[from], element, [...path, i])
    })
  }

  /** Returns the text of a value that has no counterpart at its place. Its objects may come from other places. */
  #fresh(value: unknown, path: ValuePath): string {
    const origin = this.#inherited.get(value)
    if (origin !== undefined) {
      const json = this.#textAt(origin.path)
      return this.#isUntouched(origin.before, value) ? json : this.#object(json, origin.before, value as object, path)
    }
    if (this.#inherited.size > 0 && isObject(value)) {
      if (Array.isArray(value)) return `[${value.map((element, i) => this.#fresh(element, [...path, i])).join()}]`
      return this.#object('{}', {}, value, path)
    }
    if (this.#rounded.size === 0) return JSON.stringify(value)
    return JSON.stringify(value, (_name, part: unknown) => {
      if (this.#rounded.has(part)) throw new ValueProblem(ROUNDED, path, undefined)
      return part
    })
  }

  #partsOf(json: string): readonly string[] {
    return this.#inherited.size === 0 ? partsOf(json) : remembered(this.#parts, json, partsOf)
  }

  #textAt(path: ValuePath): string {
    if (path.length === 0) return this.#json.trim()
    const parent = path.slice(0, -1)
    const texts = remembered(this.#texts, JSON.stringify(parent), () => {
      const json = this.#textAt(parent)
      const entries = this.#partsOf(json).map((part, i): [string | number, string] => {
        if (json[0] === '[') return [i, part.trim()]
        const [head, quoted] = FIELD_NAME.exec(part)!
        return [nameOf(quoted!), part.slice(head.length).trim()]
      })
      return new Map(entries)
    })
    return texts.get(path.at(-1)!)!
  }
}

/**
 * Returns for each element of `after` the position in `before` whose spelling it keeps, or undefined if there is none. That is a
 * guess, which moves no hidden content of the objects that `Origins` follows. `mayHide` says that the list has other hidden
 * content. The whole result is undefined if a wrong guess could lose that content or a rounded number's digits.
 */
function placesBefore(
  parts: readonly string[],
  before: unknown[],
  after: unknown[],
  mayHide: boolean,
): (number | undefined)[] | undefined {
  const hides = (i: number): boolean =>
    mayHide && differenceOf(readJson(parts[i]!), before[i], { added: true }) !== undefined
  const from = new Array<number | undefined>(after.length)
  const places = placesOf(after)
  for (const [json, old] of placesOf(before)) {
    const now = places.get(json) ?? []
    const isInPlace = before.length === after.length && now.every((i) => JSON.stringify(before[i]) === json)
    const isGuess = !isInPlace && now.length > 0 && now.length < old.length
    if (isGuess && old.some((i) => hides(i) || roundedIn(parts[i]!).size > 0)) return undefined
    now.forEach((i, nth) => (from[i] = isInPlace ? i : old[nth]))
  }
  const kept = new Set(from)
  const gone = [...before.keys()].filter((i) => !kept.has(i))
  const added = [...after.keys()].filter((i) => from[i] === undefined)
  if (gone.length === 0 || added.length === 0) return from
  if (gone.some((i) => isObject(before[i]) && hides(i))) return undefined
  // Elements count as edited if they are still in their places, and if there is only one, or a field identifies them all.
  // One that has changed in each of its several fields may just as well be another element.
  const isRelated = (i: number): boolean => {
    const names = Object.keys(before[i] ?? {})
    const isKept = (name: string): boolean =>
      differenceOf(fieldOf(before[i], name), fieldOf(after[i], name)) === undefined
    return names.length < 2 || names.some(isKept)
  }
  const isId = (name: string): boolean =>
    new Set(before.map((element) => JSON.stringify(fieldOf(element, name)))).size === before.length &&
    gone.every((i) => differenceOf(fieldOf(before[i], name), fieldOf(after[i], name)) === undefined)
  const isEdited =
    gone.every((i) => i < after.length && from[i] === undefined) &&
    ((gone.length === 1 && added.length === 1 && isRelated(gone[0]!)) || Object.keys(before[gone[0]!] ?? {}).some(isId))
  if (isEdited) for (const i of gone) from[i] = i
  return from
}

const nameOf = (quoted: string): string => (quoted.includes('\\') ? (readJson(quoted) as string) : quoted.slice(1, -1))

/** Returns the positions of the elements by their JSON. */
function placesOf(elements: readonly unknown[]): Map<string, number[]> {
  const places = new Map<string, number[]>()
  elements.forEach((element, i) => {
    const json = JSON.stringify(element)
    if (places.get(json)?.push(i) === undefined) places.set(json, [i])
  })
  return places
}

/** Returns the values of the numbers in a JSON text that would be written with other digits than they have. */
function roundedIn(json: string): Set<number> {
  const rounded = new Set<number>()
  if (!MAY_BE_LONG.test(json)) return rounded
  for (const [token] of json.matchAll(NUMBERS))
    if (token[0] !== '"' && token.length >= LONG_NUMBER && digitsOf(String(Number(token))) !== digitsOf(token))
      rounded.add(Number(token))
  return rounded
}

/** The significant digits of a number, which are the same in every notation: 2, 2.000 and 0.2e1. */
const digitsOf = (number: string): string => /[1-9](?:\d*[1-9])?/.exec(number.replace(/[eE].*|\./g, ''))?.[0] ?? ''

/** Splits the text of an object or an array at its own commas. The white space before the closing bracket is left out. */
function partsOf(json: string): string[] {
  const parts: string[] = []
  let [depth, start] = [0, 1]
  for (let at = 0; at < json.length; at++) {
    const char = json[at]
    if (char === '"') for (at++; at < json.length && json[at] !== '"'; at++) at += json[at] === '\\' ? 1 : 0
    else if (char === '{' || char === '[') depth++
    else if (char === '}' || char === ']') depth--
    else if (char === ',' && depth === 1) {
      parts.push(json.slice(start, at))
      start = at + 1
    }
  }
  const last = json.slice(start, -1).trimEnd()
  return last === '' ? parts : [...parts, last]
}

/** Puts `items` between the brackets of `json`, with the indentation that its `parts` had. */
function joined(json: string, parts: readonly string[], items: readonly string[]): string {
  const indented = items.map((item, i) => /^\s*/.exec(parts[i] ?? parts.at(-1) ?? '')![0] + item)
  return json[0] + indented.join(',') + json.slice(json.slice(0, -1).trimEnd().length)
}
