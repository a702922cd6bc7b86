// The fingerprints by which a group tells a repeated call from another call under the same idempotency key.
import { isObject, isPlain } from '../core/data/data.ts'
import type { CallPorts } from './call-ports.ts'
import { unlessThrown } from './raw-input.ts'

/** A replacer for `JSON.stringify` that keeps what JSON would lose, and ignores the order of fields. */
function canonical(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const given = this[name]
  // The `toJSON` of a Buffer would set it apart from an equal Uint8Array.
  if (given instanceof Uint8Array) return ['$bytes', given.join()]
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
    return ['$number', `${value}`]
  if (value instanceof Map || value instanceof Set) return ['$collection', ...value]
  if (!isObject(value) || Array.isArray(value)) return value
  if (!isPlain(value)) throw new TypeError('an instance of a class may have private fields, which cannot be compared')
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/**
 * Returns the fingerprints of a call. A call repeats another if they share one. `given` is the caller's input, which is
 * the same although the schema draws a new default each time. `sent` is the schema's result, which is the same although
 * the callers have passed different fields that the schema ignores.
 */
export function fingerprintsOf(given: unknown, sent: unknown, digest: CallPorts['digest']): string[] {
  const texts = new Set([given, sent].map((input) => unlessThrown(() => JSON.stringify({ input }, canonical))))
  return [...texts].filter((text) => text !== undefined).map(digest)
}
