// Compares decoded values. Comparing their JSON texts would not work, because the order of fields does not matter, 1.0
// equals 1, and a Date has the same text as a string.
import type { ValuePath } from './invalid-value.js'
import { fieldOf } from './value-paths.js'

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
  if (isPlain(a) && isPlain(b)) return fieldDifferences(a, b, tolerated)
  if (Object.prototype.toString.call(a) !== Object.prototype.toString.call(b)) return WHOLE
  const paths: ValuePath[] = []
  if (Symbol.iterator in a && Symbol.iterator in b) {
    const [left, right] = [[...(a as Iterable<unknown>)], [...(b as Iterable<unknown>)]]
    if (left.length !== right.length) return WHOLE
    for (let i = 0; i < left.length; i++)
      for (const path of differencesOf(left[i], right[i], tolerated)) paths.push([i, ...path])
    return paths
  }
  // Instances such as dates and URLs keep their state outside their fields.
  for (const method of ['toJSON', 'toString']) {
    const [left, right] = [(a as Fields)[method], (b as Fields)[method]]
    if (typeof left !== 'function' || left !== right) continue
    const inState = differencesOf(left.call(a), left.call(b), tolerated)
    if (inState.length > 0 || method === 'toJSON') return inState
  }
  return fieldDifferences(a, b, tolerated)
}

/** Whether an object has all its state in its fields. */
const isPlain = (value: object): boolean =>
  Object.getPrototypeOf(value) === Object.prototype &&
  value.toString === Object.prototype.toString &&
  !('toJSON' in value || Symbol.iterator in value)

function fieldDifferences(a: object, b: object, tolerated: Tolerated): readonly ValuePath[] {
  const paths: ValuePath[] = []
  const names = Object.keys(a)
  for (const name of Object.keys(b)) if (!Object.prototype.propertyIsEnumerable.call(a, name)) names.push(name)
  for (const name of names) {
    const left = fieldOf(a, name)
    const right = fieldOf(b, name)
    if (left === right || (tolerated.added === true && left === undefined)) continue
    if (tolerated.dropped === true && !(name in b)) continue
    for (const path of differencesOf(left, right, tolerated)) paths.push([name, ...path])
  }
  return paths
}
