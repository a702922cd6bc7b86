// The values of `kv.json()`. A value that JSON would silently change is refused.
import { readJson } from '@coppice/mergeable/internal/helpers'
import type { TextPort } from '@coppice/protocol'
import { jsonTextOf } from '../../core/native/json/json-text.ts'
import { invalid, kindOf, type PlaceCodec } from './codecs.ts'
import { ValueProblem } from './invalid-value.ts'
import { editedJson } from './json-edit.ts'
import { hasPrivateState } from './private-state.ts'
import { differenceOf, isDate } from './same-value.ts'

export function jsonCodec<T>(text: TextPort): PlaceCodec<T> {
  const decode = (bytes: Uint8Array): T => readJson(jsonTextOf(bytes, text)) as T
  return {
    encode: (value) => text.encode(losslessText(value)),
    decode,
    decodeAt: (buffer, start, end) => decode(buffer.subarray(start, end)),
    toText: losslessText,
    means: (stored, given) => !differenceOf(decode(stored), decode(given)),
    isJson: true,
    edit(stored, read) {
      const before = JSON.stringify(read)
      return { bytesOf: (encoded) => editedJson(stored, before, encoded, text) }
    },
  }
}

/** Throws INVALID_ARGUMENT for a value that has no JSON form. */
export function jsonText(value: unknown): string {
  // Reject a promise, which `JSON.stringify` would silently turn into {}.
  if (value instanceof Promise) throw invalid('value is a promise: await it; the function of an update cannot be async')
  const json: string | undefined = JSON.stringify(value)
  if (json === undefined) throw invalid('value cannot be serialized as JSON')
  return json
}

function losslessText(value: unknown): string {
  // This rejects a cycle, in which the search would not end.
  const json = jsonText(value)
  const loss = lossIn(value)
  if (loss === undefined) return json
  const advice = 'convert it first, or use a typed view whose schema converts it with z.codec'
  throw new ValueProblem(`JSON cannot hold ${loss.what}; ${advice}`, loss.path, undefined)
}

interface Loss {
  readonly what: string
  readonly path: (string | number)[]
}

const isJsonAtom = (value: unknown): value is string | boolean | null =>
  typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)

/** Returns the first part that would not read back. An undefined field counts as a missing one. `step` is the value's name. */
function lossIn(value: unknown, step: string | number = ''): Loss | undefined {
  if (isJsonAtom(value)) return undefined
  const { toJSON } = (value ?? {}) as { toJSON?: unknown }
  // The `toJSON` of a Buffer gives an object that is no Buffer when it is read.
  if (typeof toJSON !== 'function' || ArrayBuffer.isView(value)) return lossInData(value)
  if (isDate(value)) return Number.isNaN(value.getTime()) ? { what: 'an invalid Date', path: [] } : undefined
  const data: unknown = toJSON.call(value, String(step))
  return data === undefined && typeof step === 'string' ? undefined : lossInData(data)
}

/** Like `lossIn`, for a value whose `toJSON` is not called. */
function lossInData(value: unknown): Loss | undefined {
  if (isJsonAtom(value)) return undefined
  if (typeof value === 'number') return { what: String(value), path: [] }
  if (typeof value !== 'object') return { what: value === undefined ? 'undefined' : `a ${typeof value}`, path: [] }
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const loss = isJsonAtom(value[i]) ? undefined : lossIn(value[i], i)
      if (loss !== undefined) return { ...loss, path: [i, ...loss.path] }
    }
    return undefined
  }
  if (value.constructor !== Object) {
    // Sets, maps, byte arrays, errors and the like keep their content outside their fields.
    if (kindOf(value) !== 'Object') return { what: `the type ${kindOf(value)}`, path: [] }
    if (hasPrivateState(value))
      return { what: `the private fields of ${value.constructor.name || 'a class'}`, path: [] }
  }
  for (const name in value) {
    const field = (value as Record<string, unknown>)[name]
    const loss = field === undefined || isJsonAtom(field) ? undefined : lossIn(field, name)
    // The result of `toJSON` may be a copy of its object, with that method.
    if (loss !== undefined && Object.hasOwn(value, name) && !(name === 'toJSON' && typeof field === 'function'))
      return { ...loss, path: [name, ...loss.path] }
  }
  return undefined
}
