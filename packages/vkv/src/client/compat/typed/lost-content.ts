// Finds a field whose content a write would lose. A field that reads back differently is either an input of the schema or
// only part of its output:
//
// - An input may be normalized. It is lost if a fallback replaces it, or if JSON cannot hold it.
// - Any other field may be computed again or not be declared. It is lost if it depends on an input that the value lacks
//   and that the output does not carry.
//
// A write is refused only on evidence of a loss. If the schema does not show what has happened, the loss is uncertain.
// A stand-in for a missing input only shows which fields depend on it. It is never stored.
import type { ValuePath } from '../../values/invalid-value.js'
import { differenceOf } from '../../values/same-value.js'
import { parseData, unlessRejected, type Parse, type Schema } from '../../values/schema.js'
import { hasPart, isObject, partAt } from '../../values/value-paths.js'
import { dependentFields, outputWith } from './dependent-fields.js'
import { groupsOf, memoized, nameOf, pathsIn, patternOf } from './path-groups.js'
import { placeholder } from './placeholder.js'
import { hiddenInputs, inputsOf } from './schema-inputs.js'
import { outputOf, type Pipe, type SchemaParts } from './schema-parts.js'

export interface Loss {
  readonly path: ValuePath
  /** Set if JSON cannot hold the field. Otherwise it reads back as a default. */
  readonly isJson?: true
  /** The missing input from which the field may have been derived. */
  readonly input?: ValuePath
  /** Set if the field may just as well be undeclared, hidden on purpose or computed from other fields. */
  readonly isUncertain?: true
}

/** A value is stored as `json`, which parses as `read` and differs from the value at the paths `changed`. */
interface Trip {
  readonly json: string
  readonly read: unknown
  readonly changed: readonly ValuePath[]
}

/** The evidence from earlier reads. */
interface Reads {
  /** The stored form from the key's last read. */
  readonly lastJson: string | undefined
  /** Whether a field of this name, in any value that was read, would not have survived being written back. */
  isDerived(name: string): boolean
}

