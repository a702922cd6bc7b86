// Completes the input of a client that has an older module, which may have the same version number.
//
// A client sends input that its own schema has already parsed. Using the result of a second parse would apply the
// schema's transformations twice. The replica therefore takes from that result only the missing properties, such as the
// default of a new field. A client whose own schema would add to its result marks those entries as absent
// (marked-input.ts).
import type { LogRules } from '../replay/log-rules.ts'
import { withPlainDefaults } from '../replay/plain-defaults.ts'
import { copyOf } from '../data/copy.ts'
import { isAtom, isObject, isPlain, putOwn } from '../data/data.ts'
import { parseInput, type AnyDefinition, type InputSchema } from '../definition.ts'

/** The keys and indexes that lead to a part of an input. */
export type Path = readonly unknown[]

type Container = Record<string, unknown> | unknown[] | Map<unknown, unknown>

/** An entry that `container`, a part of the input, lacks, and that the same part of the parsed input supplies. */
interface Gap {
  readonly container: Container
  readonly key: unknown
  readonly supplier: Container
}

/** Returns the input that a command gets under the rules of its log entry. */
export function commandInput(
  { defaults }: LogRules,
  { version }: AnyDefinition,
  schema: InputSchema | undefined,
  input: unknown,
): unknown {
  if (defaults === 'always') return withDefaults(schema, input)
  return defaults === 'fromVersion2' && version > 1 ? withPlainDefaults(schema, input) : input
}

/** Adds to `input`, in place, the missing entries that `schema` supplies, and returns the completed input. */
export function withDefaults(schema: InputSchema | undefined, input: unknown): unknown {
  if (schema === undefined || (input !== undefined && kindOf(input) === undefined)) return input
  const parsed = parseCopy(schema, input)
  if (input === undefined) return parsed
  fill(defaultsFor(schema, input, parsed))
  return input
}

/**
 * Adds to `input`, in place, the defaults that its parse has supplied, except at the paths `absent`. The schema rejects an
 * input that `isConverted`, so further parses could not tell defaults from other additions.
 */
export function addDefaults(
  schema: InputSchema,
  input: unknown,
  parsed: unknown,
  absent: readonly Path[],
  isConverted: boolean,
): void {
  const keysByContainer = new Map<unknown, Set<unknown>>()
  for (const path of absent) {
    const container = partAt(input, path.slice(0, -1))
    keysByContainer.set(container, (keysByContainer.get(container) ?? new Set()).add(path.at(-1)))
  }
  const gaps = findGaps(input, parsed, []).filter(({ container, key }) => !keysByContainer.get(container)?.has(key))
  fill(isConverted ? gaps : defaultsFor(schema, input, parsed, gaps))
}

export const partAt = (input: unknown, path: Path): unknown =>
  path.reduce((part, key) => kindOf(part) && entryOf(part as Container, key), input)

/** Predicts which parts of a client's parsed `input` a replica with this schema rejects or adds. Throws unless it is data. */
export function treatmentOf(
  schema: InputSchema,
  input: unknown,
): { readonly rejected: readonly Path[] } | { readonly added: readonly Path[] } {
  const result = parseInput(schema, parsable(input))
  if ('problem' in result) return { rejected: result.paths ?? [[]] }
  const { value } = result
  const isKept =
    input !== undefined && defaultsAmong(findGaps(input, value, []), value, () => parseCopy(schema, value)).length === 0
  return { added: isKept ? [] : missingPaths(value, input) }
}

/** Adds to `input`, in place, the entries that only `parsed` has, if their values are wanted. */
export function addMissing(input: unknown, parsed: unknown, isWanted: (value: unknown) => boolean): void {
  fill(findGaps(input, parsed, []).filter(({ supplier, key }) => isWanted(entryOf(supplier, key))))
}

/** Returns the paths at which `parsed` has an undefined entry, and `input` a value. */
export const erasedPaths = (input: unknown, parsed: unknown): Path[] => undefinedPaths(input, parsed, false, [], [])

/** Returns the paths at which `parsed` has an undefined entry or none, and `full` a value. */
export const missingPaths = (full: unknown, parsed: unknown): Path[] => undefinedPaths(full, parsed, true, [], [])

