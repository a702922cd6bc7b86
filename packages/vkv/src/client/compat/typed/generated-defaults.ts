// Stores the defaults that a schema generates, such as ids and times, so that all reads of a version agree. Constant
// defaults are not stored, and keep following the schema. A default counts as generated once two draws of it have differed,
// or if it is a time that seems to come from the clock.
import { jsonText, withBigints } from '../../values/codecs.js'
import type { ValuePath } from '../../values/invalid-value.js'
import { differenceOf, differsOutside } from '../../values/same-value.js'
import { inputOf, parseData, type Parse, type Schema } from '../../values/schema.js'
import { hasPart, isObject, partAt } from '../../values/value-paths.js'
import { isPresentTime, mayBeTime } from './clock-readings.js'
import { groupsOf, memoized, patternOf, withParts } from './path-groups.js'
import { inputsOf } from './schema-inputs.js'
import { defaultsAt, hasComputedDefault, outputOf, partsAt, partsOf } from './schema-parts.js'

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
  const startMs = Date.now()
  const again = parseData(parse, JSON.parse(json))
  const endMs = Date.now()
  const varies = (path: ValuePath): boolean => differs(partAt(read, path), partAt(again, path))
  const isFromClock = memoized((path) => isTime(schema, path, partAt(again, path), startMs, endMs), patternOf)
  const paths = added.filter((path) => isFromClock(path) || hasVaried(schema, path, varies))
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
      // JSON cannot hold a part, or the schema rejects it as input. The write stays valid without that part.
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
    const generate = defaultAt(schema, group[0]!)
    if (generate !== undefined && isGenerated(schema, group[0]!, generate)) store(group, generate, () => true)
  }
  return stored === json ? undefined : { json: stored, paths }
}

/** The keys of a record give patterns without end. */
const MAX_PATTERNS = 1_000

/** Two draws among a few choices are often equal, so a default is drawn this often when it is first omitted. */
const FIRST_DRAWS = 16

/** A default that has varied once counts as generated from then on. */
function hasVaried(schema: object, path: ValuePath, varies: (path: ValuePath) => boolean): boolean {
  const { variedDefaults } = partsOf(schema)
  const pattern = patternOf(path)
  const known = variedDefaults.get(pattern)
  if (known) return true
  let isVaried = varies(path)
  if (isVaried === known || variedDefaults.size >= MAX_PATTERNS) return isVaried
  // Each option of a union may have its own default.
  const [draw, other] = defaultsAt(schema, path)
  const isOne = draw !== undefined && other === undefined
  if (isOne && !isVaried) {
    const first = draw()
    for (let i = 0; i < FIRST_DRAWS && !isObject(first); i++) isVaried ||= differs(first, draw())
  }
  variedDefaults.set(pattern, isOne && isVaried)
  return isVaried
}

/** Returns a function that draws the declared default of an input, before any transform. */
function defaultAt(schema: object, path: ValuePath): (() => unknown) | undefined {
  return partsAt(schema, path)
    .map((part) => () => outputOf(part as Schema<unknown>, undefined)?.value)
    .findLast((each) => !isBlank(each()))
}

function isGenerated(schema: object, path: ValuePath, draw: () => unknown): boolean {
  const startMs = Date.now()
  const sample = draw()
  return isTime(schema, path, sample, startMs, Date.now()) || hasVaried(schema, path, () => differs(sample, draw()))
}

/** Whether the default at `path`, which gave `part` between `startMs` and `endMs`, comes from the clock. */
const isTime = (schema: object, path: ValuePath, part: unknown, startMs: number, endMs: number): boolean =>
  mayBeTime(part) && (hasComputedDefault(schema, path) ?? isPresentTime(part, startMs, endMs))

/** A part that cannot be compared, such as one with cycles, could not be stored either. */
function differs(one: unknown, other: unknown): boolean {
  try {
    return JSON.stringify(one, withBigints) !== JSON.stringify(other, withBigints)
  } catch {
    return false
  }
}

const isBlank = (part: unknown): boolean => part === undefined || part === null || part === ''
