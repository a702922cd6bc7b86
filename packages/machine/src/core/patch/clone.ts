// Deep copies of stored values: the primary recognizes them, and the other replicas make them.
import { sameBytes } from '@coppice/protocol'
import { copyBytes, isBuffer } from '../data/bytes.ts'
import { isObject } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import { TAG } from '../data/encode.ts'
import { elementsOf, Mark, newStoredMap, newStoredSet, ObjectBuilder } from '../state/stored.ts'
import { propertiesOf, putEntry, storedArray, storedDate } from '../state/stored.ts'
import { childOf, containerTagOf, keysOf } from './format.ts'

const sizeIfLarge = (container: object): number | undefined =>
  (container instanceof Map || container instanceof Set ? container : propertiesOf(container))?.size

/** Whether `value` equals `base` and consists of new objects only. A moved object may still have edits to come. */
export function isCloneOf(value: unknown, base: unknown, isNew: (value: object) => boolean): boolean {
  if (!isObject(value) || !isObject(base)) return Object.is(value, base)
  if (value === base || containerTagOf(value) !== containerTagOf(base) || !isNew(value)) return false
  if (isDate(value)) return isDate(base) && Object.is(value.getTime(), base.getTime())
  if (value instanceof Uint8Array)
    return base instanceof Uint8Array && isBuffer(value) === isBuffer(base) && sameBytes(value, base)
  if (Array.isArray(value)) {
    const [elements, old] = [elementsOf(value), elementsOf(base as unknown[])]
    const differs = (each: unknown, i: number): boolean => i in elements !== i in old || !isCloneOf(each, old[i], isNew)
    return elements.length === old.length && elements.findIndex(differs) < 0
  }
  if (sizeIfLarge(value) !== sizeIfLarge(base)) return false
  const [keys, oldKeys] = [keysOf(value), keysOf(base)]
  return (
    keys.length === oldKeys.length &&
    keys.every((key, i) => Object.is(key, oldKeys[i]) && isCloneOf(childOf(value, key), childOf(base, key), isNew))
  )
}

export function cloneOf(stored: unknown): unknown {
  if (!isObject(stored)) return stored
  if (isDate(stored)) return storedDate(stored.getTime())
  if (stored instanceof Uint8Array) return Mark.add(copyBytes(stored))
  if (Array.isArray(stored)) return storedArray(elementsOf(stored).map(cloneOf))
  if (stored instanceof Map || stored instanceof Set) {
    const collection = stored instanceof Map ? newStoredMap() : newStoredSet()
    for (const [key, value] of stored.entries()) putEntry(collection, key, cloneOf(value))
    return collection
  }
  const names = keysOf(stored) as string[]
  const builder = new ObjectBuilder(names.length, containerTagOf(stored) === TAG.object)
  for (const name of names) builder.put(name, cloneOf(childOf(stored, name)))
  return builder.finish()
}
