// Records which fields of an encoded value a schema has filled in. They may differ each time that the same value is
// written, whereas the store recognizes a repetition under an idempotency key by its bytes.
import { copyOf } from '@coppice/protocol'
import type { ValuePath } from './invalid-value.js'

export interface FilledDefaults {
  readonly paths: readonly ValuePath[]
  /** The encoding without these fields. */
  readonly unfilled: Uint8Array
  /** Returns the pattern that matches any generated values of these fields. Only a view without `exact` has it. */
  readonly pattern?: () => Uint8Array
}

const byEncoding = new WeakMap<Uint8Array, FilledDefaults>()

/** Returns `encoded`. */
export function noteDefaults(encoded: Uint8Array, defaults: FilledDefaults): Uint8Array {
  byEncoding.set(encoded, defaults)
  return encoded
}

export const defaultsIn = (encoded: Uint8Array): FilledDefaults | undefined => byEncoding.get(encoded)

/** Whether a compared value omits a generated default, and so matches whatever was generated. */
export const lacksDefaults = (compared: Uint8Array): boolean => defaultsIn(compared)?.pattern !== undefined

/** Returns the encoding by which a value is compared, which has no generated defaults unless the view has `exact`. */
export function comparable(encoded: Uint8Array): Uint8Array {
  const defaults = defaultsIn(encoded)
  return defaults?.pattern ? noteDefaults(defaults.unfilled, defaults) : encoded
}

/** Copies an encoding, because the caller can change its bytes later. One with defaults is not the caller's. */
export const ownEncoding = (encoded: Uint8Array): Uint8Array => (byEncoding.has(encoded) ? encoded : copyOf(encoded))
