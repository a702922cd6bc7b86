// Encodes a write whose values may have defaults that a schema has filled in. A compared value that omits them becomes a
// pattern. A repetition under an idempotency key fills in others, so the store is told to recognize the write by its form
// without them. Clients before 0.8.0 send that very form.
import { MAX_OPERATION_BYTES, MAX_VALUE_BYTES, type TextPort } from '@coppice/protocol'
import { comparable, defaultsIn } from '../values/filled-defaults.js'
import type { OnceOptions } from './kv-types.js'
import { underKey } from './write-options.js'

/** Chooses among the encodings of a value. */
export type ValueForm = (encoded: Uint8Array) => Uint8Array
/** Must pass each value through `form`, and send the pattern of each compared value for which `patternOf` gives one. */
export type Encoder = (form: ValueForm, patternOf?: (compared: Uint8Array) => Uint8Array | undefined) => Uint8Array

/** For each operation that needs vkv/11, returns the one to send to a group that cannot have that version. */
export const fallbacks = new WeakMap<Uint8Array, () => Uint8Array>()

/** Like `underKey`. `fallback` replaces the usual fallback. */
export function keyedWrite(
  encode: Encoder,
  options: OnceOptions,
  text: TextPort,
  fallback?: () => Uint8Array,
): Uint8Array {
  const isKeyed = options.idempotencyKey !== undefined
  let needsSupport = false
  let fits = true
  const asFilled: ValueForm = (value) => {
    needsSupport ||= isKeyed && defaultsIn(value) !== undefined
    return value
  }
  const filled = encode(asFilled, (compared) => {
    const pattern = defaultsIn(compared)?.pattern?.()
    if (pattern === undefined) return undefined
    needsSupport = true
    fits &&= pattern.length <= MAX_VALUE_BYTES
    return fits ? pattern : undefined
  })
  if (!needsSupport) return underKey(filled, options, text)
  const knownAs = isKeyed ? encode((value) => defaultsIn(value)?.unfilled ?? value) : undefined
  const operation = underKey(filled, options, text, false, knownAs)
  // This is encoded now, because the caller may change its bytes later.
  const older = underKey(encode(isKeyed ? comparable : asFilled), options, text)
  fallback ??= () => older
  fallbacks.set(operation, fallback)
  return fits && operation.length <= MAX_OPERATION_BYTES ? operation : fallback()
}
