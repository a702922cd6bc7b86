// The elements of sets, lists and registers: JSON values, and integers of any size. Equal elements have
// the same canonical form and the same text.
import { invalid, within } from '../errors.ts'
import { MESSAGES } from '../messages.ts'

/** A JSON value, or a bigint. Integers beyond 2^53 − 1 must be bigints. */
export type Element =
  null | boolean | number | bigint | string | readonly Element[] | { readonly [key: string]: Element }

/**
 * A JSON value. A bigint is written as `{ "$bigint": "123" }`, and a key that begins with `$` is escaped
 * with a second `$`.
 */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json }

/**
 * Returns the canonical form of an element: −0 becomes 0, and a bigint that is a safe integer becomes a
 * number. Throws a MergeError for a value that is not an element.
 */
export function elementOf(value: unknown): Element {
  switch (typeof value) {
    case 'string':
      if (!value.isWellFormed()) throw invalid(MESSAGES.loneSurrogate())
      return value
    case 'boolean':
      return value
    case 'number':
      if (!Number.isFinite(value)) throw invalid(MESSAGES.notFinite(value))
      if (Number.isInteger(value) && !Number.isSafeInteger(value)) throw invalid(`${value} must be a bigint`)
      return value === 0 ? 0 : value
    case 'bigint':
      return value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER ? Number(value) : value
    case 'object':
      return value === null ? null : compoundOf(value)
    default:
      throw invalid(`a ${typeof value} cannot be stored`)
  }
}

function compoundOf(value: object): Element {
  if (Array.isArray(value)) return value.map((each, i) => within(i, () => elementOf(each)))
  const prototype: unknown = Object.getPrototypeOf(value)
  // The prototype may be the `Object.prototype` of another realm, as under Jest.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) throw invalid('only plain objects can be stored')
  const entries = Object.entries(value).filter(([, each]) => each !== undefined)
  return Object.fromEntries(
    entries.map(([key, each]) => [elementOf(key) as string, within(key, () => elementOf(each))]),
  )
}

export function jsonOf(element: Element): Json {
  if (typeof element === 'bigint') return { $bigint: String(element) }
  if (typeof element !== 'object' || element === null) return element
  if (isList(element)) return element.map(jsonOf)
  const escaped = (key: string): string => (key.startsWith('$') ? `$${key}` : key)
  return Object.fromEntries(Object.entries(element).map(([key, each]) => [escaped(key), jsonOf(each)]))
}

/** Reads the JSON that `jsonOf` has written. */
export function elementFrom(json: unknown): Element {
  if (typeof json !== 'object' || json === null) return elementOf(json)
  if (Array.isArray(json)) return json.map((each, i) => within(i, () => elementFrom(each)))
  const entries = Object.entries(json)
  const [first] = entries
  if (first?.[0] === '$bigint' && entries.length === 1 && /^-?\d+$/.test(String(first[1]))) {
    return elementOf(BigInt(first[1] as string))
  }
  return elementOf(
    Object.fromEntries(
      entries.map(([key, each]) => {
        if (key.startsWith('$') && !key.startsWith('$$')) throw invalid(`unknown ${key}`)
        return [key.startsWith('$$') ? key.slice(1) : key, within(key, () => elementFrom(each))]
      }),
    ),
  )
}

export function isList(element: Element): element is readonly Element[] {
  return Array.isArray(element)
}
