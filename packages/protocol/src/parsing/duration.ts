// Parses durations: a number of milliseconds, or a string such as '250ms', '10 s', '1.5m', '1h' or '90d'.
import type { Millis } from '../cluster/ids.ts'

/** Milliseconds, or a string with a unit: '500ms', '10s', '2m', '1h', '90d'. */
export type Duration = number | string

const WRITTEN = /^(\d+(?:\.\d+)?)\s*(ms|s|m|h|d)?$/
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/**
 * Converts a duration to milliseconds, or returns undefined if the value is not a valid duration. The value's type is
 * checked at run time. A string other than '0' needs a unit, because its writer may mean seconds. This function accepts
 * zero; each option decides separately whether zero is allowed.
 */
export function parseDuration(duration: Duration): Millis | undefined {
  const ms = parseStoredDuration(duration)
  return typeof duration === 'number' || ms === 0 || /[a-z]/.test(duration) ? ms : undefined
}

/** Like `parseDuration`, but a string without a unit means milliseconds, as it does in stored data. */
export function parseStoredDuration(duration: Duration): Millis | undefined {
  if (typeof duration === 'number') return duration >= 0 ? duration : undefined
  const match = typeof duration === 'string' ? WRITTEN.exec(duration.trim()) : null
  return match === null ? undefined : Number(match[1]) * UNIT_MS[match[2] ?? 'ms']!
}

/** Parses a duration that must be above zero. Returns milliseconds, or undefined if it is invalid. */
export function positiveDuration(duration: Duration): Millis | undefined {
  const ms = parseDuration(duration)
  return ms !== undefined && ms > 0 ? ms : undefined
}
