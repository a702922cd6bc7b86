// Finds a field whose content a write would lose, because JSON cannot hold it or the schema replaces it by a default.
// Schemas have no common way to describe their fields, so this module parses variations of the stored form and compares
// the results.
import { ValueProblem, type ValuePath } from './invalid-value.js'
import { differenceOf } from './same-value.js'
import { parseJson, type Parse } from './schema.js'
import { hasPart, isObject, partAt, patternOf, withPart } from './value-paths.js'

/** Each variation parses the whole value, so only this many changed fields and missing fields are examined. */
const MAX_FIELDS = 32
const INVALID_CONTENT = { invalid: [] }

interface Loss {
  readonly path: ValuePath
  readonly cause: 'json' | 'default'
}

/**
 * `written` is stored as `json`, which parses as `read` and differs at the paths `changed`. Returns one of them whose
 * content is lost. A field that is normalized, computed from other fields or not declared loses nothing.
 */
export function lostContent(
  parse: Parse<unknown>,
  written: unknown,
  { json, read, changed }: { readonly json: string; readonly read: unknown; readonly changed: readonly ValuePath[] },
  canRename: boolean,
): Loss | undefined {
  const stored: unknown = JSON.parse(json)
  const parseWith = (path: ValuePath, part: unknown): Parsed =>
    unlessRejected(() => ({ value: parseJson(parse, JSON.stringify(withPart(stored, path, part) ?? null)) }))
  const isSameAt = (path: ValuePath, other: Parsed): boolean =>
    other !== undefined && differenceOf(partAt(read, path), partAt(other.value, path)) === undefined

  /** The field reads back as if it had not been written. */
  const isIgnored = (path: ValuePath): boolean => isSameAt(path, parseWith(path, undefined))

  const suspects = changed.filter(
    (path) => (partAt(written, path) ?? null) !== null && losesContent(partAt(stored, path), partAt(read, path)),
  )
  const shown = suspects.filter((path) => hasPart(read, path))
  // A computed field does not depend on its stored form.
  const emptied = sampleOf(shown.filter((path) => isEmptiedByJson(partAt(written, path), partAt(stored, path)))).find(
    (path) => !isIgnored(path) || !isSameAt(path, parseWith(path, INVALID_CONTENT)),
  )
  if (emptied !== undefined) return { path: emptied, cause: 'json' }

  let observedInputs: ValuePath[] | undefined
  const inputs = (): ValuePath[] => (observedInputs ??= inputsOf(parse, json))

  /** The schema reads the field, and answers invalid content with this result, as `catch` does. */
  const isFallback = (path: ValuePath): boolean => {
    // In a sorted or filtered array, a neighbor can take the place of an invalid element.
    const compared = typeof path.at(-1) === 'number' ? path.slice(0, -1) : path
    if (!isSameAt(compared, parseWith(path, INVALID_CONTENT))) return false
    const omitted = parseWith(path, undefined)
    if (isSameAt(path, omitted)) return inputs().map(patternOf).includes(patternOf(path))
    // A coercion to boolean also turns the invalid content into true.
    return omitted !== undefined && partAt(read, path) !== true
  }

  for (const sample of sampleOf(shown)) {
    const invalid = parseWith(sample, INVALID_CONTENT)
    if (invalid === undefined) continue
    const [pattern, fallback] = [patternOf(sample), partAt(invalid.value, sample)]
    const path = shown.find(
      (each) => differenceOf(partAt(read, each), fallback) === undefined && patternOf(each) === pattern,
    )
    if (path !== undefined && isFallback(path)) return { path, cause: 'default' }
  }

  const ignored = canRename ? sampleOf(suspects).filter(isIgnored) : []
  if (ignored.length === 0) return undefined
  const missing = sampleOf(inputs().filter((path) => (partAt(stored, path) ?? partAt(read, path)) === undefined))

  /** The schema takes the field from an input of another name, which the stored form lacks. */
  const isRenamed = (path: ValuePath, input: ValuePath): boolean => {
    const content = partAt(stored, path)
    // The type of the input is unknown.
    return [content, JSON.stringify(content), 1].some((part) => {
      const other = parseWith(input, part)
      return other !== undefined && partAt(other.value, input) === undefined && !isSameAt(path, other)
    })
  }
  const renamed = ignored.find((path) => missing.some((input) => isRenamed(path, input)))
  return renamed && { path: renamed, cause: 'default' }
}

/** JSON turns NaN, Infinity and an invalid date into null, and a Map, a Set or an Error into an empty object. */
function isEmptiedByJson(written: unknown, stored: unknown): boolean {
  if (stored === null) return true
  const isEmpty = isObject(stored) && Object.keys(stored).length === 0
  return isEmpty && (written as { readonly size?: number }).size !== 0 && differenceOf(written, stored) !== undefined
}

type Parsed = { readonly value: unknown } | undefined

/** Returns undefined if the schema rejects the value that `run` gives it. */
export function unlessRejected<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch (error) {
    if (error instanceof ValueProblem) return undefined
    throw error
  }
}

/** A text that merely normalizes to the default, such as ' ' to '' or '0' to 0, loses nothing. */
const losesContent = (stored: unknown, read: unknown): boolean =>
  typeof stored !== 'string' || isObject(read) || stored.trim().toLowerCase() !== String(read).toLowerCase()

/** The first element of an array stands for the others. */
function sampleOf(paths: readonly ValuePath[]): ValuePath[] {
  const sample = new Map<string, ValuePath>()
  for (const path of paths) {
    if (sample.size === MAX_FIELDS) break
    if (!sample.has(patternOf(path))) sample.set(patternOf(path), path)
  }
  return [...sample.values()]
}

/** Returns the paths that the schema asks for by name, whether they exist or not. Copying all fields does not count. */
function inputsOf(parse: Parse<unknown>, json: string): ValuePath[] {
  const paths: ValuePath[] = [[]]
  const observed = (value: unknown, path: ValuePath): unknown => {
    if (!isObject(value) || value instanceof Date) return value
    let enumerated = new Set<string>()
    const pathTo = (name: string): ValuePath => [...path, Array.isArray(value) ? Number(name) : name]
    const isField = (name: string | symbol): name is string =>
      typeof name === 'string' && (Array.isArray(value) ? /^\d+$/.test(name) : !(name in Object.prototype))
    return new Proxy(value, {
      ownKeys: () => {
        enumerated = new Set(Object.keys(value))
        return Reflect.ownKeys(value)
      },
      has: (_, name) => {
        if (isField(name)) paths.push(pathTo(name))
        return name in value
      },
      get: (_, name) => {
        if (!isField(name)) return Reflect.get(value, name)
        if (!enumerated.delete(name)) paths.push(pathTo(name))
        return observed(value[name], pathTo(name))
      },
    })
  }
  // A schema that cannot read a proxy, as with `structuredClone`, reveals no inputs.
  unlessRejected(() => parseJson((value) => parse(observed(value, [])), json))
  return paths
}