export function lostContent(
  parse: Parse<unknown>,
  { fallbacks, normalizers, isOpaque, movable, pipes, describes }: SchemaParts,
  written: unknown,
  trip: Trip,
  { lastJson, isDerived }: Reads,
): Loss | undefined {
  const { json, read, changed } = trip
  const suspects = changed.filter((path) => hasContent(partAt(written, path), partAt(read, path)))
  if (suspects.length === 0) return undefined
  const stored: unknown = JSON.parse(json)
  const inputs = once(() => inputsOf(parse, json))
  const named = once(() => new Set(inputs().map(patternOf)))
  const isNamed = (path: ValuePath): boolean => named().has(patternOf(path))
  const isIgnored = unchangedBy(() => undefined, suspects, parse, trip)
  const readsLikeInvalid = unchangedBy(placeholder, suspects, parse, trip)
  const readsLikeNaN = unchangedBy(() => NaN, suspects, parse, trip)

  /** Whether code that cannot be inspected treats the content as it treats a placeholder. */
  const isInvalid = (path: ValuePath): boolean => {
    const [content, result] = [partAt(stored, path), partAt(read, path)]
    if (isIgnored(path)) return isNamed(path) && readsLikeInvalid(path)
    if (typeof content === 'number' && Math.round(content) === result) return false
    // A coercion to boolean also turns the placeholder into true, but not NaN.
    return readsLikeInvalid(path) && (result !== true || readsLikeNaN(path))
  }

  const gives = (schema: Schema<unknown>, path: ValuePath): boolean => {
    const output = outputOf(schema, partAt(stored, path))
    return output !== undefined && !differenceOf(output.value, partAt(read, path))
  }
  const fallsBack = atOrAbove((path) =>
    fallbacks.some(
      (fallback) =>
        ['', ...path].some((step) => fallback.within.has(step)) &&
        fallback.schemas.some((each) => gives(each, path)) &&
        fallback.rejects(partAt(stored, path)) &&
        (isOpaque ||
          fallback.hasUnknownPaths ||
          pathsIn(partAt(stored, path), path).some((each) => fallback.replaces(stored, each))),
    ),
  )
  const isNormalized = atOrAbove((path) => normalizers.some((each) => gives(each, path)))

  /** The output does not show what has become of these inputs. */
  const consumed = (isOpaque || fallbacks.length > 0 ? suspects : [])
    .filter((path) => !hasPart(read, path))
    .flatMap((path) => pathsIn(partAt(stored, path), path))
    .filter((path) => hasContent(partAt(stored, path), undefined) && isNamed(path))

  const replaced =
    suspects.find(
      (path) =>
        (fallbacks.length > 0 && fallsBack(path) && (hasPart(read, path) || isNamed(path) || describes(path))) ||
        (isOpaque && hasPart(read, path) && isInvalid(path)),
    ) ?? consumed.find((path) => fallbacks.some((fallback) => fallback.replaces(stored, path)))
  if (replaced !== undefined) return { path: replaced }

  const emptied = suspects.find(
    (path) =>
      hasPart(read, path) &&
      isEmptiedByJson(partAt(written, path), partAt(stored, path)) &&
      (isNamed(path) || !isIgnored(path)),
  )
  if (emptied !== undefined) return { path: emptied, isJson: true }

  const dropped = groupsOf(isOpaque ? consumed : []).find(
    (group) => outputWith(parse, trip, group, placeholder)?.differences.length === 0,
  )?.[0]
  const doubt = dropped && ({ path: dropped, isUncertain: true } as const)
  if (movable !== 'all' && movable.size === 0) return doubt
  const candidates = inputs().filter((path) => movable === 'all' || movable.has(String(path.at(-1))))
  const hidden = hiddenInputs(parse, pipes, json, candidates)
  if (hidden.length === 0) return doubt
  // A value that was read without any hidden input has been computed from the other fields.
  const last: unknown = lastJson && JSON.parse(lastJson)
  const before = last && unlessRejected(() => parseData(parse, last))
  const computed = !hidden.some((path) => hasPart(last, path)) && before
  const ignored = suspects.filter(
    (path) =>
      differenceOf(partAt(written, path), partAt(computed, path)) &&
      isIgnored(path) &&
      !(isNamed(path) && (!hasPart(read, path) || isNormalized(path))),
  )
  if (ignored.length === 0) return doubt
  const known = ignored.find((path) => isDerived(nameOf(path)))
  if (known !== undefined) return { path: known, input: hidden.find(inLineWith([known])) ?? hidden[0]! }
  return (
    derivedField(
      parse,
      pipes,
      trip,
      ignored,
      hidden,
      (path) => !differenceOf(partAt(written, path), partAt(before, path)),
    ) ?? doubt
  )
}

/** In a long list, this many inputs stand for those of all elements that have no suspect field. */
const MAX_UNRELATED = 64

/** Returns one of the `ignored` fields that depends on one of the `hidden` inputs, or else one that may do so. */
function derivedField(
  parse: Parse<unknown>,
  pipes: readonly Pipe[],
  trip: Trip,
  ignored: readonly ValuePath[],
  hidden: readonly ValuePath[],
  isComputed: (path: ValuePath) => boolean,
): Loss | undefined {
  const { json, read } = trip
  // A transform that renames or flattens a field accepts that field's content, as a number, as a text or inside an object.
  // A transform may modify a stand-in, so each group gets new ones.
  const samples = groupsOf(ignored).map(([path]) => path!)
  const standIns = (stored: unknown) => [
    placeholder,
    () => 1,
    ...samples.flatMap((path) => {
      const content = () => partAt(stored, path)
      return [
        content,
        once(() => Number(content())),
        once(() => JSON.stringify(content())),
        () => new Proxy({}, { get: content, has: () => true }),
      ]
    }),
  ]
  let doubt: Loss | undefined
  const isNearIgnored = inLineWith(ignored)
  for (const similar of groupsOf(hidden)) {
    const group = similar.filter((path, i) => i < MAX_UNRELATED || isNearIgnored(path))
    const input = group[0]!
    const outputs = standIns(JSON.parse(json)).flatMap((make) => outputWith(parse, trip, group, make) ?? [])
    if (outputs.some(({ value }) => partAt(value, input) !== undefined)) continue
    const dependents = outputs.flatMap(({ differences }) => differences).concat(dependentFields(pipes, json, group))
    const derived = ignored.find(overlaps(dependents))
    if (derived !== undefined) return { path: derived, input }
    // The output carries this input whenever it is given.
    if (dependents.map(patternOf).includes(patternOf(input))) continue
    const isNearInput = inLineWith(group)
    const path = ignored.find((each) => !isComputed(each) && (hasPart(read, each) || isNearInput(each)))
    doubt ??= path && { path, input, isUncertain: true }
  }
  return doubt
}

