// Finds a field whose content a write would lose. A field that reads back differently is either an input of the schema or
// only part of its output:
//
// - An input may be normalized. It is lost if a fallback replaces it, or if JSON cannot hold it.
// - Any other field may be computed again or not be declared. It is lost if the schema has an input that its output does
//   not carry, because the field may have been derived from that input.
//
// The schema is given only the caller's own content, at most with fields left out.
import type { ValuePath } from './invalid-value.js'
import { differenceOf } from './same-value.js'
import { parseData, unlessRejected, type Parse } from './schema.js'
import { hiddenInputs, inputsOf } from './schema-inputs.js'
import { outputOf, type Fallback, type SchemaParts } from './schema-parts.js'
import { hasPart, isObject, partAt, patternOf, withParts } from './value-paths.js'

export type Loss =
  | { readonly cause: 'json' | 'fallback'; readonly path: ValuePath }
  | { readonly cause: 'derived'; readonly path: ValuePath; readonly input: ValuePath }

/** `written` is stored as `json`, which parses as `read` and differs at the paths `changed`. */
export function lostContent(
  parse: Parse<unknown>,
  parts: SchemaParts,
  written: unknown,
  { json, read, changed }: { readonly json: string; readonly read: unknown; readonly changed: readonly ValuePath[] },
): Loss | undefined {
  const stored: unknown = JSON.parse(json)
  const suspects = changed.filter((path) => hasContent(partAt(written, path), partAt(read, path)))
  if (suspects.length === 0) return undefined
  const inputs = once(() => inputsOf(parse, json))
  const named = once(() => new Set(inputs().map(patternOf)))
  const isNamed = (path: ValuePath): boolean => named().has(patternOf(path))
  const isIgnored = ignoredAmong(suspects, parse, json, read)

  const fallsBack = fallbackTest(parts.fallbacks, stored, read)
  const replaced = suspects.find(
    (path) =>
      (fallsBack(path) && (hasPart(read, path) || isNamed(path))) ||
      (parts.isOpaque && hasPart(read, path) && isNamed(path) && isIgnored(path)),
  )
  if (replaced !== undefined) return { cause: 'fallback', path: replaced }

  const emptied = suspects.find(
    (path) =>
      hasPart(read, path) &&
      isEmptiedByJson(partAt(written, path), partAt(stored, path)) &&
      (isNamed(path) || !isIgnored(path)),
  )
  if (emptied !== undefined) return { cause: 'json', path: emptied }

  const hidden = parts.movesFields ? hiddenInputs(parse, parts.pipes, json, inputs()) : []
  for (const path of hidden.length === 0 ? [] : suspects) {
    const isShown = hasPart(read, path)
    if (!isShown && isNamed(path)) continue
    const input = hidden.find((each) => isInLine(each, path)) ?? (isShown ? hidden[0] : undefined)
    if (input !== undefined && isIgnored(path)) return { cause: 'derived', path, input }
  }
  return undefined
}

/** Null, a blank text, and a text that only spells the value that it reads as, such as '0' for 0, lose nothing. */
function hasContent(written: unknown, read: unknown): boolean {
  if (written === undefined || written === null || (read === false && written === 0)) return false
  if (typeof written !== 'string' || isObject(read)) return true
  return ![String(read).toLowerCase(), ''].includes(written.trim().toLowerCase())
}

/** Returns a test for whether a field reads back as if it had not been written. The elements of an array share a parse. */
function ignoredAmong(paths: readonly ValuePath[], parse: Parse<unknown>, json: string, read: unknown) {
  const outputs = new Map<string, { readonly value: unknown } | undefined>()
  return (path: ValuePath): boolean => {
    const pattern = patternOf(path)
    if (!outputs.has(pattern)) {
      const alike = paths.filter((each) => each.length === path.length && patternOf(each) === pattern)
      const without = withParts(JSON.parse(json), alike, undefined)
      outputs.set(
        pattern,
        unlessRejected(() => ({ value: parseData(parse, without) })),
      )
    }
    const output = outputs.get(pattern)
    return output !== undefined && differenceOf(partAt(read, path), partAt(output.value, path)) === undefined
  }
}

/** Returns a test for whether a field, or an object around it, reads back as the answer of a fallback to its content. */
function fallbackTest(fallbacks: readonly Fallback[], stored: unknown, read: unknown) {
  const known = new Map<string, boolean>()
  const isAnswer = (path: ValuePath): boolean => {
    const content = partAt(stored, path)
    const gives = (output: { readonly value: unknown } | undefined): boolean =>
      output !== undefined && differenceOf(output.value, partAt(read, path)) === undefined
    return fallbacks.some(
      ({ schemas, rejects }) => schemas.some((each) => gives(outputOf(each, content))) && rejects(content),
    )
  }
  const test = (path: ValuePath): boolean => {
    if (fallbacks.length === 0) return false
    const name = JSON.stringify(path)
    if (!known.has(name)) known.set(name, isAnswer(path) || (path.length > 0 && test(path.slice(0, -1))))
    return known.get(name)!
  }
  return test
}

/** JSON turns NaN, Infinity and an invalid date into null, and a Map, a Set or an Error into an empty object. */
function isEmptiedByJson(written: unknown, stored: unknown): boolean {
  if (stored === null) return true
  const isEmpty = isObject(stored) && Object.keys(stored).length === 0
  return isEmpty && (written as { readonly size?: number }).size !== 0 && differenceOf(written, stored) !== undefined
}

/** Whether two fields are in the same object, or the object of one is within the object of the other. */
const isInLine = (one: ValuePath, other: ValuePath): boolean =>
  one.slice(0, Math.min(one.length, other.length) - 1).every((step, i) => step === other[i])

function once<T>(make: () => T): () => T {
  let value: T | undefined
  return () => (value ??= make())
}
