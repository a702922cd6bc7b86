// Reads what a schema of zod 3, zod 4 or valibot declares. Standard Schema describes no parts, so any other schema is opaque.
import type { ValuePath } from '../../values/invalid-value.js'
import { parserOf, type Schema } from '../../values/schema.js'
import { fieldOf, isObject, partAt } from '../../values/value-paths.js'
import { mayBeTime } from './clock-readings.js'

/** A schema that answers invalid content with a value of its own, as zod's `catch` and valibot's `fallback` do. */
export interface Fallback {
  rejects(content: unknown): boolean
  /** The schema itself, and the transforms that get its result. */
  readonly schemas: Schema<unknown>[]
  /** Whether it gets and rejects the content at this path of the stored form. */
  replaces(stored: unknown, path: ValuePath): boolean
  /** Whether it may also get content at other paths, as it does behind a pipe. */
  readonly hasUnknownPaths: boolean
  /** The names of the nearest fields that contain it, and '' if it lies outside all fields. */
  readonly within: Set<string | number>
}

/** A transform of an object, whose two stages can run one at a time. */
export interface Pipe {
  readonly in: Schema<unknown>
  readonly out: Schema<unknown>
  readonly isUnion: boolean
  /** The fields within the object by name, each with the values that it declares, as an enum does. */
  readonly fields: ReadonlyMap<string, readonly unknown[]>
}

export interface SchemaParts {
  /** Whether code that cannot be inspected gets unvalidated content, and may thus contain a fallback. */
  readonly isOpaque: boolean
  /** Whether the output can differ from the input in a way that the schema cannot reverse. */
  readonly transforms: boolean
  /** The names of the fields whose content a transform can move to other fields. */
  readonly movable: ReadonlySet<string> | 'all'
  /** The transforms that get no object, and so only change a field in its place. */
  readonly normalizers: readonly Schema<unknown>[]
  readonly fallbacks: readonly Fallback[]
  readonly pipes: readonly Pipe[]
  /** Whether a part describes the content at this path, as a record does for any key. */
  describes(path: ValuePath): boolean
  /** By the pattern of its path, the constant of each default, that it varies, or null if that is open (generated-defaults.ts). */
  readonly knownDefaults: Map<string, unknown>
}

// oxlint-disable-next-line typescript/no-explicit-any
type Part = Record<string, any>

const HAS_FIELDS = /object|lazy/i
const CONTAINER = /object|lazy|record|array|tuple|map/i
const UNTYPED = /^(zod)?(any|unknown|custom)$/i
/** A getter can create new parts without end. */
const MAX_PARTS = 10_000

const bySchema = new WeakMap<object, SchemaParts>()

export function partsOf(schema: object): SchemaParts {
  let parts = bySchema.get(schema)
  if (parts === undefined) bySchema.set(schema, (parts = inspect(schema)))
  return parts
}

