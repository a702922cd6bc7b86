// The calls about the key history that only the coppice command makes.
import { DecodeError, type Index, type Millis } from '@coppice/protocol'
import { encodePastOfKey, QUERY_GET_AT } from '../../core/wire/queries/past-queries.ts'
import { decodePastStatus } from '../../core/wire/replies/past-replies.ts'
import { encodePurgeHistory } from '../../core/wire/operations/purge-history.ts'
import { Budget } from '../calls/budget.ts'
import type { Db } from '../db.ts'
import { invalid } from '../values/codecs.ts'
import { boundsAgo, type IndexBounds } from './reads/past.ts'
import { submitOperation } from './writes/write-call.ts'

type Connection = Pick<Db, 'clerk' | 'ports'>

/** Returns bounds on the entry that was the newest `ms` ago. */
export function indexesAgo({ clerk, ports }: Connection, ms: Millis): Promise<IndexBounds> {
  return boundsAgo(clerk, ms, new Budget(clerk, ports, {}), {})
}

/** Drops the states before the one right after entry `before`, by default the newest entry. Returns that index. */
export async function purgeHistory(db: Connection, before?: Index): Promise<Index> {
  // Under load, the newest entry may share a complete block with later writes. The first purge ends the open block, so
  // the second one drops every block that was begun before it.
  if (before === undefined) await purgeOnce(db, undefined)
  return purgeOnce(db, before)
}

async function purgeOnce({ clerk, ports }: Connection, before: Index | undefined): Promise<Index> {
  // The refusal of a read of the future names the newest entry.
  const { bytes } = await clerk.readAnswer(encodePastOfKey(QUERY_GET_AT, Uint8Array.of(0), Number.MAX_SAFE_INTEGER))
  const newest = decodePastStatus(bytes)
  if (newest.kind !== 'ahead') throw new DecodeError('the replica did not name its newest entry')
  const oldest = before ?? newest.index
  if (oldest > newest.index)
    throw invalid(`cannot purge the history before index ${oldest}: the newest entry has index ${newest.index}`)
  const budget = new Budget(clerk, ports, {})
  await submitOperation(clerk, encodePurgeHistory(oldest), budget, 'purgeHistory', () => ({ kind: 'purged' }))
  return oldest
}
