// Finds a field whose content a write would lose. A field that reads back differently is either an input of the schema or
// only part of its output:
//
// - An input may be normalized. It is lost if a fallback replaces it, or if JSON cannot hold it.
// - Any other field may be computed again or not be declared. It is lost if the schema has an input that its output does
//   not carry, because the field may have been derived from that input.
//
// The schema is given only the caller's own content, at most with fields left out. There is one exception: before a write
// is refused for a fallback that the schema does not declare, an empty object in the field's place must confirm it.
import type { ValuePath } from './invalid-value.js'
import { differenceOf } from './same-value.js'
import { parseData, unlessRejected, type Parse, type Schema } from './schema.js'
import { hiddenInputs, inputsOf } from './schema-inputs.js'
import { outputOf, type SchemaParts } from './schema-parts.js'
import { groupsOf, hasPart, isObject, partAt, patternOf, withParts } from './value-paths.js'

export interface Loss {
  readonly path: ValuePath
  /** Set if JSON cannot hold the field. Otherwise it reads back as a default. */
  readonly isJson?: true
  /** The missing input from which the field may have been derived. */
  readonly input?: ValuePath
}

/**
 * `written` is stored as `json`, which parses as `read` and differs at the paths `changed`. `lastJson` is the stored form
 * from the key's last read.
 */
export function lostContent(
  parse: Parse<unknown>,
  { fallbacks, normalizers, isOpaque, movable, pipes }: SchemaParts,
  written: unknown,
  { json, read, changed }: { readonly json: string; readonly read: unknown; readonly changed: readonly ValuePath[] },
  lastJson: string | undefined,
): Loss | undefined {
  const suspects = changed.filter((path) => hasContent(partAt(written, path), partAt(read, path)))
  if (suspects.length === 0) return undefined
  const stored: unknown = JSON.parse(json)
  const inputs = once(() => inputsOf(parse, json))
  const named = once(() => new Set(inputs().map(patternOf)))
  const isNamed = (path: ValuePath): boolean => named().has(patternOf(path))
  const isIgnored = unchangedBy(undefined, suspects, parse, json, read)
  const readsLikeInvalid = unchangedBy({}, suspects, parse, json, read)

  const gives = (schema: Schema<unknown>, path: ValuePath): boolean => {
    const output = outputOf(schema, partAt(stored, path))
    return output !== undefined && !differenceOf(output.value, partAt(read, path))
  }
  const fallsBack = atOrAbove((path) =>
    fallbacks.some(
      ({ within, schemas, rejects }) =>
        ['', ...path].some((step) => within.has(step)) &&
        schemas.some((each) => gives(each, path)) &&
        rejects(partAt(stored, path)),
    ),
  )
  const isNormalized = atOrAbove((path) => normalizers.some((each) => gives(each, path)))

  /** The output does not show what has become of this input. */
  const isRejectedInput = (path: ValuePath): boolean =>
    !hasPart(read, path) &&
    fallbacks.some(({ names, rejects }) => names.has(String(path.at(-1))) && rejects(partAt(stored, path))) &&
    isNamed(path)

  const replaced = suspects.find(
    (path) =>
      (fallbacks.length > 0 && fallsBack(path) && (hasPart(read, path) || isNamed(path))) ||
      isRejectedInput(path) ||
      (isOpaque && hasPart(read, path) && isNamed(path) && isIgnored(path) && readsLikeInvalid(path)),
  )
  if (replaced !== undefined) return { path: replaced }

  const emptied = suspects.find(
    (path) =>
      hasPart(read, path) &&
      isEmptiedByJson(partAt(written, path), partAt(stored, path)) &&
      (isNamed(path) || !isIgnored(path)),
  )
  if (emptied !== undefined) return { path: emptied, isJson: true }

  if (movable !== 'all' && movable.size === 0) return undefined
  const candidates = inputs().filter((path) => movable === 'all' || movable.has(String(path.at(-1))))
  const hidden = hiddenInputs(parse, pipes, json, candidates)
  if (hidden.length === 0) return undefined
  // A value that was read without any hidden input has been computed from the other fields.
  const last: unknown = lastJson && JSON.parse(lastJson)
  const computed = last && !hidden.some((path) => hasPart(last, path)) && unlessRejected(() => parseData(parse, last))
  for (const path of suspects) {
    const isShown = hasPart(read, path)
    if (!differenceOf(partAt(written, path), partAt(computed, path))) continue
    if (!isIgnored(path) || (isNamed(path) && (!isShown || isNormalized(path)))) continue
    const input = hidden.find((each) => isInLine(each, path)) ?? (isShown ? hidden[0] : undefined)
    if (input !== undefined) return { path, input }
  }
  return undefined
}

/** Null, a blank text, and a text that only spells the value that it reads as, such as '0' for 0, lose nothing. */
function hasContent(written: unknown, read: unknown): boolean {
  if (written === undefined || written === null || (read === false && written === 0)) return false
  if (typeof written !== 'string' || isObject(read)) return true
  return Number(written) !== read && ![String(read).toLowerCase(), ''].includes(written.trim().toLowerCase())
}

/** Returns a test for whether one of these fields reads back the same with `part` in its place. Similar fields share a parse. */
function unchangedBy(part: unknown, paths: readonly ValuePath[], parse: Parse<unknown>, json: string, read: unknown) {
  const outputs = new Map(
    groupsOf(paths).flatMap((group) => {
      const without = once(
        () => unlessRejected(() => [parseData(parse, withParts(JSON.parse(json), group, part))]) ?? [],
      )
      return group.map((path) => [path, without] as const)
    }),
  )
  return (path: ValuePath): boolean =>
    outputs.get(path)!().some((output) => !differenceOf(partAt(read, path), partAt(output, path)))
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
