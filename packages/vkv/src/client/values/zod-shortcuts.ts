// Finds work that a schema of zod 4 does not need. The shortcuts change no result: each value is still parsed and compared.
import { dateOf } from './schema.ts'
import { isObject } from './value-paths.ts'

type Revive = (data: unknown) => unknown

export interface Shortcuts {
  /** False if the schema is known to have no codec, so that its input is the value itself. */
  readonly mayConvert: boolean
  /** Turns, in place, the ISO strings into dates that the schema is certain to reject as strings. That saves a failed parse. */
  readonly revive: Revive | undefined
}

/** The fields of zod's definitions that are read here. */
interface Definition {
  readonly type: string
  readonly coerce?: boolean
  readonly innerType?: object
  readonly element?: object
  readonly shape?: Readonly<Record<string, object>>
  readonly catchall?: object
  readonly options?: readonly object[]
  readonly keyType?: object
  readonly valueType?: object
  readonly check?: string
  readonly format?: string
  readonly checks?: readonly object[]
}

const UNKNOWN: Shortcuts = { mayConvert: true, revive: undefined }
const PLAIN: Shortcuts = { mayConvert: false, revive: undefined }
const WRAPPERS = ['optional', 'nullable', 'default', 'readonly']
const LEAVES = ['string', 'number', 'boolean', 'null', 'literal', 'enum', 'unknown', 'any', 'never']

const known = new WeakMap<object, Shortcuts>()

export function shortcutsOf(schema: object): Shortcuts {
  let shortcuts = known.get(schema)
  if (shortcuts !== undefined) return shortcuts
  // A recursive schema finds this entry when it reaches itself.
  known.set(schema, UNKNOWN)
  const definition = definitionOf(schema)
  shortcuts = definition === undefined ? UNKNOWN : shortcutsIn(definition)
  known.set(schema, shortcuts)
  return shortcuts
}

const definitionOf = (schema: object): Definition | undefined =>
  (schema as { readonly _zod?: { readonly def?: Definition } })._zod?.def

/** Whether the schema is known to accept the sum of `by` and any integer that it accepts, as long as the sum is safe. */
export function acceptsEverySum(schema: object, by: number): boolean {
  const definition = definitionOf(schema)
  if (definition === undefined) return false
  const { type, innerType, checks = [] } = definition
  const survives = ({ check, format }: Partial<Definition> = {}): boolean =>
    check === 'number_format' ? format === 'safeint' : check === (by < 0 ? 'less_than' : 'greater_than')
  if (!checks.map(definitionOf).every(survives)) return false
  if (WRAPPERS.includes(type)) return acceptsEverySum(innerType!, by)
  return type === 'number' && (definition.check === undefined || survives(definition))
}

function shortcutsIn(definition: Definition): Shortcuts {
  const mayConvert = (parts: readonly (object | undefined)[]): boolean =>
    parts.some((part) => part !== undefined && shortcutsOf(part).mayConvert)
  if (WRAPPERS.includes(definition.type)) return shortcutsOf(definition.innerType!)
  switch (definition.type) {
    case 'date':
      return definition.coerce === true ? PLAIN : { mayConvert: false, revive: (data) => dateOf(data) ?? data }
    case 'array': {
      const { revive, ...element } = shortcutsOf(definition.element!)
      return { ...element, revive: revive && ((data) => (Array.isArray(data) ? data.map(revive) : data)) }
    }
    case 'object':
      return {
        mayConvert: mayConvert([...Object.values(definition.shape!), definition.catchall]),
        revive: reviverOfFields(definition.shape!),
      }
    case 'union':
      return mayConvert(definition.options!) ? UNKNOWN : PLAIN
    case 'record':
      return mayConvert([definition.keyType, definition.valueType]) ? UNKNOWN : PLAIN
    default:
      return LEAVES.includes(definition.type) ? PLAIN : UNKNOWN
  }
}

function reviverOfFields(shape: Readonly<Record<string, object>>): Revive | undefined {
  const fields = Object.entries(shape).flatMap(([name, part]) => {
    const { revive } = shortcutsOf(part)
    return revive === undefined ? [] : [{ name, revive }]
  })
  if (fields.length === 0) return undefined
  return (data) => {
    if (!isObject(data)) return data
    for (const { name, revive } of fields) if (Object.hasOwn(data, name)) data[name] = revive(data[name])
    return data
  }
}
