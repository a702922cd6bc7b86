// A compared value that omits a field matches only a value whose writer has omitted it too. The stored JSON therefore
// marks each generated default with a space on both sides, and ends with a space. Clients of 0.8.0 and their patterns
// (value-pattern.ts) rely on these marks too.
import type { ValuePath } from '../../values/invalid-value.js'
import { differencesOf } from '../../values/same-value.js'
import { fieldOf, isObject } from '../../values/value-paths.js'

/** Returns the text of the JSON data `filled`, whose parts are generated where it differs from `given`. */
export function markedJson(filled: unknown, given: unknown): string {
  if (filled === given) return JSON.stringify(given)
  if (!isObject(filled) || !isObject(given)) return ` ${JSON.stringify(filled)} `
  const isArray = Array.isArray(filled)
  const parts = Object.entries(filled).map(
    ([name, part]) => (isArray ? '' : `${JSON.stringify(name)}:`) + markedJson(part, fieldOf(given, name)),
  )
  return isArray ? `[${parts.join()}]` : `{${parts.join()}}`
}

/** The objects that JSON views have decoded from marked texts. Their own encodings lack the marks. */
const decodedWithMarks = new WeakSet<object>()

export function parseNotingMarks(json: string): unknown {
  const value: unknown = JSON.parse(json)
  if (json.endsWith(' ') && isObject(value)) decodedWithMarks.add(value)
  return value
}

export const hadMarks = (value: unknown): boolean => isObject(value) && decodedWithMarks.has(value)

/** Returns the paths of the generated parts of a stored text. */
export function markedPaths(json: string): readonly ValuePath[] {
  if (!json.endsWith(' ')) return []
  const onlyMarks = json.replace(/"[^"\\]*(\\.[^"\\]*)*"/g, (text) => text.replaceAll(' ', '\\u0020'))
  return differencesOf(JSON.parse(json), JSON.parse(onlyMarks.replace(/ [^ ]+ /g, 'null')))
}
