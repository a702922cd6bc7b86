// Reads keys together with their lifetimes and mergeable types, for the coppice command.
import type { Index } from '@coppice/protocol'
import type { KeyRecord } from '../../../core/store/key-record.ts'
import type { PastRangeQuery } from '../../../core/wire/queries/past-queries.ts'
import { Budget } from '../../calls/budget.ts'
import type { Db } from '../../db.ts'
import type { ReadOptions } from '../kv-types.ts'
import { pageAt } from './past.ts'

const PAGE_KEYS = 1_000

/**
 * Yields the keys with a prefix as they are now, page by page and all at one index. Throws CompactedError if the key
 * history stops reaching back to that index.
 */
export async function* recordsUnder(db: Db, prefix: Uint8Array): AsyncGenerator<KeyRecord[]> {
  for await (const { index } of db.kv.bytes.keys({ prefix, limit: 1 }).pages()) {
    for await (const page of recordsAt(db, index - 1, { prefix })) yield page.filter(({ ttlMs }) => ttlMs !== 0)
    return
  }
}

/** Yields the keys of a range as they were right after entry `at`. It reads one page ahead. */
export async function* recordsAt(
  { clerk, ports }: Db,
  at: Index,
  range: Omit<PastRangeQuery, 'at' | 'limit' | 'reverse'>,
  options: ReadOptions = {},
): AsyncGenerator<KeyRecord[]> {
  const read = (after: Uint8Array | undefined) =>
    pageAt(clerk, { ...range, after, at, limit: PAGE_KEYS }, new Budget(clerk, ports, options), options)
  for (let reading = read(range.after); ;) {
    const { entries, next } = await reading
    if (next !== undefined) {
      reading = read(next)
      // The next iteration awaits this promise and gets its error.
      reading.catch(() => undefined)
    }
    yield entries.map(({ key, value, ttlMs, session, merged }) => {
      const mergeable = merged && { type: ports.text.decode(merged.type), typeVersion: merged.typeVersion }
      return { key, value, ttlMs, session: session?.id, mergeable }
    })
    if (next === undefined) return
  }
}
