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
import { parseData, unlessRejected, type Parse, type Schema } from './schema.js'
import { hiddenInputs, inputsOf } from './schema-inputs.js'
import { outputOf, type SchemaParts } from './schema-parts.js'
import { groupsOf, hasPart, isObject, partAt, patternOf, withParts } from './value-paths.js'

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
  const ignored = once(() => ignoredAmong(suspects, parse, json, read))
  const isIgnored = (path: ValuePath): boolean => ignored()(path)

  const gives = (schema: Schema<unknown>, path: ValuePath): boolean => {
    const output = outputOf(schema, partAt(stored, path))
    return output !== undefined && differenceOf(output.value, partAt(read, path)) === undefined
  }
  const fallsBack = atOrAbove((path) =>
    parts.fallbacks.some(
      ({ schemas, rejects }) => schemas.some((each) => gives(each, path)) && rejects(partAt(stored, path)),
    ),
  )
  const isNormalized = atOrAbove((path) => parts.normalizers.some((each) => gives(each, path)))

  /** The output does not show what has become of this input. */
  const isRejectedInput = (path: ValuePath): boolean =>
    !hasPart(read, path) &&
    parts.fallbacks.some(({ names, rejects }) => names.has(String(path.at(-1))) && rejects(partAt(stored, path))) &&
    isNamed(path)

  const replaced = suspects.find(
    (path) =>
      (parts.fallbacks.length > 0 && fallsBack(path) && (hasPart(read, path) || isNamed(path))) ||
      isRejectedInput(path) ||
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

  const { movable } = parts
  if (movable !== 'all' && movable.size === 0) return undefined
  const candidates = inputs().filter((path) => movable === 'all' || movable.has(String(path.at(-1))))
  const hidden = hiddenInputs(parse, parts.pipes, json, candidates)
  for (const path of hidden.length === 0 ? [] : suspects) {
    const isShown = hasPart(read, path)
    if (!isIgnored(path) || (isNamed(path) && (!isShown || isNormalized(path)))) continue
    const input = hidden.find((each) => isInLine(each, path)) ?? (isShown ? hidden[0] : undefined)
    if (input !== undefined) return { cause: 'derived', path, input }
  }
  return undefined
}

/** Null, a blank text, and a text that only spells the value that it reads as, such as '0' for 0, lose nothing. */
function hasContent(written: unknown, read: unknown): boolean {
  if (written === undefined || written === null || (read === false && written === 0)) return false
  if (typeof written !== 'string' || isObject(read)) return true
  return Number(written) !== read && ![String(read).toLowerCase(), ''].includes(written.trim().toLowerCase())
}

/** Returns a test for whether one of these fields reads back as if it had not been written. Similar fields share a parse. */
function ignoredAmong(paths: readonly ValuePath[], parse: Parse<unknown>, json: string, read: unknown) {
  const outputs = new Map(
    groupsOf(paths).flatMap((group) => {
      const without = once(
        () => unlessRejected(() => [parseData(parse, withParts(JSON.parse(json), group, undefined))]) ?? [],
      )
      return group.map((path) => [path, without] as const)
    }),
  )
  return (path: ValuePath): boolean =>
    outputs.get(path)!().some((output) => differenceOf(partAt(read, path), partAt(output, path)) === undefined)
}

/** Returns a test for whether `holds` is true of a field or of an object around it. Each object is examined once. */
function atOrAbove(holds: (path: ValuePath) => boolean): (path: ValuePath) => boolean {
  const known = new Map<string, boolean>()
  const test = (path: ValuePath): boolean => {
    const name = JSON.stringify(path)
    if (!known.has(name)) known.set(name, holds(path) || (path.length > 0 && test(path.slice(0, -1))))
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
