// Draws schemas and their inputs. A schema is drawn as plain data, from which each process builds it with zod or valibot.
import { isDeepStrictEqual } from 'node:util'
import * as v from 'valibot'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'

const STRINGS = ['a', 'b', 'Oslo', ' Padded ', '', 'x,y', '7']
const NUMBERS = [0, 1, 5, 30, -2, 2.345, 1_500]
const CHOICES = ['open', 'closed', 'all']
const WRAPPERS = ['nullable', 'optional', 'default', 'catch', 'transform']
const FIELDS = ['name', 'tags', 'size', 'home']

export const isRecord = (value) => value?.constructor === Object
const without = ({ ...object }, field) => (delete object[field], object)

/** Transforms by the type of value that they change. They leave values of other types as they are. */
const TRANSFORMS = {
  string: {
    trim: (text) => text.trim(),
    lower: (text) => text.toLowerCase(),
    length: (text) => text.length,
    split: (text) => text.split(','),
    prefix: (text) => `id-${text}`,
  },
  number: {
    round: (number) => Math.round(number),
    clamp: (number) => Math.max(1, Math.min(number, 10)),
    scale: (number) => number * 1_000,
    format: (number) => String(number),
    isPositive: (number) => number > 0,
  },
  boolean: { negate: (flag) => !flag, count: (flag) => Number(flag) },
  array: {
    unique: (items) => [...new Set(items)],
    reverse: (items) => items.toReversed(),
    first: (items) => items[0],
    isFilled: (items) => items.length > 0,
  },
  object: {
    compute: (object, { field }) => ({ ...object, computed: typeof object[field] }),
    hide: (object, { field }) => without(object, field),
    hideUnless: (object, { field, other }) => (object[other] ? object : without(object, field)),
    rename: (object, { field }) => ({ ...without(object, field), renamed: object[field] }),
    summarize: (object, { field }) => ({ ...without(object, field), summary: summaryOf(object[field]) }),
    flatten: (object, { field }) =>
      isRecord(object[field]) ? { ...without(object, field), ...object[field] } : object,
  },
}
const summaryOf = (value) =>
  Array.isArray(value) ? value.length > 0 : isRecord(value) ? Object.values(value)[0] : Boolean(value)
const typeOf = (value) =>
  Array.isArray(value) ? 'array' : isRecord(value) ? 'object' : value?.constructor?.name.toLowerCase()

function transformOf({ on, name, ...args }) {
  if (name === 'omit') return (value) => (value === args.value ? undefined : value)
  if (name === 'hideAndCompute')
    return (value) => ({ ...without(value, args.field), computed: `is ${value[args.other]}` })
  if (name === 'fill') return (value) => value ?? structuredClone(args.value)
  return (value) => (typeOf(value) === on ? TRANSFORMS[on][name](value, args) : value)
}

/** `kinds` names the optional kinds of schema that may occur: date, codec, map and set. */
function drawSchema(d, kinds, depth = 2) {
  const inner = () => drawSchema(d, kinds, depth - 1)
  const nests = depth > 0
  const base = d.oneOf(
    [depth < 2 && 10, () => ({ type: d.pick(['string', 'string', 'number', 'number', 'boolean', 'enum']) })],
    [1, () => ({ type: d.pick(['string', 'number', 'unknown', ...kinds.filter((kind) => /date|codec/.test(kind))]) })],
    [nests && 3 * depth ** 2, () => drawObject(d, inner)],
    [
      nests && 2,
      () => ({
        type: d.pick(['array', 'array', 'record', ...kinds.filter((kind) => /map|set/.test(kind))]),
        of: inner(),
      }),
    ],
    [nests && 1, () => ({ type: d.pick(['union', 'union', 'tuple']), members: [inner(), inner()] })],
  )
  let schema = base
  if (d.chance(0.2)) schema = { type: 'nullable', of: schema }
  if (depth < 2 && d.chance(0.2)) schema = { type: 'optional', of: schema }
  else if (depth < 2 && d.chance(0.45)) schema = { type: 'default', of: schema, value: drawInput(d, base) }
  if (d.chance(0.06)) schema = { type: 'catch', of: schema, value: drawInput(d, base) }
  if (d.chance(base.type === 'object' ? 0.45 : 0.25))
    schema = { type: 'transform', of: schema, transform: drawTransform(d, base, schema) }
  return schema
}