function inspect(schema: Part): SchemaParts {
  const all = isSchema(schema) ? descendantsOf(schema) : []
  if (all.length >= MAX_PARTS) all.length = 0
  const fallbacks = new Map<Part, Fallback>()
  const unlocated = new Set(all.flatMap(unlocatedChildrenOf).flatMap((part) => descendantsOf(part)))
  for (const part of all) {
    const rejects = rejectionOf(part)
    if (rejects)
      fallbacks.set(part, {
        rejects,
        schemas: [part as Schema<unknown>],
        // The last test parses each union around the content, so valid content must not reach it.
        replaces: (stored, path) =>
          partsAt(schema, path).includes(part) &&
          rejects(partAt(stored, path)) &&
          partsAt(schema, path, { content: stored }).includes(part),
        hasUnknownPaths: unlocated.has(part),
        within: new Set(),
      })
  }
  const [pipes, normalizers, names] = [[] as Pipe[], [] as Schema<unknown>[], new Set<string>()]
  const hasUnseenParts =
    all.length === 0 || all.some((part) => /lazy/i.test(typeOf(part)) && childrenOf(part).length === 0)
  let [isOpaque, transforms, movesAll] = [hasUnseenParts, hasUnseenParts, hasUnseenParts]
  for (const [name, field] of fallbacks.size === 0 ? [] : [['', schema] as const, ...all.flatMap(fieldsOf)]) {
    for (const each of descendantsOf(field, false)) fallbacks.get(each)?.within.add(name)
  }
  for (const part of all) {
    const stages = stagesOf(part)
    if (stages === undefined) continue
    transforms = true
    // The transform of a preprocessor gets the raw content, and the schema behind it describes the result.
    const inside = descendantsOf(stages.first ?? part)
    const contains = (kind: RegExp): boolean => inside.some((each) => kind.test(typeOf(each)))
    const isUntyped = stages.first !== undefined && UNTYPED.test(typeOf(stages.first))
    isOpaque ||= isUntyped || stages.first === undefined
    movesAll ||= isUntyped || (stages.first === undefined && contains(HAS_FIELDS))
    if (!isUntyped && !contains(HAS_FIELDS)) normalizers.push(part as Schema<unknown>)
    for (const each of contains(CONTAINER) ? layersOf(part) : inside)
      fallbacks.get(each)?.schemas.push(part as Schema<unknown>)
    if (stages.first === undefined || !contains(HAS_FIELDS)) continue
    const fields = new Map(inside.flatMap(fieldsOf).map(([name, field]) => [name, choicesOf(field)]))
    for (const name of fields.keys()) names.add(name)
    pipes.push({
      in: { parse: parserOf(stages.first as Schema<unknown>) },
      out: stages.rest,
      isUnion: /union/i.test(typeOf(stages.first)),
      fields,
    })
  }
  return {
    isOpaque,
    transforms,
    movable: movesAll ? 'all' : names,
    normalizers,
    fallbacks: [...fallbacks.values()],
    pipes,
    describes: (path) => all.length > 0 && partsAt(schema, path).length > 0,
    knownDefaults: new Map(),
  }
}

const isSchema = (part: Part): boolean =>
  '_zod' in part || '_def' in part || ('~run' in part && part['kind'] === 'schema')

const definitionOf = (part: Part): Part => part['_zod']?.def ?? part['_def'] ?? part

const typeOf = (part: Part): string => String(definitionOf(part)['typeName'] ?? definitionOf(part)['type'])

/** Returns the part and all parts within it. */
function descendantsOf(root: Part, withFields = true): Part[] {
  const all = new Set([root])
  for (const part of all) if (all.size < MAX_PARTS) for (const child of childrenOf(part, withFields)) all.add(child)
  return [...all]
}

/** The properties of a definition that hold a schema or a list of schemas, in any of the three libraries. */
const CHILDREN =
  'catchall element in innerType item items left options out pipe rest right schema type value valueType wrapped'.split(
    ' ',
  )

function childrenOf(part: Part, withFields = true): Part[] {
  if (typeOf(part) === 'lazy' && '_zod' in part) return [part['_zod'].innerType]
  const held = CHILDREN.flatMap((name) => definitionOf(part)[name])
  if (withFields) for (const [, field] of fieldsOf(part)) held.push(field)
  return held.filter((child): child is Part => isObject(child) && isSchema(child))
}

/** Returns the part, and the parts within it that get the same value, such as the schema that it makes optional. */
function layersOf(part: Part): Part[] {
  const { in: first, innerType, schema, wrapped, pipe } = definitionOf(part)
  // A pipe of valibot also has the properties of its first schema, so `wrapped` would skip that schema.
  const inner: unknown = pipe?.[0] ?? first ?? innerType ?? schema ?? wrapped
  return isObject(inner) ? [part, ...layersOf(inner)] : [part]
}

/** Returns the parts that may get the content at `path`. With the root's content, only the accepting option of a union counts. */
export function partsAt(root: Part, path: ValuePath, given?: { readonly content: unknown }): Part[] {
  const parts = layersOf(root).flatMap((part) =>
    /union|variant|lazy|intersect/i.test(typeOf(part))
      ? [part, ...alternativesOf(part, given).flatMap((each) => partsAt(each, [], given))]
      : [part],
  )
  const [step, ...rest] = path
  if (step === undefined) return parts
  const within = given && { content: fieldOf(given.content, step) }
  return parts.flatMap((part) => {
    const { element, item, items, type, value, valueType } = definitionOf(part)
    const field = fieldsOf(part).find(([name]) => name === step)?.[1]
    const inner: unknown = field ?? items?.[step] ?? element ?? item ?? valueType ?? value ?? type
    return isObject(inner) && isSchema(inner) ? partsAt(inner, rest, within) : []
  })
}

