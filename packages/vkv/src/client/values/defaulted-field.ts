// Finds a field whose content a schema replaces by a default. Schemas have no common way to describe their defaults, so
// this module parses variations of the stored form and compares the results.
import { ValueProblem, type ValuePath } from './invalid-value.js'
import { differenceOf } from './same-value.js'
import { parseJson, type Parse } from './schema.js'
import { isObject, partAt, patternOf, withPart } from './value-paths.js'

/** Each variation parses the whole value, so only this many changed fields and missing fields are examined. */
const MAX_FIELDS = 32
const INVALID_CONTENT = { invalid: [] }

/**
 * `json` parses as `read`, which differs from the written value at the paths `changed`. Returns the first of them at
 * which `read` holds a default. A field that is normalized, computed from other fields or not declared holds none.
 */
export function defaultedField(
  parse: Parse<unknown>,
  json: string,
  read: unknown,
  changed: readonly ValuePath[],
  canRename: boolean,
): ValuePath | undefined {
  const stored: unknown = JSON.parse(json)
  const parseWith = (path: ValuePath, part: unknown): Parsed =>
    unlessRejected(() => ({ value: parseJson(parse, JSON.stringify(withPart(stored, path, part) ?? null)) }))
  const isSameAt = (path: ValuePath, other: Parsed): boolean =>
    other !== undefined && differenceOf(partAt(read, path), partAt(other.value, path)) === undefined

  // These fields read back as if they had not been written.
  const ignored = sampleOf(changed.filter((path) => losesContent(partAt(stored, path), partAt(read, path)))).filter(
    (path) => isSameAt(path, parseWith(path, undefined)),
  )
  if (ignored.length === 0) return undefined
  const inputs = inputsOf(parse, json)
  const declared = new Set(inputs.map(patternOf))
  const missing = canRename
    ? sampleOf(inputs.filter((path) => (partAt(stored, path) ?? partAt(read, path)) === undefined))
    : []

  /** The schema reads the field, and answers invalid content with this result, as `catch` does. */
  const isFallback = (path: ValuePath): boolean =>
    declared.has(patternOf(path)) &&
    partAt(read, path) !== undefined &&
    isSameAt(path, parseWith(path, INVALID_CONTENT))

  /** The schema takes the field from an input of another name, which the stored form lacks. */
  const isRenamed = (path: ValuePath, input: ValuePath): boolean => {
    const content = partAt(stored, path)
    // The type of the input is unknown.
    return [content, JSON.stringify(content), 1].some((part) => {
      const other = parseWith(input, part)
      return other !== undefined && partAt(other.value, input) === undefined && !isSameAt(path, other)
    })
  }
  return ignored.find((path) => isFallback(path) || missing.some((input) => isRenamed(path, input)))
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
