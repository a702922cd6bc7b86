// Encodes a write with an idempotency key whose values may have defaults that a schema has filled in. A repetition fills in
// others, so the store is told to recognize the write by its form without them. Clients before 0.8.0 send that very form.
import { MAX_OPERATION_BYTES, type TextPort } from '@coppice/protocol'
import { comparable, defaultsIn } from '../values/filled-defaults.js'
import type { OnceOptions } from './kv-types.js'
import { underKey } from './write-options.js'

/** Chooses among the encodings of a value. */
export type ValueForm = (encoded: Uint8Array) => Uint8Array

/** For each such operation, the one to send to a group that does not support it. */
export const fallbacks = new WeakMap<Uint8Array, Uint8Array>()

/** Like `underKey`. `encode` must pass each written value through its argument. */
export function keyedWrite(encode: (form: ValueForm) => Uint8Array, options: OnceOptions, text: TextPort): Uint8Array {
  let hasDefaults = false
  const filled = encode((value) => {
    hasDefaults ||= options.idempotencyKey !== undefined && defaultsIn(value) !== undefined
    return value
  })
  if (!hasDefaults) return underKey(filled, options, text)
  const knownAs = encode((value) => defaultsIn(value)?.unfilled ?? value)
  const operation = underKey(filled, options, text, false, knownAs)
  const fallback = underKey(encode(comparable), options, text)
  fallbacks.set(operation, fallback)
  return operation.length > MAX_OPERATION_BYTES ? fallback : operation
}
