// A date of luxon, dayjs or moment keeps its local time beside its instant. Created in the caller's time zone, it would
// shift at the first calculation of a command, which runs in UTC.
import { isObject, isPlain } from '../core/data/data.js'

/** Whether the value contains an instance of a class that has an offset from UTC. */
export function hasLibraryDate(value: unknown): boolean {
  const parts = new Set([value])
  for (const part of parts) {
    if (!isObject(part) || ArrayBuffer.isView(part)) continue
    if (!isPlain(part) && ('utcOffset' in part || 'isLuxonDateTime' in part)) return true
    for (const each of part instanceof Map || part instanceof Set ? part : Object.values(part))
      if (isObject(each)) parts.add(each)
  }
  return false
}
