// Copies the committed state into ordinary, mutable JavaScript data.
import { copyBytes } from '../data/bytes.ts'
import { isObject, putOwn } from '../data/data.ts'
import { dateOf, isDate } from '../data/dates.ts'
import { elementsOf } from './stored.ts'

export function thaw(stored: unknown): unknown {
  if (!isObject(stored)) return stored
  if (Array.isArray(stored)) return elementsOf(stored).map(thaw)
  if (stored instanceof Set) return new Set(stored)
  if (stored instanceof Uint8Array) return copyBytes(stored)
  if (isDate(stored)) return dateOf(stored.getTime())
  if (stored instanceof Map) {
    const map = new Map<unknown, unknown>()
    for (const [key, value] of stored) map.set(key, thaw(value))
    return map
  }
  const object = (Object.getPrototypeOf(stored) === null ? Object.create(null) : {}) as Record<string, unknown>
  for (const name of Object.keys(stored)) putOwn(object, name, thaw((stored as typeof object)[name]))
  return object
}
