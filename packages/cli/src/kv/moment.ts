// A point in the store's history, as given on the command line: the index of a log entry, or a duration before now.
import { positiveDuration, type Index, type Millis } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import { InvalidArgumentError } from 'commander'

export type Moment = { readonly index: Index } | { readonly agoMs: Millis }

/** A plain number is an index, and a number with a unit is a duration. */
export function momentOption(text: string): Moment {
  const index = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(index)) return { index }
  const agoMs = /[a-z]$/.test(text) ? positiveDuration(text) : undefined
  if (agoMs !== undefined) return { agoMs }
  throw new InvalidArgumentError('The value must be an index (a version), or an age such as 90s, 10m or 2h.')
}

export async function indexOf(db: Db, moment: Moment): Promise<Index> {
  return 'index' in moment ? moment.index : db.kv.indexAgo(moment.agoMs)
}
