// Stores the defaults that a schema generates, such as ids and times, so that all reads of a version agree. Constant
// defaults are not stored, and keep following the schema. No library tells the two apart, so a default counts as generated
// if two parses differ in it, or if it looks like the present time, which two parses would rarely show.
import { jsonText, withBigints } from '../../values/codecs.js'
import type { ValuePath } from '../../values/invalid-value.js'
import { differenceOf, differsOutside } from '../../values/same-value.js'
import { inputOf, parseData, type Parse, type Schema } from '../../values/schema.js'
import { hasPart, isObject, partAt } from '../../values/value-paths.js'
import { groupsOf, patternOf, withParts } from './path-groups.js'
import { inputsOf } from './schema-inputs.js'
import { outputOf, partsAt, partsOf } from './schema-parts.js'

const HOUR_MS = 3_600_000
/** The range of generated times, which includes the start of a year and an expiry. */
const PAST_MS = 366 * 86_400_000
const FUTURE_MS = 3 * PAST_MS
/** A transform may add an object with cycles. */
const MAX_DEPTH = 4

/** A value is stored as `json`, which parses as `read` and differs from the value at the paths `differences`. */
interface Trip {
  readonly json: string
  readonly read: unknown
  readonly differences: readonly ValuePath[]
}

/** Returns the stored form with the generated defaults, and their paths in the output, or undefined if there are none. */
export function withGeneratedDefaults(
  schema: object,
  parse: Parse<unknown>,
  value: unknown,
  { json, read, differences }: Trip,
): { readonly json: string; readonly paths: readonly ValuePath[] } | undefined {
  const added = differences.filter(
    (path) => path.length > 0 && isBlank(partAt(value, path)) && !isBlank(partAt(read, path)),
  )
  if (added.length === 0) return undefined
  const again = parseData(parse, JSON.parse(json))
  const varies = (path: ValuePath): boolean => differs(partAt(read, path), partAt(again, path))
  const paths = added.filter((path) => varies(path) || hasPresentTime(partAt(read, path)))
  if (paths.length === 0) return undefined

  const { transforms } = partsOf(schema)
  const inputs = transforms ? inputsOf(parse, json) : paths
  const named = new Set(inputs.map(patternOf))
  let stored = json
  /** Stores these parts, provided that the result passes `accepts`, and that no other field changes. */
  const store = (
    group: readonly ValuePath[],
    make: (path: ValuePath) => unknown,
    accepts: (output: unknown) => boolean,
  ): void => {
    try {
      const next = jsonText(withParts(JSON.parse(stored), group, make))
      const output = parseData(parse, JSON.parse(next))
      if (accepts(output) && !differsOutside(read, output, paths)) stored = next
    } catch {
      // JSON cannot hold a part, or the schema does not take it back. The write stays valid without it.
    }
  }

  const { input } = inputOf(schema, read)
  // A time that is no input of the schema has been computed from other fields.
  for (const group of groupsOf(paths.filter((path) => named.has(patternOf(path)) || varies(path))))
    store(
      group,
      (path) => partAt(input, path),
      (output) => group.every((path) => !differenceOf(partAt(read, path), partAt(output, path))),
    )
  // The output does not show a default that a transform has converted or renamed.
  const data: unknown = JSON.parse(stored)
  const omitted = new Map(inputs.filter((path) => !hasPart(data, path)).map((path) => [JSON.stringify(path), path]))
  for (const group of groupsOf([...omitted.values()])) {
    const generate = generatorAt(schema, group[0]!)
    if (generate !== undefined) store(group, generate, () => true)
  }
  return stored === json ? undefined : { json: stored, paths }
}

/**
 * Whether a part has a time that is within two days of the present, or not a whole hour. Any other date may be a
 * constant, such as the version of an API.
 */
function hasClockReading(part: unknown, depth = 0): boolean {
  if (isObject(part) && !(part instanceof Date))
    return depth < MAX_DEPTH && Object.values(part).some((each) => hasClockReading(each, depth + 1))
  const text = String(part)
  const numbers = (text.match(/\d{10,}/g) ?? []).flatMap((digits) => [Number(digits), 1_000 * Number(digits)])
  const date = typeof part === 'number' ? NaN : Date.parse(text)
  return [...numbers, date, Number.parseInt(text, 36)].some(
    (ms) => isNear(ms) && (Math.abs(ms - Date.now()) < 48 * HOUR_MS || ms % HOUR_MS !== 0),
  )
}

/** Returns those of the paths whose defaults are certainly generated, given two parses of one value. */
export const certainlyGenerated = (paths: readonly ValuePath[], read: unknown, again: unknown): ValuePath[] =>
  paths.filter((path) => differs(partAt(read, path), partAt(again, path)) || hasClockReading(partAt(read, path)))

/** Returns a function that draws the default of an input before any transform, if that default is generated. */
function generatorAt(schema: object, path: ValuePath): (() => unknown) | undefined {
  const generate = partsAt(schema, path)
    .map((part) => () => outputOf(part as Schema<unknown>, undefined)?.value)
    .findLast((each) => each() !== undefined)
  const sample = generate?.()
  return differs(sample, generate?.()) || hasPresentTime(sample) ? generate : undefined
}

/** A part that cannot be compared, such as one with cycles, could not be stored either. */
function differs(one: unknown, other: unknown): boolean {
  try {
    return JSON.stringify(one, withBigints) !== JSON.stringify(other, withBigints)
  } catch {
    return false
  }
}

const isNear = (ms: number): boolean => ms > Date.now() - PAST_MS && ms < Date.now() + FUTURE_MS

const isBlank = (part: unknown): boolean => part === undefined || part === null || part === ''

/** Whether a part is or contains a date, a Unix time or the number of a year near the present. */
function hasPresentTime(part: unknown, depth = 0): boolean {
  if (part instanceof Date) return isNear(part.getTime())
  if (typeof part === 'number') return isNear(part) || isNear(part * 1_000) || (part > 2_000 && isNear(Date.UTC(part)))
  if (isObject(part)) return depth < MAX_DEPTH && Object.values(part).some((each) => hasPresentTime(each, depth + 1))
  if (typeof part !== 'string' && typeof part !== 'bigint') return false
  // Short ids often begin with the time in base 36.
  const text = String(part)
  return (
    text.includes(Date.now().toString(36).slice(0, -3)) ||
    (text.match(/\d+/g) ?? []).some((digits) => hasPresentTime(Number(digits)))
  )
}
