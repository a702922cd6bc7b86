// A patch is the encoding of a `Change`, relative to the state before it. All its references are to that state.
//
//   patch  u8 unused (0, or 1 in logs up to 0.11.0) · value of the root · edits
//   edit   u8 kind · (u8 0 for the previous edit's container, or u8 1 · path) · key · value if it is a put
//   path   for each step from the root: u8 1 · key; then u8 0
//
// Each value is encoded relative to a base, which is normally the previous value in the same place:
//
//   a primitive or a date               as in data/encode.ts
//   same                                the base
//   from · path · value                 the value has the object at that path as its base
//   splice · head · tail · middle       a string or bytes that begin and end like the base
//   tag of a container · size · parts   each part is one of the following
//     copy · start · count              these entries of the base
//     key · value                       in a Map or an object; its base is the base's entry of that key. A Set has no value.
//     at · position · value             in an array; its base is that element of the base
//     value, or hole                    in an array; it has no base
//
// Log format 8 adds the following, and allows a long key to be any value without a base:
//
//   a path may lead to a string, and may have `u8 2 · position` as its last step, for that key of a Map or a Set
//   clone                               a deep copy of the base
//   keep · value                        the value gets the next number, counted from 0 in each patch
//   kept · number · value               the value has that earlier value as its base
//   runs · tag · length · parts         a string or bytes; each part is one of the following
//     copy · start · count              these UTF-16 code units or bytes of the source, which is at first the base
//     from · path, kept · number, same  makes that value, or the base again, the source
//     a string or bytes                 new content
//
// Sizes, counts and positions are unsigned LEB128.
import type { Reader, Writer } from '@coppice/protocol'
import { isObject } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import { TAG } from '../data/encode.ts'
import { inPropertyOrder, keyOf } from '../state/properties.ts'
import {
  contentsOfObject,
  elementsOf,
  fieldsOf,
  MAX_SMALL_OBJECT,
  propertiesOf,
  storedValueAt,
  storedValuesOf,
} from '../state/stored.ts'

/** These tags extend those of data. */
export const PATCH = {
  same: 32,
  from: 33,
  splice: 34,
  copy: 35,
  at: 36,
  clone: 37,
  keep: 38,
  kept: 39,
  runs: 40,
} as const
/** The kinds of steps in a path. */
export const STEP = { end: 0, child: 1, key: 2 } as const

export function writeCount(out: Writer, count: number): void {
  let rest = count
  for (; rest >= 0x80; rest >>>= 7) out.u8((rest & 0x7f) | 0x80)
  out.u8(rest)
}

export function writePair(out: Writer, tag: number, first: number, second: number): void {
  out.u8(tag)
  writeCount(out, first)
  writeCount(out, second)
}

export function readCount(from: Reader): number {
  for (let count = 0, scale = 1; ; scale *= 0x80) {
    const byte = from.u8()
    count += (byte & 0x7f) * scale
    if (byte < 0x80) return count
  }
}

/** Returns undefined if the stored value is not a container. */
export function containerTagOf(value: unknown): number | undefined {
  if (!isObject(value)) return undefined
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return TAG.object
  if (prototype === null) return TAG.dictionary
  if (Array.isArray(value)) return TAG.array
  if (value instanceof Uint8Array || isDate(value)) return undefined
  return value instanceof Map ? TAG.map : TAG.set
}

/** Returns the keys of a stored Map, Set or object, in an order that is the same on every replica. */
export function keysOf(container: object): readonly unknown[] {
  if (container instanceof Map || container instanceof Set) return [...container.keys()]
  const large = propertiesOf(container)
  return large === undefined ? Object.keys(container) : inPropertyOrder([...large.keys()]).map(String)
}

/** Returns the values that belong to `keysOf(container)`. A Set has none. */
export function valuesOf(container: object, keys: readonly unknown[]): readonly unknown[] {
  if (container instanceof Map) return [...storedValuesOf(container)]
  if (container instanceof Set) return []
  return keys.length > MAX_SMALL_OBJECT
    ? keys.map((key) => childOf(container, key))
    : Object.values(fieldsOf(container))
}

/** Returns the entry of a stored container, or undefined if it has none. */
export function childOf(container: object, key: unknown): unknown {
  if (container instanceof Map) return storedValueAt(container, key)
  if (container instanceof Set) return undefined
  if (Array.isArray(container)) return elementsOf(container)[key as number]
  const contents = contentsOfObject(container)
  if (contents instanceof Map) return contents.get(typeof key === 'string' ? keyOf(key) : key)
  return Object.hasOwn(contents, key as string) ? contents[key as string] : undefined
}
