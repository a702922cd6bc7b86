// Records which fields of an encoded value a schema has filled in. They may differ each time that the same value is
// written, whereas the store recognizes a repetition under an idempotency key by its bytes.
import type { ValuePath } from './invalid-value.js'

export interface FilledDefaults {
  readonly paths: readonly ValuePath[]
  /** The encoding without these fields, which clients before 0.8.0 store. Undefined for a view with `exact`. */
  readonly unfilled?: Uint8Array
}

const byEncoding = new WeakMap<Uint8Array, FilledDefaults>()

/** Returns `encoded`. */
export function noteDefaults(encoded: Uint8Array, defaults: FilledDefaults): Uint8Array {
  byEncoding.set(encoded, defaults)
  return encoded
}

export const defaultsIn = (encoded: Uint8Array): FilledDefaults | undefined => byEncoding.get(encoded)

/** Returns the encoding without generated defaults, if the view has one. */
export const unfilled = (encoded: Uint8Array): Uint8Array => defaultsIn(encoded)?.unfilled ?? encoded