function drawObject(d, inner) {
  const fields = Object.fromEntries(d.some(FIELDS, 0.55).map((name) => [name, inner()]))
  return { type: 'object', fields, unknownFields: d.pick(['strip', 'strip', 'strip', 'keep', 'reject']) }
}

function drawTransform(d, base, schema) {
  const on = base.type
  const fields = Object.keys(base.fields ?? {})
  const args = on === 'object' ? { field: d.pick(fields), other: d.pick(fields) } : {}
  const isAtom = ['string', 'number', 'boolean', 'enum'].includes(on)
  return d.oneOf(
    [on in TRANSFORMS && 6, () => ({ on, name: d.pick(Object.keys(TRANSFORMS[on])), ...args })],
    [isAtom ? 4 : 0.5, () => ({ name: 'omit', value: isAtom ? drawInput(d, schema) : null })],
    [1, () => ({ name: 'fill', value: drawInput(d, base) })],
  )
}

/** Returns an input that the schema accepts, except that each part is invalid with the probability `mistakes`. */
export function drawInput(d, schema, mistakes = 0, isField = false) {
  const inner = (of = schema.of) =>
    drawInput(d, of, mistakes, schema.type === 'object' || (isField && WRAPPERS.includes(schema.type)))
  if (d.chance(mistakes)) return d.pick([null, 'wrong', 13, [], {}])
  switch (schema.type) {
    case 'string':
      return d.pick(STRINGS)
    case 'number':
    case 'codec':
      return d.pick(NUMBERS)
    case 'boolean':
      return d.chance(0.5)
    case 'enum':
      return d.pick(CHOICES)
    case 'date':
      return new Date(d.int(0, 3) * 86_400_000)
    case 'unknown':
      return d.pick([null, 'a', 3, [1], { any: true }])
    case 'object': {
      const entries = Object.entries(schema.fields).map(([name, field]) => [name, inner(field)])
      if (schema.unknownFields !== 'reject' && d.chance(0.1)) entries.push(['extra', 1])
      return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
    }
    case 'array':
      return d.times(0, 3, () => inner())
    case 'set':
      return new Set(d.times(0, 2, () => d.pick(STRINGS)))
    case 'record':
      return Object.fromEntries(d.times(0, 2, (index) => [`k${index}`, inner()]))
    case 'map':
      return new Map(d.times(0, 2, (index) => [`k${index}`, inner()]))
    case 'tuple':
      return schema.members.map((member) => inner(member))
    case 'union':
      return inner(d.pick(schema.members))
    case 'nullable':
      return d.chance(0.35) ? null : inner()
    case 'optional':
    case 'default':
      return isField && d.chance(0.3) ? undefined : inner()
    default:
      // A transform that drops a value matters only if that value occurs.
      return schema.transform?.name === 'omit' && d.chance(0.4) ? schema.transform.value : inner()
  }
}

/** The number of calls of the schemas' transforms, defaults and wrappers in this process. */
export const usage = { calls: 0 }
const counted = (run) => (value) => {
  usage.calls++
  return run(value)
}

/** Makes each parse count as one call. The number of its transforms and defaults depends on the parsed data. */
export function countingParses(schema) {
  const standard = schema['~standard']
  const validate = (value) => {
    const before = usage.calls
    const result = standard.validate(value)
    usage.calls = before + 1
    return result
  }
  return Object.create(schema, { '~standard': { value: { ...standard, validate } } })
}

const GENERATORS = { id: () => `id-${Math.random()}`, time: () => Date.now(), date: () => new Date(Date.now()) }

/** Draws a field whose default is generated. */
export function drawGenerated(d) {
  const [generator, type] = d.pick([
    ['id', 'string'],
    ['time', 'number'],
    ['date', 'date'],
  ])
  return { type: 'default', of: { type }, generator }
}