function undefinedPaths(full: unknown, parsed: unknown, withMissing: boolean, path: unknown[], found: Path[]): Path[] {
  if (parsed === undefined && full !== undefined) found.push([...path])
  if (kindOf(full) === undefined || kindOf(full) !== kindOf(parsed)) return found
  for (const key of keysIn((withMissing ? full : parsed) as Container)) {
    path.push(key)
    undefinedPaths(entryOf(full as Container, key), entryOf(parsed as Container, key), withMissing, path, found)
    path.pop()
  }
  return found
}

function defaultsFor(schema: InputSchema, input: unknown, parsed: unknown, gaps = findGaps(input, parsed, [])): Gap[] {
  return defaultsAmong(gaps, parsed, () => parse(schema, parseCopy(schema, input)))
}

/** `parseAgain` returns what the schema makes of `parsed`. */
function defaultsAmong(gaps: Gap[], parsed: unknown, parseAgain: () => unknown): Gap[] {
  if (gaps.length === 0) return gaps
  // A default fills its gap for good. A transformation that appends elements or renames keys opens more in every parse.
  const recurring = findGaps(parsed, parseAgain(), [])
  const unstable = new Set(recurring.map(({ container }) => container))
  return gaps.filter(({ supplier }) => !unstable.has(supplier))
}

function fill(gaps: readonly Gap[]): void {
  for (const { container, key, supplier } of gaps) {
    const value = entryOf(supplier, key)
    if (container instanceof Map) container.set(key, value)
    else putOwn(container as Record<string, unknown>, String(key), value)
  }
}

function kindOf(value: unknown): 'object' | 'array' | 'map' | undefined {
  if (!isObject(value)) return undefined
  return isPlain(value) ? 'object' : Array.isArray(value) ? 'array' : value instanceof Map ? 'map' : undefined
}

/** Returns undefined if the schema rejects the value. */
function parse(schema: InputSchema, value: unknown): unknown {
  const result = parseInput(schema, value)
  return 'value' in result ? result.value : undefined
}

const parseCopy = (schema: InputSchema, input: unknown): unknown => parse(schema, parsable(input))

/** Some schemas modify their argument. Most inputs are flat objects, for which a shallow copy is enough. */
export function parsable(input: unknown): unknown {
  if (!isObject(input) || input instanceof Uint8Array) return input
  return isFlat(input) ? { ...input } : copyOf(input, '', undefined, Infinity)
}

function isFlat(input: unknown): input is object {
  if (kindOf(input) !== 'object') return false
  const object = input as Record<string, unknown>
  for (const name in object) if (object[name] !== undefined && !isAtom(object[name])) return false
  return true
}

const keysIn = (container: Container): Iterable<unknown> =>
  container instanceof Map || Array.isArray(container) ? container.keys() : Object.keys(container)

function entryOf(container: Container, key: unknown): unknown {
  if (container instanceof Map) return container.get(key)
  return Object.hasOwn(container, key as string) ? (container as Record<string, unknown>)[key as string] : undefined
}

function findGaps(input: unknown, parsed: unknown, gaps: Gap[]): Gap[] {
  const kind = kindOf(input)
  if (kind === undefined || kind !== kindOf(parsed)) return gaps
  if (kind === 'array' && (parsed as unknown[]).length < (input as unknown[]).length) return gaps
  const container = input as Container
  const first = gaps.length
  for (const key of keysIn(parsed as Container)) {
    const sent = entryOf(container, key)
    if (isObject(sent)) findGaps(sent, entryOf(parsed as Container, key), gaps)
    else if (sent === undefined && entryOf(parsed as Container, key) !== undefined)
      gaps.push({ container, key, supplier: parsed as Container })
  }
  if (kind !== 'array' || gaps.length === first) return gaps
  // A transformation that reorders a list makes properties appear in other elements, but adds none.
  const gained = countPaths(input, '', -1, countPaths(parsed, '', 1, new Map()))
  if (![...gained.values()].some((count) => count > 0)) gaps.length = first
  return gaps
}

/** Adds `step` to the count of each path in `value` that has a value. Paths omit the positions in arrays. */
function countPaths(value: unknown, path: string, step: number, counts: Map<string, number>): Map<string, number> {
  if (value !== undefined) counts.set(path, (counts.get(path) ?? 0) + step)
  if (kindOf(value) === undefined) return counts
  for (const key of keysIn(value as Container))
    countPaths(entryOf(value as Container, key), `${path}.${Array.isArray(value) ? '' : String(key)}`, step, counts)
  return counts
}
