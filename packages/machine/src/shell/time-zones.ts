// A replica that must parse a caller's input does so in the caller's time zone, and thus gets the caller's result.
import { isZoneName } from '../core/run/marked-input.ts'

/** The name that was looked up last, which takes far longer than comparing the offsets. */
let known: { readonly offsets: string; readonly name: string } | undefined

/** Returns the time zone of this process, or undefined for UTC. */
export function localTimeZone(): string | undefined {
  const year = new Date().getFullYear()
  const offsets = [0, 6].map((month) => new Date(year, month).getTimezoneOffset()).join()
  if (offsets === '0,0') return undefined
  // Intl has no name for a setting such as JST-9.
  const setting = process.env['TZ']?.replace(/^:?(.*\/zoneinfo\/)?/, '')
  if (isZoneName(setting)) return setting
  if (known?.offsets !== offsets) known = { offsets, name: new Intl.DateTimeFormat().resolvedOptions().timeZone }
  return known.name
}

let callerZone: string | undefined
/** Set while the process is in the caller's zone. */
let replaced: { readonly zone: string | undefined } | undefined

export function inTimeZone<T>(zone: string | undefined, parse: () => T): T {
  callerZone = zone
  try {
    return parse()
  } finally {
    leaveCallerZone()
  }
}

/** Returns false outside `inTimeZone`. A switch is slow, so it happens only when a schema first needs the local time. */
export function enterCallerZone(): boolean {
  if (callerZone === undefined) return false
  if (replaced === undefined) {
    replaced = { zone: process.env['TZ'] }
    setTimeZone(callerZone)
  }
  return true
}

export function leaveCallerZone(): void {
  if (replaced !== undefined) setTimeZone(replaced.zone)
  callerZone = replaced = undefined
}

/** Sets the time zone of this process. Undefined selects the host's default. */
export function setTimeZone(zone: string | undefined): void {
  if (zone === undefined) delete process.env['TZ']
  else if (zone !== process.env['TZ']) process.env['TZ'] = zone
}
