// JSON values that a schema checks. The application works with the schema's output, and the store holds its input.
// Every value is decoded again before it is written. The schema may change it, provided that the result survives
// another round trip unchanged and that no field's content is replaced by a default.
import type { TextPort } from '@coppice/protocol'
import { jsonText, type Codec, type Comparing } from './codecs.js'
import { defaultedField, unlessRejected } from './defaulted-field.js'
import { ValueProblem, type ValuePath } from './invalid-value.js'
import { differenceOf, differencesOf } from './same-value.js'
import { parseJson, parserOf, type Schema, type StandardSchema } from './schema.js'
import { partAt, patternOf, withPart } from './value-paths.js'

const ADVICE =
  'use a schema that converts in both directions, such as z.codec, or write the stored form through kv.json()'
const NO_ROUND_TRIP = `it would read back as a different value; ${ADVICE}`
const DEFAULTED = `it would read back as the schema's default; correct the value, ${ADVICE}`

interface RoundTrip<T> {
  /** The stored form. */
  readonly json: string
  /** The value that `json` reads back as. */
  readonly read: T
  /** The paths at which `read` differs from the written value, apart from added fields. */
  readonly changed: readonly ValuePath[]
  readonly encoding: Encoding
}

export function schemaCodec<T>(schema: Schema<T> | StandardSchema<T>, text: TextPort): Codec<T> & Comparing {
  const parse = parserOf(schema)
  const decode = (bytes: Uint8Array): T => parseJson(parse, text.decode(bytes))

  const roundTrip = (value: unknown, { input, encoding } = inputOf(schema, value)): RoundTrip<T> => {
    const json = jsonText(input)
    const read = parseJson(parse, json)
    const changed = differencesOf(value, read, { added: true })
    if (changed.length > 0 && encoding === 'incomplete') {
      // zod fills in no defaults while it encodes, so it may have skipped a codec.
      const completed = inputOf(schema, withAddedFields(value, read))
      if (completed.encoding === 'complete') return roundTrip(value, completed)
    }
    return { json, read, changed, encoding }
  }

  /** Returns the path at which the value that was read back would change again, or be rejected, at the next write. */
  const unstableField = ({ read, changed }: RoundTrip<T>): ValuePath | undefined => {
    const again = read === undefined ? undefined : unlessRejected(() => roundTrip(read))
    return again === undefined ? changed[0] : differenceOf(read, again.read)
  }

  /** Returns a changed path at which even an update that returns its argument would alter the stored value. */
  const damagedField = ({ changed }: RoundTrip<T>, stored: Uint8Array): ValuePath | undefined => {
    const damaged = new Set(unlessRejected(() => roundTrip(decode(stored) ?? null))?.changed.map(patternOf))
    return changed.find((path) => damaged.has(patternOf(path)))
  }

  const encode = (value: T, stored?: Uint8Array): Uint8Array => {
    const trip = roundTrip(value)
    const { json, read, changed, encoding } = trip
    if (changed.length > 0) {
      const unstable = unstableField(trip) ?? (stored && damagedField(trip, stored))
      if (unstable !== undefined) throw new ValueProblem(NO_ROUND_TRIP, unstable, undefined)
      const withContent = changed.filter((path) => (partAt(value, path) ?? null) !== null)
      const defaulted = defaultedField(parse, json, read, withContent, encoding !== 'complete')
      if (defaulted !== undefined) throw new ValueProblem(DEFAULTED, defaulted, undefined)
    }
    return text.encode(json)
  }

  return {
    encode: (value) => encode(value),
    encodeUpdate: encode,
    decode,
    means: (stored, given) => differenceOf(decode(stored), decode(given)) === undefined,
    encodesBytes: (value) => inputOf(schema, value).input !== value,
  }
}

/** Returns `value` with the fields that only `read` has. */
function withAddedFields(value: unknown, read: unknown): unknown {
  return differencesOf(value, read)
    .filter((path) => partAt(value, path) === undefined && partAt(read, path) !== undefined)
    .reduce((result, path) => withPart(result, path, partAt(read, path)), value)
}

/** The core of a schema of zod 4. `z.encode` calls it like this, in zod and in zod/mini. */
interface Reversible {
  readonly _zod?: { run(payload: Payload, context: { direction: 'backward'; async: false }): Payload }
}
interface Payload {
  readonly value: unknown
  readonly issues: readonly { readonly input?: unknown }[]
}

/** How far the schema has converted a value to its stored form. Only zod 4 can, and not through a transform. */
type Encoding = 'complete' | 'incomplete' | 'unsupported'

/** Returns the input from which the schema should produce `value`. The caller verifies that it does. */
function inputOf(schema: object, value: unknown): { readonly input: unknown; readonly encoding: Encoding } {
  try {
    const encoded = (schema as Reversible)._zod?.run({ value, issues: [] }, { direction: 'backward', async: false })
    if (encoded === undefined) return { input: value, encoding: 'unsupported' }
    // A missing field may have a default.
    const isValid = encoded.issues.every(({ input }) => input === undefined)
    const isConverted = isValid && differenceOf(value, encoded.value, { dropped: true }) !== undefined
    return {
      input: isConverted ? encoded.value : value,
      encoding: encoded.issues.length === 0 ? 'complete' : 'incomplete',
    }
  } catch {
    // zod throws at a transform. The value itself may still be a valid input.
    return { input: value, encoding: 'unsupported' }
  }
}
