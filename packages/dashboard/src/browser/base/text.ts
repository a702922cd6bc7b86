// Formats numbers and times for display.
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' })
const clock = new Intl.DateTimeFormat([], { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' })
const minutes = new Intl.DateTimeFormat([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })
const day = new Intl.DateTimeFormat([], {
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
})
// British English puts no comma before "and".
const list = new Intl.ListFormat('en-GB')
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

export const count = (n: number): string => whole.format(n)
export const figure = (n: number): string =>
  n >= 100_000 ? short.format(n) : n >= 10 ? whole.format(n) : String(Number(n.toPrecision(2)))

export function bytes(n: number): string {
  let unit = 0
  for (; n >= 1024 && unit < UNITS.length - 1; unit++) n /= 1024
  return `${n < 10 && unit > 0 ? n.toFixed(1) : Math.round(n)} ${UNITS[unit]}`
}

export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 48 * 3_600_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / (24 * 3_600_000))} days`
}

/** Formats a time of day, with the date if it was long before `nowMs`. */
export function moment(atMs: number, nowMs: number): string {
  return (nowMs - atMs > 12 * 3_600_000 ? day : clock).format(atMs)
}

export function timeOfDay(atMs: number, withSeconds: boolean): string {
  return (withSeconds ? clock : minutes).format(atMs)
}

export const names = (ids: readonly string[]): string => list.format(ids)
