// A point in the store's history, as given on the command line: the index of a log entry, a duration before now, or a
// timestamp.
import { positiveDuration, type Index, type Millis } from '@coppice/protocol'
import { printedCommand, EXIT, ExitError } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { InvalidArgumentError } from 'commander'
import { table } from '../base/output.ts'
import { agoText, shownName } from './show.ts'

export type Moment = { readonly index: Index } | { readonly agoMs: Millis } | { readonly unixMs: Millis }

export const MOMENT_HELP = 'an index (a version), a time ago such as 10m, or a timestamp such as 2025-03-01T14:30:00Z'

/** RFC 3339, in which the seconds, the time of day and the offset may be left out. */
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$/i

/** The command repeats a query that took longer than this, because the replica counts an age from when it answers. */
const PROMPT_MS = 250
const MAX_TRIES = 4
/** A refusal lists this many versions, of at most this many keys. */
const SHOWN_VERSIONS = 20
const SEARCHED_KEYS = 200
const HOUR_MS = 3_600_000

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
  if (Number.isNaN(ms)) return undefined
  if (zone === '' && (localTimeOf(ms) !== time.slice(0, 5) || localTimeOf(ms) === localTimeOf(ms + HOUR_MS)))
    throw new InvalidArgumentError(
      'That local time is skipped or repeated by a change of the clocks; add an offset such as +01:00.',
    )
  return ms
}

function localTimeOf(ms: Millis): string {
  return new Date(ms).toTimeString().slice(0, 5)
}

/** The entries between which a moment lies. */
interface Bounds {
  readonly earliest: Index
  readonly latest: Index
}

/** Returns the index of a moment. If it is not certain, throws an error that lists the versions under `prefix`. */
export async function indexOf(db: Db, moment: Moment, prefix: string): Promise<Index> {
  const bounds = await boundsOf(db, moment)
  const { earliest, latest } = bounds
  if (earliest === latest) return earliest
  const doubt = `that time lies between versions ${earliest} and ${latest}, because the cluster answers slowly, or does not know the length of a restore or an outage since then`
  const advice = `Give a version instead, which selects the state right after that write; "${printedCommand('kv history KEY')}" shows the values.`
  throw new ExitError(EXIT.conditionNotMet, `${doubt}. ${advice}\n${await versionsWithin(db, bounds, prefix)}`)
}

/** A timestamp is converted to an age by this host's clock. */
async function boundsOf(db: Db, moment: Moment): Promise<Bounds> {
  if ('index' in moment) return { earliest: moment.index, latest: moment.index }
  const unixMs = 'agoMs' in moment ? Date.now() - moment.agoMs : moment.unixMs
  const { indexesAgo } = await import('@coppice/vkv/internal')
  const ask = async (marginMs: Millis): Promise<Bounds & { tookMs: Millis }> => {
    const askedAt = Date.now()
    const bounds = await indexesAgo(db, Math.ceil(Math.max(0, askedAt - unixMs) + marginMs))
    return { ...bounds, tookMs: Date.now() - askedAt }
  }
  // The first call also connects to a replica.
  let answer = await ask(0)
  for (let tries = 2; tries <= MAX_TRIES; tries++) {
    answer = await ask(0)
    if (answer.tookMs <= PROMPT_MS) return answer
  }
  // A slow answer may be too late by the time that it took. A question that is older by more than that is not.
  for (let marginMs = 2 * answer.tookMs; ; marginMs *= 2) {
    const { earliest, tookMs } = await ask(marginMs)
    if (tookMs <= marginMs) return { earliest, latest: answer.latest }
  }
}

async function versionsWithin(db: Db, { earliest, latest }: Bounds, prefix: string): Promise<string> {
  const rows: [version: Index, ago: string, change: string][] = []
  let keys = 0
  for await (const { key } of db.kv.bytes.changed({ prefix, since: earliest })) {
    if (keys === SEARCHED_KEYS) break
    keys++
    const maxRows = rows.length + SHOWN_VERSIONS
    for await (const { version, value, agoMs = 0 } of db.kv.bytes.history(key)) {
      if (version <= earliest || rows.length === maxRows) break
      if (version <= latest)
        rows.push([version, agoText(agoMs), `${value === undefined ? 'delete' : 'put'} ${shownName(key)}`])
    }
  }
  const newest = rows.sort(([a], [b]) => b - a).slice(0, SHOWN_VERSIONS)
  const more = rows.length > newest.length || keys === SEARCHED_KEYS ? [['…', '', '']] : []
  return table(['VERSION', 'AT LEAST AGO', 'CHANGE'], [...newest, ...more, [earliest, '', '(before these)']])
}