const defaultOf = (value, generator) => counted(GENERATORS[generator] ?? (() => structuredClone(value)))
const LIBRARIES = {
  zod: {
    string: () => z.string(),
    number: () => z.number(),
    boolean: () => z.boolean(),
    enum: () => z.enum(CHOICES),
    date: () => z.date(),
    localTime: () => z.coerce.date(),
    unknown: () => z.unknown(),
    codec: () => z.codec(z.number(), z.number(), { decode: (number) => number * 4, encode: (number) => number / 4 }),
    object: ({ fields, unknownFields }) =>
      ({ strip: z.object, keep: z.looseObject, reject: z.strictObject })[unknownFields](fields),
    array: ({ of }) => z.array(of),
    set: () => z.set(z.string()),
    record: ({ of }) => z.record(z.string(), of),
    map: ({ of }) => z.map(z.string(), of),
    tuple: ({ members }) => z.tuple(members),
    union: ({ members }) => z.union(members),
    nullable: ({ of }) => of.nullable(),
    optional: ({ of }) => of.optional(),
    default: ({ of, value, generator }) => of.default(defaultOf(value, generator)),
    catch: ({ of, value, onUse }) => of.catch(({ input }) => (onUse?.(input), structuredClone(value))),
    transform: ({ of, transform }) => of.transform(counted(transformOf(transform))),
  },
  valibot: {
    string: () => v.string(),
    number: () => v.number(),
    boolean: () => v.boolean(),
    enum: () => v.picklist(CHOICES),
    date: () => v.date(),
    localTime: () =>
      v.pipe(
        v.string(),
        v.transform((text) => new Date(text)),
      ),
    unknown: () => v.unknown(),
    object: ({ fields, unknownFields }) =>
      ({ strip: v.object, keep: v.looseObject, reject: v.strictObject })[unknownFields](fields),
    array: ({ of }) => v.array(of),
    set: () => v.set(v.string()),
    record: ({ of }) => v.record(v.string(), of),
    map: ({ of }) => v.map(v.string(), of),
    tuple: ({ members }) => v.tuple(members),
    union: ({ members }) => v.union(members),
    nullable: ({ of }) => v.nullable(of),
    optional: ({ of }) => v.optional(of),
    default: ({ of, value, generator }) => v.optional(of, defaultOf(value, generator)),
    catch: ({ of, value, onUse }) => v.fallback(of, (dataset) => (onUse?.(dataset?.value), structuredClone(value))),
    transform: ({ of, transform }) => v.pipe(of, v.transform(counted(transformOf(transform)))),
  },
}
LIBRARIES.zod3 = {
  ...LIBRARIES.zod,
  string: () => z3.string(),
  number: () => z3.number(),
  boolean: () => z3.boolean(),
  date: () => z3.date(),
  unknown: () => z3.unknown(),
  enum: () => z3.enum(CHOICES),
  object: ({ fields, unknownFields }) =>
    z3.object(fields)[{ strip: 'strip', keep: 'passthrough', reject: 'strict' }[unknownFields]](),
  array: ({ of }) => z3.array(of),
  record: ({ of }) => z3.record(of),
  tuple: ({ members }) => z3.tuple(members),
  union: ({ members }) => z3.union(members),
}

/** The forms in which a program can pass a schema. Only the first shows its parts. */
export const FORMS = {
  declared: (schema) => schema,
  standard: (schema) => ({ '~standard': { validate: counted((value) => schema['~standard'].validate(value)) } }),
  function: (schema) => ({
    parse: counted((value) => ('parse' in schema ? schema.parse(value) : v.parse(schema, value))),
  }),
}

const mapParts = (schema, change) => ({
  ...schema,
  of: schema.of && change(schema.of),
  members: schema.members?.map(change),
  fields: schema.fields && Object.fromEntries(Object.entries(schema.fields).map(([name, of]) => [name, change(of)])),
})

