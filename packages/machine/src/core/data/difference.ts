// Finds the first difference between two values.
import { sameBytes } from '@coppice/protocol'
import { isDate } from './dates.ts'
import { describe, isAtom } from './data.ts'

/** Marks a key that one of the two values lacks. */
export const ABSENT = Symbol('absent')

export interface Difference {
  /** The keys and indexes that lead to the difference. */
  readonly path: readonly unknown[]
  readonly one: unknown
  readonly two: unknown
}

/**
 * Returns the first difference between two values, or undefined. A different order of properties, keys or elements is a
 * difference too, because the order is part of the state.
 */
export function differenceIn(one: unknown, two: unknown, path: readonly unknown[]): Difference | undefined {
  const here = { path, one, two }
  if (Object.is(one, two)) return undefined
  if (typeof one !== 'object' || typeof two !== 'object' || one === null || two === null) return here
  if (isDate(one)) return isDate(two) && Object.is(one.getTime(), two.getTime()) ? undefined : here
  if (one instanceof Uint8Array) return two instanceof Uint8Array && sameBytes(one, two) ? undefined : here
  const [parts, others] = [partsOf(one), partsOf(two)]
  if (parts === undefined || others === undefined || parts.kind !== others.kind) return here
  const rest = others.all[Symbol.iterator]()
  for (const [key, value] of parts.all) {
    const { done, value: other } = rest.next()
    if (done === true) return { path: [...path, key], one: value, two: ABSENT }
    if (!Object.is(key, other[0])) return { path, one: key, two: other[0] }
    const found = differenceIn(value, other[1], [...path, key])
    if (found !== undefined) return found
  }
  const more = rest.next()
  return more.done === true ? undefined : { path: [...path, more.value[0]], one: ABSENT, two: more.value[1] }
}

function partsOf(value: object): { readonly kind: string; readonly all: Iterable<[unknown, unknown]> } | undefined {
  if (Array.isArray(value)) return { kind: 'array', all: value.entries() }
  if (value instanceof Map) return { kind: 'map', all: value }
  if (value instanceof Set) return { kind: 'set', all: value.entries() }
  return { kind: 'object', all: Object.entries(value) }
}

/** Formats a value briefly for a log message. */
export function brief(value: unknown): string {
  if (value === ABSENT) return 'nothing'
  if (value === undefined) return 'undefined'
  if (!isAtom(value)) return describe(value)
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value)
  return text.length <= 60 ? text : `${text.slice(0, 60)}…`
}
