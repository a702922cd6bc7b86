// Encodes a write under its idempotency key. A repetition may fill in other defaults, or find other stored values when the
// client evaluates its conditions. The store is therefore told to recognize the write as the caller gave it, without
// such defaults (vkv/11). Clients before 0.8.0 send that very form.
import { MAX_OPERATION_BYTES, type TextPort } from '@coppice/protocol'
import { sameBytes } from '../../../core/table/compare-bytes.js'
import { comparable, defaultsIn } from '../../values/filled-defaults.js'
import type { OnceOptions } from '../kv-types.js'
import { underKey } from './write-options.js'

/** Chooses among the encodings of a value. */
export type ValueForm = (encoded: Uint8Array) => Uint8Array
/** Must pass each value through `form`. */
export type Encoder = (form: ValueForm) => Uint8Array

/** For each operation that needs vkv/11, the one to send to a group that cannot have that version. */
export const fallbacks = new WeakMap<Uint8Array, Uint8Array>()

/** The other forms of a write whose conditions the client has evaluated. */
interface Judged {
  /** The write as the caller gave it. */
  readonly given: Encoder
  /** The write for a group before vkv/11. */
  readonly older: Encoder
}

/** Like `underKey`. */
export function keyedWrite(
  encode: Encoder,
  options: OnceOptions,
  text: TextPort,
  { given, older }: Judged = { given: encode, older: encode },
): Uint8Array {
  let hasDefaults = false
  const filled = encode((value) => {
    hasDefaults ||= defaultsIn(value) !== undefined
    return value
  })
  if (options.idempotencyKey === undefined || (given === encode && !hasDefaults)) return underKey(filled, options, text)
  const knownAs = given((value) => defaultsIn(value)?.unfilled ?? value)
  if (sameBytes(filled, knownAs)) return underKey(filled, options, text)
  // Both must be of one kind, so a transaction stays a timed one even without the branch that has the ttl.
  filled[0] = knownAs[0]!
  const operation = underKey(filled, options, text, false, knownAs)
  // This is encoded now, because the caller may change its bytes later.
  const fallback = underKey(older(comparable), options, text)
  fallbacks.set(operation, fallback)
  return operation.length <= MAX_OPERATION_BYTES ? operation : fallback
}
