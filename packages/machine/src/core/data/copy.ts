// Makes deep copies of data, and validates the data while copying.
import { copyBytes } from './bytes.ts'
import {
  circular,
  illFormed,
  isAtom,
  isPlain,
  isWellFormed,
  MAX_COPY_DEPTH,
  notAtom,
  notData,
  pathOf,
  putOwn,
  tooDeep,
  type Atom,
  type Data,
} from './data.ts'
import { dateOf, isDate } from './dates.ts'

/** Returns the object to read in place of a wrapper, or the object itself. */
export type Unwrap = (value: object) => object

/** Returns a copy that shares nothing with `value`. Throws a NoDataError that names the path of an invalid part. */
export function copyOf(value: unknown, root = '', unwrap?: Unwrap, maxDepth = MAX_COPY_DEPTH): Data {
  const keys: unknown[] = []
  const ancestors: object[] = []
  const path = (): string => pathOf(root, keys)
  const atom = (each: unknown): Atom => {
    if (!isAtom(each)) throw notAtom(path(), each)
    return copy(each) as Atom
  }
  const child = (each: unknown, key: unknown): Data => {
    keys.push(key)
    const result = copy(each)
    keys.pop()
    return result
  }
  const container = (source: object): Data => {
    if (Array.isArray(source)) return Array.from(source, child)
    if (source instanceof Map) return new Map(Array.from(source, ([key, each]) => [atom(key), child(each, key)]))
    if (source instanceof Set) return new Set(Array.from(source, atom))
    if (!isPlain(source)) throw notData(path(), source)
    const object: Record<string, Data> = {}
    for (const [name, each] of Object.entries(source)) putOwn(object, atom(name) as string, child(each, name))
    return object
  }
  const copy = (each: unknown): Data => {
    if (typeof each === 'string' && !isWellFormed(each)) throw illFormed(path(), each)
    if (each === undefined || isAtom(each)) return each
    if (typeof each !== 'object') throw notData(path(), each)
    const source = unwrap?.(each) ?? each
    if (ancestors.includes(source)) throw circular(path())
    if (ancestors.length > maxDepth) throw tooDeep(path())
    if (isDate(source)) return dateOf(source.getTime())
    if (source instanceof Uint8Array) return copyBytes(source)
    ancestors.push(source)
    const result = container(source)
    ancestors.pop()
    return result
  }
  return copy(value)
}
