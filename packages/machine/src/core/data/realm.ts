// A sandbox such as Jest's has its own `Object`, `Array` and so on. Node's functions, such as `structuredClone` and
// `Response.json`, still return instances of the outer realm's classes, which would not count as data.
import { isObject, putOwn } from './data.ts'
import { dateOf } from './dates.ts'

declare const structuredClone: (<T>(value: T) => T) | undefined

const SAMPLES = { object: {}, array: [], map: new Map(), set: new Set(), date: dateOf(0) }
const OUTER_SAMPLES = typeof structuredClone === 'function' ? structuredClone(SAMPLES) : SAMPLES
const IS_SANDBOX = Object.getPrototypeOf(OUTER_SAMPLES) !== Object.prototype
/** The kind of data that each prototype of either realm stands for. */
const KINDS = new Map<unknown, string>(
  [SAMPLES, OUTER_SAMPLES].flatMap(Object.entries).map(([kind, sample]) => [Object.getPrototypeOf(sample), kind]),
)

/** In a sandbox, returns a copy whose data has the sandbox's classes. Elsewhere it returns the value itself. */
export const inThisRealm = <T>(value: T): T => (IS_SANDBOX ? (adopt(value, new Map()) as T) : value)

/** `copies` maps each visited object to its copy, which preserves shared references and cycles. */
function adopt(value: unknown, copies: Map<object, unknown>): unknown {
  if (!isObject(value)) return value
  if (copies.has(value)) return copies.get(value)
  const begin = <T>(copy: T): T => (copies.set(value, copy), copy)
  const kind = KINDS.get(Object.getPrototypeOf(value))
  if (kind === undefined) return value
  if (kind === 'date') return begin(dateOf((value as Date).getTime()))
  if (kind === 'map') {
    const map = begin(new Map())
    for (const [key, each] of value as Map<unknown, unknown>) map.set(adopt(key, copies), adopt(each, copies))
    return map
  }
  if (kind === 'set') {
    const set = begin(new Set())
    for (const each of value as Set<unknown>) set.add(adopt(each, copies))
    return set
  }
  const copy = begin(Array.isArray(value) ? new Array<unknown>(value.length) : {})
  for (const [name, each] of Object.entries(value)) putOwn(copy, name, adopt(each, copies))
  return copy
}
