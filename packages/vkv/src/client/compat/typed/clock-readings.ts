// Tells a default that comes from the clock from a constant that looks like a time. Two parses would rarely differ in a
// time, and zod does not show whether a default is a function, so this file observes the use of `Date`.
import { isObject } from '../../values/value-paths.js'

const HOUR_MS = 3_600_000
/** Generated times, such as an expiry, lie at most this far from the present. */
const NEAR_MS = 3 * 366 * 24 * HOUR_MS
/** A transform may add an object with cycles. */
const MAX_DEPTH = 4

/** Whether `run` reads the present time. `Date` is wrapped only during this call, and returns what it always does. */
export function readsClock(run: () => unknown): boolean {
  const original = Date
  let isRead = false
  const observed = new Proxy(original, {
    apply() {
      isRead = true
      return original()
    },
    construct(target, values, newTarget) {
      isRead ||= values.length === 0
      return Reflect.construct(target, values, newTarget)
    },
    get(target, name) {
      isRead ||= name === 'now'
      return Reflect.get(target, name)
    },
  })
  const startMs = original.now()
  Reflect.set(globalThis, 'Date', observed)
  try {
    const result = run()
    // A schema may have kept the function itself, as in `default(Date.now)`.
    return isRead || timesIn(result).some((ms) => ms >= startMs && ms <= original.now())
  } finally {
    Reflect.set(globalThis, 'Date', original)
  }
}

/** Whether a part is worth observing. */
export const mayBeTime = (part: unknown): boolean => timesIn(part).length > 0

/** Whether a part has a time that is within two days of the present, or not a whole hour. Few constants have. */
export const looksLikeReading = (part: unknown): boolean =>
  timesIn(part).some((ms) => Math.abs(ms - Date.now()) < 48 * HOUR_MS || ms % HOUR_MS !== 0)

/** Returns the dates, Unix times and years within a part that are near the present. */
function timesIn(part: unknown, depth = 0): number[] {
  if (part instanceof Date) return timesIn(part.getTime())
  if (isObject(part)) return depth < MAX_DEPTH ? Object.values(part).flatMap((each) => timesIn(each, depth + 1)) : []
  const text = String(part)
  const numbers = (text.match(/\d{4,}/g) ?? []).map(Number).flatMap((n) => [n, 1_000 * n, Date.UTC(n)])
  // Short ids often begin with the time in base 36.
  const ids = (text.match(/[\da-z]{8}/g) ?? []).map((id) => Number.parseInt(id, 36))
  return [...numbers, ...ids, Date.parse(text)].filter((ms) => Math.abs(ms - Date.now()) < NEAR_MS)
}
