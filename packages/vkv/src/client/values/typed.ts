// JSON values that a schema checks. The application works with the schema's output, and the store holds its input.
// Every value is decoded again before it is written. The schema may change it, provided that the result survives
// another round trip unchanged and that no field's content is lost.
import type { TextPort } from '@coppice/protocol'
import { jsonText, type Codec, type Comparing } from './codecs.js'
import { ValueProblem, type ValuePath } from './invalid-value.js'
import { lostContent, unlessRejected } from './lost-content.js'
import { differenceOf, differencesOf } from './same-value.js'
import { parseJson, parserOf, type Schema, type StandardSchema } from './schema.js'
import { hasPart, partAt, patternOf, withPart } from './value-paths.js'

const ADVICE =
  'use a schema that converts in both directions, such as z.codec, or write the stored form through kv.json()'
const NO_ROUND_TRIP = `it would read back as a different value; ${ADVICE}`
const LOSSES = {
  json: `JSON cannot hold it; correct the value, ${ADVICE}`,
  default: `it would read back as the schema's default; correct the value, ${ADVICE}`,
}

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
      const whole = withAddedFields(value, read)
      const completed = inputOf(schema, whole)
      if (completed.encoding === 'complete')
        return completed.input === whole ? { json, read, changed, encoding: 'complete' } : roundTrip(value, completed)
    }
    return { json, read, changed, encoding }
  }

  /** Returns the path at which the value that was read back would change again, or be rejected, at the next write. */
  const unstableField = ({ read, changed }: RoundTrip<T>): ValuePath | undefined => {
    try {
      return differenceOf(read, roundTrip(read).read)
    } catch {
      // Either the schema rejects its own output, or that output has no JSON text, as a bigint has none.
      return changed[0]
    }
  }

  /** Returns a changed path at which even an update that returns its argument would alter the stored value. */
  const damagedField = ({ changed }: RoundTrip<T>, stored: Uint8Array): ValuePath | undefined => {
    const damaged = new Set(unlessRejected(() => roundTrip(decode(stored) ?? null))?.changed.map(patternOf))
    return changed.find((path) => damaged.has(patternOf(path)))
  }

  /** Returns whether the value reads back the same without its changed fields. */
  const ignoresChanged = ({ json, read, changed }: RoundTrip<T>): boolean => {
    const rest = changed.reduce((value, path) => withPart(value, path, undefined), JSON.parse(json) as unknown)
    return unlessRejected(() => differenceOf(read, parseJson(parse, jsonText(rest))) === undefined) === true
  }

  const encode = (value: T, stored?: Uint8Array): Uint8Array => {
    const trip = roundTrip(value)
    const { json, read, changed, encoding } = trip
    const canRename = encoding !== 'complete'
    const onlyHides = !changed.some((path) => hasPart(read, path))
    if (changed.length === 0 || (onlyHides && !canRename)) return text.encode(json)
    const unstable = unstableField(trip)
    // Undeclared fields must not fail a write that would succeed without them.
    const altered = unstable && !(onlyHides && ignoresChanged(trip)) ? unstable : stored && damagedField(trip, stored)
    if (altered !== undefined) throw new ValueProblem(NO_ROUND_TRIP, altered, undefined)
    const loss = lostContent(parse, value, trip, canRename)
    if (loss !== undefined) throw new ValueProblem(LOSSES[loss.cause], loss.path, undefined)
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
