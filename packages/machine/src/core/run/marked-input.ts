// A client's parsed input, with marks at the parts that a replica must not treat as usual. A replica adds its defaults to
// a parsed input (defaults.ts), and validates it, which is impossible for a part that the schema does not accept again.
import { isObject, isPlain, putOwn, stateError } from '../data/data.ts'
import { parseInput, type InputSchema } from '../definition.ts'
import type { Guard } from '../ports.ts'
import { addDefaults, parsable, partAt, type Path } from './defaults.ts'

/**
 * `absent` has the entries that the client's schema has left without a value, which get no default. `unparsed` has the
 * properties that hold the caller's input, which the replica converts. `raw` is the whole input before its parse, which
 * shows the replica that its own schema can leave the absent entries without a value too. `zone` is the caller's time zone.
 */
export type MarkedInput = readonly [
  input: unknown,
  absent: readonly Path[],
  unparsed: readonly Path[],
  raw?: unknown,
  zone?: string | undefined,
]

const arePaths = (paths: unknown): boolean => Array.isArray(paths) && Array.from(paths).every(Array.isArray)

/** The name becomes the value of TZ, and so must not be a path. */
export const isZoneName = (zone: unknown): zone is string =>
  typeof zone === 'string' && /^[A-Z][\w+/-]{0,63}$/.test(zone)

export const isMarkedInput = (sent: unknown): sent is MarkedInput =>
  Array.isArray(sent) &&
  sent.length <= 5 &&
  arePaths(sent[1]) &&
  arePaths(sent[2]) &&
  (sent[4] === undefined || isZoneName(sent[4]))

export const isRecord = (value: unknown): value is Record<string, unknown> => isObject(value) && isPlain(value)

/** Returns why the marks would withhold a default on which a command may rely. `parsed` is the parse of the input. */
export function problemOfMarks(
  schema: InputSchema | undefined,
  [input, absent, , raw]: MarkedInput,
  parsed: unknown,
): string | undefined {
  const withheld = [[], ...absent].filter(
    (path) => partAt(input, path) === undefined && partAt(parsed, path) !== undefined,
  )
  if (withheld.length === 0) return undefined
  const result = parseInput(schema, raw)
  const required = withheld.find((path) => 'problem' in result || !isErasedAt(result.value, path))
  return required && `its schema requires a value for ${['input', ...required].map(String).join('.')}`
}

/** Whether `value` has the container of this entry, but no value in the entry. */
const isErasedAt = (value: unknown, path: Path): boolean =>
  partAt(value, path) === undefined && (path.length === 0 || isObject(partAt(value, path.slice(0, -1))))

/** Returns what a command or a query gets. The input is modified in place. */
export function resolveMarks(
  schema: InputSchema | undefined,
  [input, absent, unparsed, , zone]: MarkedInput,
  guard: Guard,
): unknown {
  if (schema === undefined || input === undefined) return undefined
  const result = guard.inTimeZone(zone, () => parseInput(schema, parsable(input)))
  // An upgrade may have changed the schema since the call was validated.
  if ('problem' in result) throw stateError('INVALID_ARGUMENT', result.problem)
  const converted = graft(input, result.value, unparsed, 'source')
  if (converted !== result.value) addDefaults(schema, converted, result.value, absent, unparsed.length > 0)
  return converted
}

/**
 * Replaces the parts of `target` at `paths` with those of `source`, in place, and returns the result. `parsed` names the one
 * that is a schema's output. If that lacks a property, as it does after a rename, the object around it is replaced.
 */
export function graft(target: unknown, source: unknown, paths: readonly Path[], parsed: 'target' | 'source'): unknown {
  const replace = (to: unknown, from: unknown, [name, ...rest]: Path): unknown => {
    if (typeof name !== 'string' || !isRecord(to) || !isRecord(from) || to === from) return from
    if (!Object.hasOwn(parsed === 'target' ? to : from, name)) return from
    putOwn(to, name, replace(partAt(to, [name]), partAt(from, [name]), rest))
    return to
  }
  return paths.reduce((result, path) => replace(result, source, path), target)
}
