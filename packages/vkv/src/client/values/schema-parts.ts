// Reads what a schema of zod 3, zod 4 or valibot declares. Standard Schema describes no parts, so any other schema is opaque.
import { parserOf, type Schema } from './schema.js'
import { isObject } from './value-paths.js'

/** A schema that answers invalid content with a value of its own, as zod's `catch` and valibot's `fallback` do. */
export interface Fallback {
  rejects(content: unknown): boolean
  /** The schema itself, and the transforms of a single field that contain it. */
  readonly schemas: Schema<unknown>[]
}

/** A transform of zod 4, whose two stages can run one at a time. */
export interface Pipe {
  readonly in: Schema<unknown>
  readonly out: Schema<unknown>
  readonly isUnion: boolean
}

export interface SchemaParts {
  /** Whether code that cannot be inspected gets unvalidated content. That code may transform it, or fall back. */
  readonly isOpaque: boolean
  /** Whether the output can differ from the input in a way that the schema cannot reverse. */
  readonly transforms: boolean
  /** Whether such a transform gets an object, and can thus move content from one field to another. */
  readonly movesFields: boolean
  readonly fallbacks: readonly Fallback[]
  readonly pipes: readonly Pipe[]
}

// oxlint-disable-next-line typescript/no-explicit-any
type Part = Record<string, any>

const OPAQUE: SchemaParts = { isOpaque: true, transforms: true, movesFields: true, fallbacks: [], pipes: [] }
const CONTAINER = /object|record|array|tuple|map|lazy/i
const UNTYPED = /^(zod)?(any|unknown|custom|transform)$/i
/** A getter can create new parts without end. */
const MAX_PARTS = 10_000

const bySchema = new WeakMap<object, SchemaParts>()

export function partsOf(schema: object): SchemaParts {
  let parts = bySchema.get(schema)
  if (parts === undefined) bySchema.set(schema, (parts = inspect(schema)))
  return parts
}

function inspect(schema: Part): SchemaParts {
  if (!isSchema(schema)) return OPAQUE
  const all = descendantsOf(schema)
  if (all.length >= MAX_PARTS) return OPAQUE
  const fallbacks = new Map(all.flatMap((part) => fallbackOf(part).map((fallback) => [part, fallback] as const)))
  const pipes: Pipe[] = []
  let isOpaque = all.some((part) => /lazy/i.test(typeOf(part)) && childrenOf(part).length === 0)
  let [transforms, movesFields] = [false, false]
  for (const part of all) {
    const source = transformedBy(part)
    if (source === undefined) continue
    transforms = true
    const inside = descendantsOf(source)
    if (inside.some((each) => CONTAINER.test(typeOf(each)))) {
      movesFields = true
      const { in: first, out } = part['_zod']?.def ?? {}
      if (out !== undefined) pipes.push({ in: first, out, isUnion: typeOf(first) === 'union' })
    } else {
      isOpaque ||= inside.some((each) => UNTYPED.test(typeOf(each)))
      for (const each of inside) fallbacks.get(each)?.schemas.push(part as Schema<unknown>)
    }
    isOpaque ||= part['_def']?.effect?.type === 'preprocess'
  }
  return { ...(isOpaque ? OPAQUE : { isOpaque, transforms, movesFields }), fallbacks: [...fallbacks.values()], pipes }
}

const isSchema = (part: Part): boolean =>
  '_zod' in part || '_def' in part || ('~run' in part && part['kind'] === 'schema')

const definitionOf = (part: Part): Part => part['_zod']?.def ?? part['_def'] ?? part

const typeOf = (part: Part): string => String(definitionOf(part)['typeName'] ?? definitionOf(part)['type'])

/** Returns the part and all parts within it. */
function descendantsOf(root: Part): Part[] {
  const all = new Set([root])
  for (const part of all) if (all.size < MAX_PARTS) for (const child of childrenOf(part)) all.add(child)
  return [...all]
}

/** The properties of a definition that hold schemas, alone or in a list or a table, in any of the three libraries. */
const CHILDREN =
  'catchall element entries in innerType item items left options out pipe rest right schema shape type value valueType wrapped'.split(
    ' ',
  )

function childrenOf(part: Part): Part[] {
  const definition = definitionOf(part)
  if (typeOf(part) === 'lazy' && '_zod' in part) return [part['_zod'].innerType]
  return CHILDREN.flatMap((name): unknown[] => {
    const held: unknown =
      name === 'shape' && typeof definition[name] === 'function' ? definition[name]() : definition[name]
    if (!isObject(held) || held instanceof Uint8Array) return []
    return name !== 'shape' && name !== 'entries' && isSchema(held) ? [held] : Object.values(held)
  }).filter((child): child is Part => isObject(child) && isSchema(child))
}

/** If the part is a one-way transform, returns the schema whose output it transforms. */
function transformedBy(part: Part): Part | undefined {
  const { in: first, out, effect, schema, pipe } = definitionOf(part)
  if ('_zod' in part) return out !== undefined && [first, out].map(typeOf).includes('transform') ? first : undefined
  if (effect !== undefined) return effect.type === 'refinement' ? undefined : schema
  return Array.isArray(pipe) && pipe.some((item: Part) => item['kind'] === 'transformation') ? pipe[0] : undefined
}

function fallbackOf(part: Part): Fallback[] {
  const definition = definitionOf(part)
  const schemas = [part as Schema<unknown>]
  if ('catchValue' in definition)
    return [{ schemas, rejects: (content) => outputOf(definition['innerType'], content) === undefined }]
  if (!('fallback' in definition)) return []
  const marker = {}
  const marked = { ...part, fallback: marker }
  return [{ schemas, rejects: (value) => part['~run'].call(marked, { value }, {}).value === marker }]
}

/** Returns undefined if the schema rejects the content, or throws because the content is meant for another part. */
export function outputOf(schema: Schema<unknown>, content: unknown): { readonly value: unknown } | undefined {
  try {
    return { value: parserOf(schema)(content) }
  } catch {
    return undefined
  }
}