/** Returns a test for whether a path is one of these, lies within one or contains one. */
function overlaps(paths: readonly ValuePath[], keyOf = patternOf): (path: ValuePath) => boolean {
  const keys = new Set(paths.map((path) => keyOf(path)))
  const around = new Set(paths.flatMap((path) => path.map((_, depth) => keyOf(path.slice(0, depth)))))
  const isWithin = atOrAbove((path) => keys.has(keyOf(path)))
  return (path) => around.has(keyOf(path)) || isWithin(path)
}

/** Null, a blank text, and a text that only spells the value that it reads as, such as '0' for 0, lose nothing. */
function hasContent(written: unknown, read: unknown): boolean {
  if (written === undefined || written === null || (read === false && written === 0)) return false
  if (typeof written !== 'string' || isObject(read)) return true
  return Number(written) !== read && ![String(read).toLowerCase(), ''].includes(written.trim().toLowerCase())
}

/** Up to this many similar fields are examined one by one, because those of a tuple have different schemas. */
const MAX_SINGLES = 4

/** Returns a test for whether one of these fields reads back the same with another part in its place. Similar fields share a parse. */
function unchangedBy(make: () => unknown, paths: readonly ValuePath[], parse: Parse<unknown>, trip: Trip) {
  const outputs = new Map(
    groupsOf(paths).flatMap((group) => {
      const shared = once(() => [outputWith(parse, trip, group, make)])
      const isFew = group.length > 1 && group.length <= MAX_SINGLES
      return group.map((path) => [path, () => shared()[0] ?? (isFew && outputWith(parse, trip, [path], make))] as const)
    }),
  )
  return (path: ValuePath): boolean => {
    const output = outputs.get(path)!()
    return !!output && !differenceOf(partAt(trip.read, path), partAt(output.value, path))
  }
}

/** Returns a test for whether `holds` is true of a field or of an object around it. Each object is examined once. */
function atOrAbove(holds: (path: ValuePath) => boolean): (path: ValuePath) => boolean {
  const test = memoized((path): boolean => holds(path) || (path.length > 0 && test(path.slice(0, -1))))
  return test
}

/** JSON turns NaN, Infinity and an invalid date into null, and a Map, a Set or an Error into an empty object. */
function isEmptiedByJson(written: unknown, stored: unknown): boolean {
  if (stored === null) return true
  const hasNoFields = isObject(stored) && Object.keys(stored).length === 0
  return (
    hasNoFields && (written as { readonly size?: number }).size !== 0 && differenceOf(written, stored) !== undefined
  )
}

/** Returns a test for whether a field is in the same object as one of these, or either's object is within the other's. */
function inLineWith(paths: readonly ValuePath[]): (path: ValuePath) => boolean {
  const parents = paths.map((path) => path.slice(0, -1))
  const test = overlaps(parents, JSON.stringify)
  return (path) => test(path.slice(0, -1))
}

function once<T>(make: () => T): () => T {
  let value: T | undefined
  return () => (value ??= make())
}
