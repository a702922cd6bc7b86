// Reads the parts of a value by their paths.
import type { ValuePath } from './invalid-value.ts'

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null

export const isRecord = (value: unknown): value is object => isObject(value) && !Array.isArray(value)

/** Returns an own field or an element, or undefined if there is none. */
export const fieldOf = (value: unknown, step: string | number): unknown =>
  isObject(value) && Object.hasOwn(value, step) ? value[step] : undefined

export const partAt = (value: unknown, path: ValuePath): unknown => path.reduce(fieldOf, value)

/** Returns whether `path` exists, even if its part is undefined. */
export const hasPart = (value: unknown, path: ValuePath): boolean =>
  path.length === 0 || path.at(-1)! in Object(partAt(value, path.slice(0, -1)))

/** Returns `value` with the fields that only `read` has. A part without such fields is not copied. */
export function withAddedFields(value: unknown, read: unknown): unknown {
  if (value === undefined) return read
  if (!isObject(value) || !isObject(read) || Array.isArray(value) !== Array.isArray(read)) return value
  if (Array.isArray(value) && value.length !== read['length']) return value
  const changed = Object.keys(read)
    .map((name) => [name, withAddedFields(fieldOf(value, name), read[name])] as const)
    .filter(([name, part]) => !Object.is(part, fieldOf(value, name)))
  if (changed.length === 0) return value
  const fields = Object.fromEntries(changed)
  return Array.isArray(value) ? Object.assign([...value], fields) : { ...value, ...fields }
}
