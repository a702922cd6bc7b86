// Tells a default that comes from the clock from a constant that looks like a time. Two parses would rarely differ in a
// time, so where a schema does not show whether its default is a function, the value has to decide.
import { isObject } from '../../values/value-paths.js'

const MINUTE_MS = 60_000
const DAY_MS = 1_440 * MINUTE_MS
/** Generated times, such as an expiry, lie at most this many days from the present. */
const MAX_DAYS = 3 * 366
/** The round durations: a unit in ms, with its least and greatest number. Seconds ago, the process may have started. */
const DURATIONS = [
  [1_000, 0, 120],
  [MINUTE_MS, -120, 120],
  [60 * MINUTE_MS, -120, 120],
  [DAY_MS, -MAX_DAYS, MAX_DAYS],
] as const
/** A transform may add an object with cycles. */
const MAX_DEPTH = 4

/** Whether a part has a time near the present. */
export const mayBeTime = (part: unknown): boolean =>
  textsIn(part).some((text) => timesIn(text).some((ms) => Math.abs(ms - Date.now()) < MAX_DAYS * DAY_MS))

/**
 * Whether a part that was computed between `startMs` and `endMs` has the day of that moment, or the moment
 * plus a round duration. A year or a month does not count, because a constant often equals the present one.
 */
export function isPresentTime(part: unknown, startMs: number, endMs: number): boolean {
  const isToday = (ms: number): boolean => ms % MINUTE_MS === 0 && daysOf(ms).some((day) => daysOf(endMs).includes(day))
  const isShifted = (ms: number): boolean => {
    // A time in whole seconds has been rounded.
    const slackMs = ms % 1_000 === 0 ? 999 : 0
    return DURATIONS.some(([unitMs, least, most]) => {
      const count = Math.floor((ms + slackMs - startMs) / unitMs)
      return count >= least && count <= most && ms - slackMs - count * unitMs <= endMs
    })
  }
  // Calendar days can span a change of the zone's offset.
  const isMoment = (ms: number): boolean => isShifted(ms) || isShifted(ms - offsetAt(ms) + offsetAt(endMs))
  return textsIn(part).some((text) =>
    /^\d{4}(-\d\d){0,2}$/.test(text)
      ? daysOf(endMs).some((day) => new Date(day * DAY_MS).toISOString().startsWith(`${text}T`))
      : timesIn(text).some((ms) => isToday(ms) || isMoment(ms)),
  )
}

const offsetAt = (ms: number): number => new Date(ms).getTimezoneOffset() * MINUTE_MS

/** Returns the number of a time's day in UTC and in the local zone. */
const daysOf = (ms: number): number[] => [ms, ms - offsetAt(ms)].map((each) => Math.floor(each / DAY_MS))

function textsIn(part: unknown, depth = 0): string[] {
  if (part instanceof Date) return [String(part.getTime())]
  if (!isObject(part)) return [String(part)]
  return depth < MAX_DEPTH ? Object.values(part).flatMap((each) => textsIn(each, depth + 1)) : []
}

/** Returns the times that a text may stand for: as a date, or by the Unix times in it. */
function timesIn(text: string): number[] {
  const numbers = (text.match(/\d{10,}/g) ?? []).map(Number).flatMap((n) => [n, 1_000 * n])
  // Short ids often begin with the time in base 36. Words such as "markdown" are times in the years around it.
  const ids = (text.match(/[\da-z]{8}/g) ?? []).map((id) => Number.parseInt(id, 36))
  // `Date.parse` also accepts a version such as 1.2.27, a label with a year, and a URL with a date.
  const date = !/\d{4}/.test(text) || /^\D+\d{4}$|:\/\//.test(text) ? NaN : Date.parse(text)
  return [...numbers, ...ids.filter((ms) => Math.abs(ms - Date.now()) < MINUTE_MS), date]
}
