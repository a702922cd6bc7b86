// A point in the store's history, as given on the command line: the index of a log entry, a duration before now, or a
// timestamp.
import { positiveDuration, type Index, type Millis } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import { InvalidArgumentError } from 'commander'

export type Moment = { readonly index: Index } | { readonly agoMs: Millis } | { readonly unixMs: Millis }

export const MOMENT_HELP = 'an index (a version), a time ago such as 10m, or a timestamp such as 2025-03-01T14:30:00Z'

/** RFC 3339, in which the seconds, the time of day and the offset may be left out. */
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$/i

/** A plain number is an index, and a number with a unit is a duration. */
export function momentOption(text: string): Moment {
  const index = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(index)) return { index }
  const agoMs = /[a-z]$/.test(text) ? positiveDuration(text) : undefined
  if (agoMs !== undefined) return { agoMs }
  const unixMs = timestampOf(text)
  if (unixMs === undefined) throw new InvalidArgumentError(`The value must be ${MOMENT_HELP}.`)
  if (unixMs <= Date.now()) return { unixMs }
  throw new InvalidArgumentError(`That is in the future; this host's clock says ${new Date().toISOString()}.`)
}

/** A timestamp without an offset is in local time. `@SECONDS` is Unix time, as for date(1). */
function timestampOf(text: string): Millis | undefined {
  if (/^@\d+(\.\d+)?$/.test(text)) return Number(text.slice(1)) * 1_000
  const [, day, time = '00:00', zone = ''] = TIMESTAMP.exec(text.toUpperCase()) ?? []
  // Date would read February 30 as a day in March.
  if (day === undefined || new Date(day).toJSON()?.startsWith(day) !== true) return undefined
  const offset = zone.replace('UTC', 'Z').replace(/^([+-]\d\d):?(\d\d)?$/, (_, h, m = '00') => `${h}:${m}`)
  const ms = Date.parse(`${day}T${time.replace(',', '.')}${offset}`)
  return Number.isNaN(ms) ? undefined : ms
}

/** The log has no wall-clock times, so a timestamp is converted to an age by this host's clock. */
export async function indexOf(db: Db, moment: Moment): Promise<Index> {
  if ('index' in moment) return moment.index
  return db.kv.indexAgo('agoMs' in moment ? moment.agoMs : Math.max(0, Date.now() - moment.unixMs))
}