export function buildSchema(library, schema) {
  return LIBRARIES[library][schema.type](mapParts(schema, (inner) => buildSchema(library, inner)))
}

/** Parses once, without Coppice. Returns `{ value }`, or undefined if the schema rejects the input. */
export function parseOnce(library, schema, input) {
  const { issues, value } = buildSchema(library, schema)['~standard'].validate(structuredClone(input))
  return issues === undefined ? { value } : undefined
}

/** Classifies a schema by the results of repeatedly parsing its own output. */
function behaviourOf(library, schema, input) {
  const { validate } = buildSchema(library, schema)['~standard']
  let value = input
  for (const ifStable of ['unchanged', 'normalized', 'settling']) {
    const result = validate(structuredClone(value))
    if (result.issues !== undefined) return 'rejected'
    if (isDeepStrictEqual(result.value, value)) return ifStable
    value = result.value
  }
  return 'drifting'
}

/**
 * Draws a library, a schema and an input. Most schemas leave most inputs unchanged, so this first chooses a behaviour,
 * and then draws until it finds a case with that behaviour. `kindsOf(library)` gives the `kinds` of `drawSchema`.
 */
export function drawCase(d, libraries, kindsOf) {
  const wanted = d.pick(['unchanged', 'normalized', 'settling', 'drifting', 'rejected'])
  const library = d.pick(libraries)
  for (let tries = 1; ; tries++) {
    const schema = drawSchema(d, kindsOf(library))
    const input = drawInput(d, schema)
    if (behaviourOf(library, schema, input) === wanted || tries === 100) return { library, schema, input }
  }
}

/**
 * Draws a record with an optional field, which has a fallback or which a transform hides. Returns an `input`, and `values`
 * that are more than a valid input: with an undeclared field, with invalid content, or an output with a new field.
 */
export function drawOptionalCase(d, libraries) {
  const library = d.pick(libraries)
  const [name, of] = [{ type: d.pick(['string', 'number', 'enum']) }, drawSchema(d, [], d.int(0, 1))]
  const hasFallback = d.chance(0.4)
  const home = { type: 'optional', of: hasFallback ? { type: 'catch', of, value: drawInput(d, of) } : of }
  const record = { type: 'object', fields: { name, home }, unknownFields: 'strip' }
  const hiding = d.pick(['hide', 'hideAndCompute', 'hideAndCompute', 'rename', 'summarize', 'flatten'])
  const transform = { on: 'object', name: hiding, field: 'home', other: 'name' }
  const schema = hasFallback ? record : { type: 'transform', of: record, transform }
  const input = drawInput(d, schema)
  const values = [
    { name: input.name, extra: 1 },
    { ...input, home: drawInput(d, of, 0.7) },
    { ...parseOnce(library, schema, input)?.value, name: drawInput(d, name) },
  ]
  return { library, schema, input, values }
}

/** Whether a fallback replaces a part of the input. Null and an empty text have no content. */
export function fallsBack(library, schema, input) {
  let isUsed = false
  const onUse = (content) => (isUsed ||= (content ?? '') !== '')
  const observed = (part) => ({ ...mapParts(part, observed), onUse })
  parseOnce(library, observed(schema), input)
  return isUsed
}

/** A short text for reports, such as `{ size: number.default(30).scale() }`. */
export function schemaText({ type, of, members, fields, unknownFields, value, generator, transform }) {
  if (type === 'object') {
    const parts = Object.entries(fields).map(([name, field]) => `${name}: ${schemaText(field)}`)
    return `{ ${parts.join(', ')} }${unknownFields === 'strip' ? '' : `.${unknownFields}Unknown()`}`
  }
  if (members !== undefined) return `${type}(${members.map(schemaText).join(', ')})`
  if (of === undefined) return type
  if (transform === undefined) return `${schemaText(of)}.${type}(${generator ?? JSON.stringify(value) ?? ''})`
  const args = [transform.field, /^hide./.test(transform.name) && transform.other, JSON.stringify(transform.value)]
  return `${schemaText(of)}.${transform.name}(${args.filter(Boolean).join(', ')})`
}