function alternativesOf(part: Part, given?: { readonly content: unknown }): Part[] {
  const chosen = given && definitionOf(part)['options']?.find((each: Schema<unknown>) => outputOf(each, given.content))
  return chosen ? [chosen] : childrenOf(part)
}

/** Whether exactly one part declares a default at `path`. Each option of a union may have its own. */
export const hasOneDefault = (root: Part, path: ValuePath): boolean =>
  partsAt(root, path)
    .map(definitionOf)
    .filter((definition) => 'default' in definition || 'defaultValue' in definition).length === 1

const declaredDefault = (definition: Part): unknown => definition['default'] ?? definition['defaultValue']

/** Whether a function computes the time that is the default at `path`. Returns undefined if the schema does not show that. */
export function hasComputedDefault(root: Part, path: ValuePath): boolean | undefined {
  for (const definition of partsAt(root, path).map(definitionOf)) {
    const declared = declaredDefault(definition)
    // zod 4 hides a function behind a getter, but a constant date is always the same object.
    if (declared instanceof Date) return declared !== declaredDefault(definition)
    // zod 3 wraps a constant in a function that only returns a variable.
    const isWrapped = typeof declared === 'function' && /^\(\) ?=> ?\w+$/.test(String(declared))
    if (typeof declared === 'function' && !isWrapped) return true
    // An object may get the defaults of its fields, and a transform may replace an empty default.
    if (mayBeTime(isWrapped ? declared() : definition['default'])) return false
  }
  return undefined
}

/** Returns the children that `partsAt` does not follow. */
function unlocatedChildrenOf(part: Part): Part[] {
  const { catchall, out, pipe, rest } = definitionOf(part)
  const skipped: unknown[] = [catchall, out, rest, ...(Array.isArray(pipe) ? pipe.slice(1) : [])]
  return childrenOf(part, false).filter((child) => skipped.includes(child) || /branded/i.test(typeOf(part)))
}

/** Returns the names and schemas of an object's fields. */
function fieldsOf(part: Part): [string, Part][] {
  const { shape, entries } = definitionOf(part)
  return /object/i.test(typeOf(part))
    ? Object.entries(typeof shape === 'function' ? shape() : (shape ?? entries ?? {}))
    : []
}

const choicesOf = (field: Part): unknown[] =>
  layersOf(field).flatMap((part) =>
    /boolean/i.test(typeOf(part)) ? [true, false] : /enum|picklist/i.test(typeOf(part)) ? (part['options'] ?? []) : [],
  )

/** Splits a one-way transform into the schema before it, which a preprocessor lacks, and the rest. */
function stagesOf(
  part: Part,
): { readonly first?: undefined } | { readonly first: Part; readonly rest: Schema<unknown> } | undefined {
  const { in: first, out, effect, schema, pipe } = definitionOf(part)
  if ('_zod' in part) {
    if (out === undefined) return undefined
    return typeOf(first) === 'transform' ? {} : typeOf(out) === 'transform' ? { first, rest: out } : undefined
  }
  if (effect?.type === 'preprocess') return {}
  if (effect?.type === 'transform')
    return { first: schema, rest: { parse: (value) => effect.transform(value, { addIssue() {}, path: [] }) } }
  const items: Part[] = Array.isArray(pipe) ? pipe.slice(1) : []
  if (!items.some((item) => item['kind'] === 'transformation')) return undefined
  const parse = (value: unknown): unknown =>
    items.reduce((dataset, item) => item['~run']?.(dataset, {}) ?? dataset, { typed: true, value })['value']
  return { first: pipe[0], rest: { parse } }
}

/** If the part has a fallback, returns a test for whether it replaces a content. */
function rejectionOf(part: Part): Fallback['rejects'] | undefined {
  const definition = definitionOf(part)
  if ('catchValue' in definition) return (content) => outputOf(definition['innerType'], content) === undefined
  if (!('fallback' in definition)) return undefined
  const fallback = {}
  return (value) => part['~run'].call({ ...part, fallback }, { value }, {}).value === fallback
}

/** Returns undefined if the schema rejects the content, or throws because the content is meant for another part. */
export function outputOf(schema: Schema<unknown>, content: unknown): { readonly value: unknown } | undefined {
  try {
    return { value: parserOf(schema)(content) }
  } catch {
    return undefined
  }
}
