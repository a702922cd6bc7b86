// Compares decoded values. Comparing their JSON texts would not work, because the order of fields does not matter, 1.0
// equals 1, and a Date has the same text as a string.
import type { ValuePath } from './invalid-value.ts'
import { hasPrivateState } from './private-state.ts'
import { fieldOf } from './value-paths.ts'

/** The differences that do not count. */
interface Tolerated {
  /** Fields that only the second value has. */
  readonly added?: boolean
  /** Fields that only the first value has. */
  readonly dropped?: boolean
}
type Fields = Readonly<Record<string, unknown>>

/** Returns the path of the first difference, or undefined if there is none. */
export const differenceOf = (a: unknown, b: unknown, tolerated?: Tolerated): ValuePath | undefined =>
  differencesOf(a, b, tolerated)[0]

/** Whether two values differ anywhere but at or within these paths. */
export function differsOutside(a: unknown, b: unknown, paths: readonly ValuePath[]): boolean {
  const ignored = new Set(paths.map((path) => JSON.stringify(path)))
  return differencesOf(a, b).some((path) => !path.some((_, i) => ignored.has(JSON.stringify(path.slice(0, i + 1)))))
}

const NONE: readonly ValuePath[] = []
const WHOLE: readonly ValuePath[] = [[]]

/** Returns the paths of all differences. An undefined field equals a missing one. */
export function differencesOf(a: unknown, b: unknown, tolerated: Tolerated = {}): readonly ValuePath[] {
  if (a === b || Object.is(a, b)) return NONE
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return WHOLE
  if (Array.isArray(a) && Array.isArray(b)) return elementDifferences(a, b, tolerated)
  if (isPlain(a) && isPlain(b)) return fieldDifferences(a, b, tolerated)
  if (isDate(a) && isDate(b)) return Object.is(a.getTime(), b.getTime()) ? NONE : WHOLE
  if (Object.prototype.toString.call(a) !== Object.prototype.toString.call(b)) return WHOLE
  if (Symbol.iterator in a && Symbol.iterator in b)
    return elementDifferences([...(a as Iterable<unknown>)], [...(b as Iterable<unknown>)], tolerated)
  // Instances such as URLs keep their state outside their fields.
  for (const method of ['toJSON', 'toString']) {
    const [left, right] = [(a as Fields)[method], (b as Fields)[method]]
    if (typeof left !== 'function' || left !== right) continue
    const inState = differencesOf(left.call(a), left.call(b), tolerated)
    if (inState.length > 0 || method === 'toJSON') return inState
  }
  if (isPlain(b) && !('toJSON' in a) && hasPrivateState(a)) return WHOLE
  return fieldDifferences(a, b, tolerated)
}

/** Unlike `instanceof`, this recognizes a date of another realm, as Node's functions return it under Jest. */
export const isDate = (value: unknown): value is Date =>
  value instanceof Date || Object.prototype.toString.call(value) === '[object Date]'

/** Whether an object has all its state in its fields. */
const isPlain = (value: object): boolean =>
  Object.getPrototypeOf(value) === Object.prototype &&
  value.toString === Object.prototype.toString &&
  !('toJSON' in value || Symbol.iterator in value)

function elementDifferences(a: readonly unknown[], b: readonly unknown[], tolerated: Tolerated): readonly ValuePath[] {
  if (a.length !== b.length) return WHOLE
  let paths: ValuePath[] | undefined
  for (let i = 0; i < a.length; i++)
    if (a[i] !== b[i]) paths = withPaths(paths, i, differencesOf(a[i], b[i], tolerated))
  return paths ?? NONE
}

/** Adds the differences within one part. Equal values, which are the usual case, allocate no list. */
function withPaths(paths: ValuePath[] | undefined, step: string | number, inner: readonly ValuePath[]): typeof paths {
  for (const path of inner) (paths ??= []).push([step, ...path])
  return paths
}

function fieldDifferences(a: object, b: object, tolerated: Tolerated): readonly ValuePath[] {
  let paths: ValuePath[] | undefined
  const names = Object.keys(a)
  const others = Object.keys(b)
  // Usually both have the same fields in the same order, which are then known to be their own.
  const isAlike = names.length === others.length && names.every((name, i) => name === others[i])
  if (!isAlike) for (const name of others) if (!Object.prototype.propertyIsEnumerable.call(a, name)) names.push(name)
  for (const name of names) {
    const left = isAlike ? (a as Fields)[name] : fieldOf(a, name)
    const right = isAlike ? (b as Fields)[name] : fieldOf(b, name)
    if (left === right || (tolerated.added === true && left === undefined)) continue
    if (tolerated.dropped === true && !(name in b)) continue
    paths = withPaths(paths, name, differencesOf(left, right, tolerated))
  }
  return paths ?? NONE
}
