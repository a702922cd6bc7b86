// Chooses the form in which a call's input is sent, so that the command gets the result of one parse. The client's result
// is sent if a replica would leave it as it is. Otherwise the caller's input is sent, and the replica's parse is the one
// that counts. Either way, the defaults of a newer schema are added.
import { CoppiceError } from '@coppice/protocol'
import { copyOf } from '../core/data/copy.js'
import { isAtom, isObject, isPlain, putOwn } from '../core/data/data.js'
import { isDate } from '../core/data/dates.js'
import { differenceIn } from '../core/data/difference.js'
import { parseInput, type AnyCommand, type AnyQuery, type InputSchema } from '../core/definition.js'
import { addMissing, hasErased, treatmentOf } from '../core/run/defaults.js'
import { RAW_INPUT } from '../core/wire.js'

/** The name and the value to send, and the parsed form for a group that refuses the unparsed one. */
export type Request = [name: string, input: unknown, fallback?: [name: string, input: unknown]]

/** Validates the input, and returns what to send. */
export function requestFor(name: string, { schema }: AnyCommand | AnyQuery, input: unknown): Request {
  const result = parseInput(schema, input)
  if ('problem' in result)
    throw new CoppiceError(`${name}: ${result.problem}`, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  const { value } = result
  if (schema === undefined || (isAtom(input) && Object.is(input, value))) return [name, value]
  const treatment = unlessThrown(() => treatmentOf(schema, value)) ?? 'rejects'
  if (treatment === 'rejects') return [RAW_INPUT + name, input]
  // A newer schema could have a default for an entry that this one has erased.
  if (treatment === 'keeps' && !hasErased(input, value)) return [name, value]
  // Fields that the schema ignores may be secret, large or no data, so they are left out if the result allows that.
  const raw =
    unlessThrown(() => rawFormOf(schema, withFieldsOf(value, input), value)) ??
    unlessThrown(() => rawFormOf(schema, input, value))
  if (raw !== undefined) return [RAW_INPUT + name, raw.input, [name, value]]
  return treatment === 'keeps' ? [name, value] : [RAW_INPUT + name, input, [name, value]]
}

/**
 * Whether a group below log format 5 has refused unparsed input. Such a group adds no defaults, so the parsed form is right
 * for it. Released servers give this refusal no code of its own.
 */
export const refusesRawInput = (error: unknown): boolean =>
  error instanceof CoppiceError &&
  error.code === 'INVALID_ARGUMENT' &&
  /has no (command|query) "\$raw:|a schema that changes the type of its input needs every member/.test(error.message)

/**
 * Returns data from which the schema produces `parsed`, if it finds any. A replica may neither read the time nor draw
 * random numbers, so the defaults that this client has chosen are sent along.
 */
function rawFormOf(schema: InputSchema, input: unknown, parsed: unknown): { readonly input: unknown } | undefined {
  const plain = copyOf(input, '', dataOf)
  const completed = copyOf(plain)
  addMissing(completed, parsed)
  for (const candidate of [completed, plain]) {
    const result = parseInput(schema, copyOf(candidate))
    if ('value' in result && differenceIn(result.value, parsed, []) === undefined) return { input: copyOf(candidate) }
  }
  return undefined
}

/** Returns `input` with only those fields that `parsed` has too. */
function withFieldsOf(parsed: unknown, input: unknown): unknown {
  if (Array.isArray(input)) return Array.isArray(parsed) ? input.map((each, i) => withFieldsOf(parsed[i], each)) : input
  if (input instanceof Map && parsed instanceof Map)
    return new Map([...input].map(([key, each]) => [key, withFieldsOf(parsed.get(key), each)]))
  if (!isObject(input) || !isObject(parsed) || !isPlain(parsed)) return input
  const data = {}
  for (const [name, each] of Object.entries(parsed))
    if (name in input) putOwn(data, name, withFieldsOf(each, Reflect.get(input, name)))
  return data
}

/** A schema may take an instance of a class, and ignore its functions. */
function dataOf(value: object): object {
  if (Array.isArray(value) || isDate(value) || [Map, Set, Uint8Array].some((kind) => value instanceof kind))
    return value
  const data = {}
  for (const [name, each] of Object.entries(value)) if (typeof each !== 'function') putOwn(data, name, each)
  return data
}

/** If a value is no data or the schema throws, the caller's input is sent, and any error in it is reported then. */
function unlessThrown<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}
