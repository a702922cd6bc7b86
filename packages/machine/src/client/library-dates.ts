// A date of luxon, dayjs or moment keeps its local time beside its instant. Created in the caller's time zone, it would
// shift at the first calculation of a command, which runs in UTC.
import { isObject, isPlain } from '../core/data/data.ts'

export const hasLibraryDate = (value: unknown): boolean => hasInstance(value, isLibraryDate)

/** Whether the value contains an instance of a class that could hide such a date. */
export const hasHiddenState = (value: unknown): boolean => hasInstance(value, hidesState)

/** Tests one instance of each class. */
function hasInstance(value: unknown, test: (instance: object) => boolean): boolean {
  const parts = new Set([value])
  const seenClasses = new Set<unknown>()
  for (const part of parts) {
    if (!isObject(part) || ArrayBuffer.isView(part)) continue
    if (!isPlain(part) && !seenClasses.has(part.constructor)) {
      seenClasses.add(part.constructor)
      if (test(part)) return true
    }
    for (const each of part instanceof Map || part instanceof Set ? part : Object.values(part))
      if (isObject(each)) parts.add(each)
  }
  return false
}

const isLibraryDate = (instance: object): boolean =>
  'isLuxonDateTime' in instance || typeof Reflect.get(instance, 'utcOffset') === 'function'

/** A built-in class, such as URL, holds nothing of a library. */
function hidesState(instance: object): boolean {
  const { constructor } = instance
  if (Reflect.get(globalThis, constructor?.name) === constructor) return false
  for (let each: unknown = constructor; typeof each === 'function'; each = Object.getPrototypeOf(each))
    if (String(each).includes('this.#')) return true
  return Object.keys(instance).length === 0
}
