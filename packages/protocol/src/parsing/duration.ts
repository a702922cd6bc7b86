// Parses durations: a number of milliseconds, a string such as '250ms', '10 s', '1.5m' or '90d', or a Temporal.Duration.
import type { Millis } from '../cluster/ids.ts'

// The type of a Temporal.Duration is written out, so that a program compiles without TypeScript's library for Temporal.
/**
 * Milliseconds, a string with a unit ('500ms', '10s', '2m', '1h', '90d'), or a `Temporal.Duration` without months and
 * years. A day has 24 hours.
 */
export type Duration = number | string | { readonly [Symbol.toStringTag]: 'Temporal.Duration' }

const CALENDAR_UNITS = ['years', 'months'] as const
type TemporalFields = Record<
  | (typeof CALENDAR_UNITS)[number]
  | 'weeks'
  | 'days'
  | 'hours'
  | 'minutes'
  | `${'' | 'milli' | 'micro' | 'nano'}seconds`,
  number
>

const WRITTEN = /^(\d+(?:\.\d+)?)\s*(ms|s|m|h|d)?$/
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/**
 * Converts a duration to milliseconds, or returns undefined if the value is not a valid duration. The value's type is
 * checked at run time. A string other than '0' needs a unit, because its writer may mean seconds. This function accepts
 * zero; each option decides separately whether zero is allowed.
 */
export function parseDuration(duration: Duration): Millis | undefined {
  const ms = parseStoredDuration(plainDuration(duration))
  return typeof duration !== 'string' || ms === 0 || /[a-z]/.test(duration) ? ms : undefined
}

/** Parses a number or a string. A string without a unit means milliseconds, as it does in stored data. */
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

/** Converts a Temporal.Duration of a fixed length to milliseconds, which may be negative. Returns other values as they are. */
export function plainDuration(duration: Duration): Duration {
  if (typeof duration !== 'object') return duration
  const fields = temporalFieldsOf(duration)
  if (fields === undefined || CALENDAR_UNITS.some((unit) => fields[unit] !== 0)) return duration
  const seconds = (((fields.weeks * 7 + fields.days) * 24 + fields.hours) * 60 + fields.minutes) * 60 + fields.seconds
  return seconds * 1_000 + fields.milliseconds + fields.microseconds / 1_000 + fields.nanoseconds / 1_000_000
}

/** Shows a refused duration in an error message. A Temporal object is shown with its type, since its JSON is a string. */
export function shownDuration(duration: Duration): string {
  // JSON has no form for NaN, Infinity and a bigint.
  if (typeof duration !== 'string' && typeof duration !== 'object') return String(duration)
  const tag = tagOf(duration)
  if (!tag.startsWith('Temporal.')) return JSON.stringify(duration)
  const fields = temporalFieldsOf(duration)
  const units = CALENDAR_UNITS.filter((unit) => fields?.[unit]).join(' and ')
  return `the ${tag} ${JSON.stringify(duration)}${units && ` (${units} have no fixed length)`}`
}

// Unlike `instanceof`, the tag also identifies the objects of a polyfill and of another realm.
const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1)

const temporalFieldsOf = (value: unknown): TemporalFields | undefined =>
  tagOf(value) === 'Temporal.Duration' ? (value as TemporalFields) : undefined
