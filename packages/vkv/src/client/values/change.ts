// Runs the function of an update, and encodes its result so that it alters only what the function has changed.
import { checkValue, invalid, shown, type Comparing } from './codecs.ts'
import { recordOf } from './filled-defaults.ts'
import type { View } from './view.ts'

/** Deletes the key, as the result of an `update`'s function or as the new value of `condPut`. */
export const DELETE: unique symbol = Symbol.for('coppice.delete')

/** Computes a key's next value from its present one. It may return undefined only for a missing key, which stays missing. */
export type Change<V, Next = V> = (value: V | undefined) => Next | typeof DELETE | undefined

/** A key's next value, as a read returns it and as it is stored. */
export interface Changed<V> {
  readonly value: V
  readonly bytes: Uint8Array
}

/** Returns undefined if the key is to be missing. Throws the error of `f`, INVALID_VALUE, INVALID_ARGUMENT or TOO_LARGE. */
export function changed<K, V>(
  view: View<K, V>,
  key: Uint8Array,
  stored: Uint8Array | undefined,
  f: Change<V>,
): Changed<V> | undefined {
  const keyed = <T>(step: () => T): T => {
    try {
      return step()
    } catch (error) {
      throw view.unfit('value', key, error, 'not-applied')
    }
  }
  const present = stored && view.decode(key, stored)
  // This precedes `f`, which may change the value in place.
  const editing = stored && keyed(() => (view.values as Comparing).edit?.(stored, present))
  const next = editing?.run === undefined ? f(present) : editing.run((value) => f(value as V))
  // The codec rejects a promise. No other code holds it, and an unhandled rejection would end the process.
  if (next instanceof Promise) next.catch(() => undefined)
  if (next === DELETE || (next === undefined && stored === undefined)) return undefined
  if (next === undefined)
    throw invalid(
      `update: the function returned undefined for the existing key ${shown(key, view.text)}; return the value to keep it, or DELETE to delete it`,
    )
  const encoded = view.value(key, next, 'value')
  const value = recordOf(next, encoded)
  if (editing === undefined || encoded === next) return { value, bytes: encoded }
  const bytes = keyed(() => editing.bytesOf(encoded, value))
  checkValue(key, bytes, 'value', view.text)
  return { value, bytes }
}
