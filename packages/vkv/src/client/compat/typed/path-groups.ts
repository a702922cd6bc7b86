// Groups the similar paths of a value, and replaces the parts at such paths.
import type { ValuePath } from '../../values/invalid-value.js'
import { fieldOf, isObject, partAt } from '../../values/value-paths.js'

/** Returns a copy of `value` that has `part` at `path`. */
export function withPart(value: unknown, [step, ...rest]: ValuePath, part: unknown): unknown {
  if (step === undefined) return part
  const changed = { [step]: withPart(fieldOf(value, step), rest, part) }
  return Array.isArray(value) ? Object.assign([...value], changed) : { ...(value as object), ...changed }
}

/** Sets the result of `make` at each of the paths of `data`, in place, and returns the data. */
export function withParts(data: unknown, paths: readonly ValuePath[], make: (path: ValuePath) => unknown): unknown {
  for (const path of paths) {
    const part = make(path)
    if (path.length === 0) return part
    const parent = partAt(data, path.slice(0, -1))
    const name = path.at(-1)!
    if (!isObject(parent)) continue
    // An assignment is much faster, but would not create a field such as `__proto__`.
    if (name in Object.prototype)
      Object.defineProperty(parent, name, { value: part, enumerable: true, writable: true, configurable: true })
    else parent[name] = part
  }
  return data
}

/** Returns a text that is equal for paths that differ only in array indexes. */
export function patternOf(path: ValuePath): string {
  let pattern = ''
  for (const step of path) pattern += typeof step === 'number' ? '#' : `${step.length}:${step}`
  return pattern
}

/** Returns `path`, at which `data` lies, and the paths of all parts within the data. */
export const pathsIn = (data: unknown, path: ValuePath): ValuePath[] => [
  path,
  ...Object.entries(isObject(data) ? data : {}).flatMap(([name, part]) =>
    pathsIn(part, [...path, Array.isArray(data) ? Number(name) : name]),
  ),
]

/** Returns the name of the innermost field on the path. */
export const nameOf = (path: ValuePath): string => path.findLast((step) => typeof step === 'string') ?? ''

/** Each group costs its caller a parse of the whole value. */
const MAX_GROUPS = 32
const CLASSIFIERS = [
  patternOf,
  (path: ValuePath) => `${path.length} ${path.at(-1)}`,
  (path: ValuePath) => `${path.length}`,
]

/** Groups the paths by their patterns. If there are many, as in a record, it groups them by name, or else by depth. */
export function groupsOf(paths: readonly ValuePath[]): ValuePath[][] {
  const groups = new Map<string, ValuePath[]>()
  for (const classify of CLASSIFIERS) {
    groups.clear()
    for (const path of paths) {
      const name = classify(path)
      if (!groups.get(name)?.push(path)) groups.set(name, [path])
    }
    if (groups.size <= MAX_GROUPS) break
  }
  return [...groups.values()]
}

/** Returns `test` in a form that runs once for each path, or for each result of `classify`. */
export function memoized(
  test: (path: ValuePath) => boolean,
  classify: (path: ValuePath) => string = JSON.stringify,
): (path: ValuePath) => boolean {
  const known = new Map<string, boolean>()
  return (path) => {
    const name = classify(path)
    if (!known.has(name)) known.set(name, test(path))
    return known.get(name)!
  }
}
